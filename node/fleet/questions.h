/* A wait's question to its hosts: each node ends their polls, and says which of them have sent a new request since.
 *
 * Nothing enters the log, and nothing waits here: the client repeats its question, with its age. So waits share their answers.
 *
 * Threads: the loop thread. */
#pragma once

struct operation;

/** SERVICE_ASK_HOSTS: {hosts, asked_ms, everywhere} gives {answered, has_hung_node}. Its room is the struct hosts. */
void questions_run(struct operation *operation);
