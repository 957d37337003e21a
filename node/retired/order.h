/* How `autonomyd recover convert` reaches the running node: two files in its data folder, since the API can't change anything
 * before the conversion.
 *
 * The node removes an order when it reads it, and at each start. So an order holds only for one process.
 *
 * Threads: any; it waits for the disk. */
#pragma once

#include "base/error.h"

#define ORDER_BYTES 1024u

/** For the command: leaves the order, and waits for the answer.
 * @param names  the members to give up, separated by commas
 * @return ERROR_CONFLICT: the node refuses; ERROR_UNAVAILABLE: no waiting node has read the order;
 * ERROR_UNKNOWN: the node has read the order, and may carry it out */
enum error_code order_give(const char *data_dir, const char *names, struct error *error) MUST_USE;

/** For the node. @return false if there is no order */
bool order_take(const char *data_dir, char names[ORDER_BYTES]);
/** @param refusal  NULL if the order is accepted */
void order_answer(const char *data_dir, const char *refusal);
void order_forget(const char *data_dir);
