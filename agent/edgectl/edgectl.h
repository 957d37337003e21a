/* What the parts of edgectl share: its arguments, and the way to ask the agent.
 *
 *   edgectl.c        arguments; what runs, and changes of it
 *   edgectl_files.c  are the files what they were? verify, run, doctor
 *   edgectl_relay.c  files that leave the host
 *   edgectl_route.c  the hook that tells a proxy which port has the users
 *   edgectl_wait.c   waiting until the agent has finished
 *   edgectl_ask.c    one request over the agent's socket */
#pragma once

#include <stdint.h>
#include <stdio.h>

#define EDGECTL_POLL_MS    200
#define EDGECTL_PATH_BYTES 512u /* of a request */

struct json_t;

enum exit { EXIT_DONE = 0, EXIT_FAILED = 1, EXIT_WRONG = 2, EXIT_SILENT = 3, EXIT_UNDER_WAY = 11 };

struct edgectl {
    const char *socket;
    bool json;
    const char *file;   /* of activate: refusals name it, since the agent doesn't know its name */
    const char *reason; /* of unlock */
    uint64_t seconds;
    uint64_t deadline_ms;                        /* of a wait, by the monotonic clock; 0: none */
    bool all;                                    /* of uninstall, and of dead letters */
    bool repair, manifest;                       /* of doctor */
    const char *segment, *peer, *stream, *state; /* of relay ... */
    bool force, anyway, drain, has_rate, has_quota;
    uint64_t rate, quota, limit;
    const char *words[6]; /* the command, and what it is about; NULL behind them */
    int word_count;
    char **program; /* of run: what stands behind `--`, with NULL at its end */
};

struct edgectl_question {
    const char *path;
    struct json_t *body;   /* taken over; NULL: GET, or ... */
    FILE *file;            /* ... PUT of this */
    const char *signature; /* of the file; "": it has none */
    bool is_poll; /* it will be repeated: a missing answer isn't printed, and isn't awaited for long */
};

/** What goes wrong is printed. @param out  a new reference, on EXIT_DONE only */
enum exit edgectl_ask_question(const struct edgectl *self, const struct edgectl_question *question,
                               struct json_t **out);
/** @param body  taken over; NULL: GET */
enum exit edgectl_ask(const struct edgectl *self, const char *path, struct json_t *body, struct json_t **out);
/** @return a text of this object, "-" if it has none */
const char *edgectl_text(const struct json_t *json, const char *name);
/** Prints why the agent didn't do it. */
void edgectl_print_refusal(const struct edgectl *self, const char *why);
/** Prints it as JSON if that was asked for. @param json  not taken over */
bool edgectl_printed_as_json(const struct edgectl *self, const struct json_t *json);

/** Prints this, and how edgectl is used. */
enum exit edgectl_wrong_usage(const char *what);

/** @return borrowed; NULL: the host has none */
struct json_t *edgectl_find_artifact(const struct json_t *status, const char *name);
/** Sleeps between two looks, and shows `state` on a terminal. @return false, after a message: the time is up */
bool edgectl_pause(const struct edgectl *self, const char *state);

enum exit edgectl_wait(const struct edgectl *self);
enum exit edgectl_route(const struct edgectl *self);
enum exit edgectl_relay(const struct edgectl *self);
enum exit edgectl_verify(const struct edgectl *self);
/** Returns only if the program can't be started, or mustn't. */
enum exit edgectl_run(const struct edgectl *self);
enum exit edgectl_doctor(const struct edgectl *self);
