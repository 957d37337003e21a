/* A wait's question to its hosts: each node ends their polls, and says which of them have sent a new request since.
 *
 * Nothing enters the log, and nothing waits here: the client repeats its question, with its age. So waits share their answers.
 *
 * Threads: the loop thread. */
#pragma once

struct operation;

/** SERVICE_ASK_HOSTS: {hosts, asked_ms, everywhere} gives {answered, has_hung_node}. Its room is the struct hosts.
 * With {logs, answered} in place of `asked_ms`, only a worker's lines count as an answer: node/api/fleet/routes_logs.c. */
void questions_run(struct operation *operation);
