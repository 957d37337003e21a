/* The sockets that a worker listens on, held while no worker runs, so that clients wait and aren't refused.
 *
 *     old keeper --mailbox--> agent --descriptors 3, 4, ...--> new keeper --the same, and LISTEN_FDS--> worker
 *
 * Invariants:
 *   (1) From the worker's first start until another version doesn't name the address, some process holds the socket.
 *   (2) The agent holds one only between two keepers, so its end closes none that a worker uses.
 *
 * Threads: one for each struct. */
#pragma once

#include "base/archive/artifact.h"
#include "base/error.h"

#define SOCKETS_FIRST 3 /* descriptor, as systemd has it */

struct sockets {
    int fds[ARTIFACT_LISTEN_MAX];
    uint32_t count;
};

void sockets_close(struct sockets *self);

/** Those that the agent gave this process. To be called before it opens anything. */
void sockets_inherit(struct sockets *out);
/** Keeps those of the worker's addresses, in their order, closes all others, and opens what is missing.
 * @return ERROR_IO: an address can't be had; the others are open */
enum error_code sockets_listen(struct sockets *self, const struct artifact_worker *worker,
                               struct error *error) MUST_USE;
/** In the child that becomes the worker: puts them where it looks for them. What was open there is gone. */
void sockets_place(const struct sockets *self);

/** Whether this address takes a connection within two seconds. @param address  see artifact_probe_address()
 * @return 0, or errno */
int sockets_probe(const char *address);

/** Gives copies to whoever expects them for this run folder. */
void sockets_send(const struct sockets *self, const char *run);
/** @return the mailbox; -1: there can be none, and a keeper's sockets end with it */
int sockets_expect(const char *run);
/** Takes what a keeper has sent, and closes the mailbox. Nothing was sent: `out` stays as it is. */
void sockets_receive(int mailbox, const char *run, struct sockets *out);
