/* The process that looks after one worker: `edged keep FOLDER KIND SHA256 [SECONDS [FROM TO DIRECTION]]`.
 *
 * It starts the worker from versions/SHA256, waits for it, starts it again when it ends, and keeps how it ended
 * and what it said. It lives on while the agent is restarted or upgraded. KIND is `worker`, or a command that runs once:
 * check, hold, compare, before, apply, drain or undrain.
 * `next-worker` is `worker` where the agent knows that earlier keepers have left no process. It also makes sure of that before a command.
 * With `one-off`, the name of one of the manifest's `commands` and its arguments follow SECONDS (keeper_one_off.c).
 * With `after_stop` it starts no worker: it only runs that command for a keeper that was killed.
 *
 *     agent --start, SIGTERM--> keeper --fork--> worker
 *     agent <--status, log----- keeper <--exit, output-- worker
 *
 * Invariants:
 *   (1) One keeper for each run folder: it holds the lock on `lock` as long as it lives.
 *   (2) A worker starts when no process of an earlier one is left.
 *   (3) `stop_after` passes from the first signal to SIGKILL, also when the main process has exited before. That one gets the first
 *       signal, and the others get SIGTERM when it has exited; without `stop_signal`, after half of that time at the latest.
 *   (4) A worker doesn't outlive its keeper: the kernel kills it, and the next keeper kills what it had forked.
 *   (5) Between a worker's last process and the next worker, its `after_stop` runs (after_stop.h).
 *
 * The run folder (FOLDER/worker, FOLDER/check or FOLDER/one-off; on the second side with .2 at its end):
 *   lock        whose lock tells the keeper's pid
 *   status      how the worker does, replaced whole; status.new keeps the room for the next word, on a full disk, too
 *   after_stop  whether that command has yet to run
 *   notify      the worker's NOTIFY_SOCKET, unless that is in /run (notify_socket.h)
 *   tmp         the temporary folder (temporary.h)
 *   sockets     where the agent awaits those of a keeper that ends
 *   log, log.1  what it said (keeper_log.h); log.before is the run before
 *   log.stopped the agent's own (agent/install/logs.h)
 *
 * Threads: one. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

#include "agent/install/journal.h"
#include "base/disk/path.h"
#include "base/revision.h"

#define KEEPER_SECOND                                                                                        \
    ".2" /* ends the run folders of the second side (agent/core/sides.h), and their keepers' KIND */
#define KEEPER_ONE_OFF      "one-off"        /* a KIND, and its run folder */
#define KEEPER_EXIT_CODE    "exit code "     /* begins the `last` of one that has ended by itself */
#define KEEPER_STOPPED      "it was stopped" /* is that of one whose keeper got SIGTERM */
#define KEEPER_LINES        50u              /* of a worker's last words */
#define KEEPER_REASON_BYTES 160u
#define KEEPER_STATUS_FD    50       /* of a keeper: its status, in memory */
#define KEEPER_FOLDERS_FD   51       /* likewise: see agent/confine/late_folder.h */
#define KEEPER_RESTARTS_MIN 3u       /* a worker that has ended so often keeps ending, */
#define KEEPER_QUIET_MS     3600000u /* until it has run for so long */

#define KEEPER_PAUSE_MIN_MS 1000u /* before a worker is started again; twice as long each time */
#define KEEPER_PAUSE_MAX_MS 30000u
#define KEEPER_CALM_MS      60000u /* a worker that ran so long begins at the shortest pause again */

#define KEEPER_HANG_SIGNAL   SIGUSR1 /* from the agent: restart the worker (hang.h) */
#define KEEPER_FOLDER_SIGNAL SIGUSR2 /* likewise, for a folder that came after its start */

#define KEEPER_STATUS_BYTES 511u /* agents of 0.7.0 read no more */

/** What a probe has found of the worker that runs. */
struct probe_result {
    bool passed;                   /* at least once */
    uint32_t failures;             /* in a row */
    char why[KEEPER_REASON_BYTES]; /* of the last one */
    bool is_unanswered;            /* the last one got no answer, rather than a bad one */
};
#define PROBE_FAILURES_UNWELL 3u /* a probe may fail twice in a row */

struct keeper_status {
    char sha256[SHA256_TEXT_BYTES]; /* which version it looks after */
    pid_t worker;                   /* 0: it doesn't run now */
    uint32_t exits;                 /* how often it has ended, but for those that were asked for */
    uint64_t started_ms;            /* when the worker began, since 1970 */
    char last[KEEPER_REASON_BYTES]; /* how it ended last: "exit code 1"; "": it didn't */
    uint64_t began_ms;              /* as started_ms, by the steady clock */
    uint32_t restarts;          /* exits since it last ran for an hour; 0: fewer than KEEPER_RESTARTS_MIN */
    uint64_t restarts_since_ms; /* the first of them, since 1970 */
    uint64_t memory_bytes;      /* see group_memory_look(); 0: it isn't counted */
    struct probe_result probe;  /* of those that the keeper runs: keeper_probe.h */
    bool has_recycled;          /* its last exit had code 0, and came after it had run for a while */
    char revision[REVISION_ID_BYTES]; /* of the settings that it has started with; "": none */
    bool stores_given;                /* see given.h; false: its keeper is of 0.7.0 */
};

#define KEEPER_EXIT_STRAYS 4 /* as 0, but some processes can't be killed */

/** `edged keep ...`. @return the exit code; 0: no process is left, and a check has passed */
int keeper_main(int argc, char **argv);

/** @param name  "worker", "check" or KEEPER_ONE_OFF */
void keeper_make_run(char out[PATH_TEXT_BYTES], const char *folder, const char *name, bool is_second);
bool keeper_is_second(const char *run_or_kind);
/** The side of the worker in use, by the journal on disk. */
bool keeper_uses_second(const char *folder);

/** The variables that are also available as ${NAME}, up to a NULL key. @param folder  of the artifact */
const struct field_pair *keeper_variables(const char *folder, const char *run,
                                          const struct artifact *artifact, struct arena *arena);
#define KEEPER_CONFIG_VARIABLE "EDGED_CONFIG"
/** artifact_fill() with those variables. A copy of the agent gets its `check`: it must take the settings that this variable names. */
enum error_code keeper_fill_manifest(const char *folder, const char *run, struct artifact *artifact,
                                     struct arena *arena, struct error *error) MUST_USE;

/** Whoever looks after this run folder now; 0: nobody; KEEPER_UNKNOWN: nobody can tell just now. */
#define KEEPER_UNKNOWN (-1)
pid_t keeper_pid(const char *run);
/** Asks the keeper, since the disk may not have taken its last word; if there is none, the file.
 * @return false: there is none yet */
bool keeper_status_read(const char *run, struct keeper_status *out);
/** Nothing is said of a worker until the next word. The file keeps its place on the disk. */
void keeper_status_clear(const char *run);
/** The last lines that the worker said, without their times, as many as fit into `bytes` with a NUL, at most KEEPER_LINES. */
void keeper_last_lines(const char *run, char *out, size_t bytes);
/** The end of the log as it is, with its times, in at most `bytes` with a NUL. @return to be freed */
char *keeper_read_log(const char *run, size_t bytes);
