/* Notices when contact with a majority is lost and found again, and sees to it that the cluster hears of it.
 *
 * A voter counts as present when this node has a connection to it and, while no leader is heard, an answer
 * that isn't old: an election between present voters is no loss of quorum. Who is missing is said at once
 * (service->quorum.missing). After an election timeout it counts as a loss, and changes are refused at once
 * for it (service->quorum.out). A node that starts without a majority counts a loss only after half a minute, so that an
 * ordinary boot pages no one.
 *
 * A loss can't be committed while it lasts. So a node that saw one writes it into a small file
 * (DATA_DIR/quorum), and submits it afterwards as quorum.report under the request id
 * quorum/NODE/INCARNATION/NUMBER, which makes a repeat harmless. The entry leaves the file when the report
 * is committed. The report of a node that crashed goes out when the node is back.
 *
 * Threads: the loop thread. The file is one block, and is written on a change only. */
#pragma once

struct service;
struct quorum;

struct quorum *quorum_open(struct service *service);
/** Looks at service->now, and says in service->quorum what it sees: call it whenever `now` was refreshed. */
void quorum_look(struct quorum *self);
void quorum_close(struct quorum *self);
