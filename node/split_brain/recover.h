/* Ends a split brain on request (POST /v1/ha/split-brain/recover).
 *
 * This folder owns the searches that are under way (detect.h), and two files in the data folder: why this node
 * takes part in nothing more (fence.h), and how it joins the others anew (rejoin.h).
 *
 * Threads: the loop thread. It may call the rooms from membership/ down. */
#pragma once

struct operation;

/** Runs on the leader of the surviving side. Its room is the struct leader. */
void recover_run(struct operation *operation);
