/* Local control: HTTP and JSON on a Unix socket, for edgectl and whoever has the right to open it.
 *
 *   GET  /v1/status                       the artifacts, and the last exchange with the control plane
 *   GET  /v1/doctor                       checks, each with the command that mends it
 *   GET  /v1/verify?name=NAME             how the files of the version in use differ from what was unpacked
 *   GET  /v1/manifest?name=NAME           these files, with their SHA-256
 *   POST /v1/repair                       changed files and links are put back now; `repairing` in /v1/verify says
 *                                         until when
 *   PUT  /v1/archive                      the version in this archive; X-Signature has its signature, if any. The
 *                                         answer says what it is. Whoever may read the file sends it: the agent
 *                                         itself sees nobody's home
 *   POST /v1/revert {name, version}       to the version before, or to one that is on disk
 *   POST /v1/remove {name}                ends its worker, removes its links and versions; its data stays
 *   POST /v1/unlock {name, reason, seconds}  its files may be changed by hand for so long
 *   PUT  /v1/relay/segments/STREAM/NAME   a file for the peers, as if it had been dropped into the outbox; the answer
 *                                         comes when it is durable
 *   /v1/relay/...                         what edgectl asks; see control_relay.c
 *   POST /ofrep/v1/evaluate/flags...      flags, for programs; see flags_http.h
 *
 * A change is accepted, and goes on; `commanded` and `answer` in /v1/status say how it ends.
 *
 * Threads: one for each request at work, at most CONTROL_CONNECTIONS_MAX. */
#pragma once

#include "agent/agent.h"

#define CONTROL_CONNECTIONS_MAX 32u
#define CONTROL_SOCKET          "ctl.sock"
#define CONTROL_SOCKET_OLD      "rpc.sock" /* a link to it: other programs know this name */

struct control;
struct relay;

struct control_relay {
    struct relay *relay;           /* NULL: there is none, and ... */
    char why[ERROR_MESSAGE_BYTES]; /* ... this is wrong; "": nobody wants one */
};

/** Listens in `run_dir`. @return ERROR_INVALID: the path is too long for a socket; ERROR_IO */
enum error_code control_open(struct agent *agent, const struct control_relay *relay, struct control **out,
                             struct error *error) MUST_USE;
void control_close(struct control *self);
