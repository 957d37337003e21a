/* The keeper's internal state. keeper.c has the loop, and keeper_execute.c the last steps of each child. */
#pragma once

#include <signal.h>

#include "agent/confine/hint.h"
#include "agent/worker/after_stop.h"
#include "agent/worker/given.h"
#include "agent/worker/group_limits.h"
#include "agent/worker/keeper.h"
#include "agent/worker/keeper_answers.h"
#include "agent/worker/keeper_log.h"
#include "agent/worker/keeper_probe.h"
#include "agent/worker/sockets.h"
#include "base/archive/artifact.h"
#include "base/arena.h"

#define VARIABLES_MAX 1024u

struct restart_cause {
    const char *logged, *line, *ending; /* for the agent's log, the worker's log, and the status */
};

struct keeper {
    struct arena arena;
    struct artifact artifact;
    struct keeper_status status, told; /* the current status, and the one last published */
    char folder[PATH_TEXT_BYTES], run[PATH_TEXT_BYTES], version[PATH_TEXT_BYTES], temporary[PATH_TEXT_BYTES];
    const char *variables[VARIABLES_MAX + 1]; /* as exec takes them; made for each start, after the fork */
    size_t variable_count;
    struct arena settings_arena;
    struct revision settings; /* read once for each start, so a worker and its probe have the same */
    struct error settings_fault;
    struct sockets sockets; /* the worker's listening sockets */
    struct error deaf;      /* why one of the sockets couldn't be opened */
    struct group group;
    struct group_memory memory;
    struct keeper_log log;
    struct given given, probe_given;
    struct hint hint;
    struct keeper_answers answers;
    struct keeper_probe probe;
    struct after_stop after_stop;
    sigset_t signals;
    /* `output` is the pipe's read end; the worker writes to `output_end`. */
    int lock, signal_fd, output, output_end;
    uint64_t pauses; /* restart delays since the worker last ran for longer than KEEPER_CALM_MS */
    uint64_t start_at_ms, kill_at_ms; /* monotonic; 0: not planned */
    /* When the other processes get SIGTERM although the main one still runs; monotonic, 0: not planned. */
    uint64_t rest_at_ms;
    uint64_t asked_ticks;     /* when the main process was signalled; see processes_now_ticks() */
    uint64_t signalled_ticks; /* processes started before this time have already been signalled */
    uint64_t limit_seconds;   /* the time limit of a command that runs once */
    /* The one-off command's name and arguments, NULL-terminated; NULL if there is none. */
    char *const *one_off;
    uint64_t stop_at_ms; /* the command's deadline, monotonic; 0: there is none */
    bool is_overdue;
    bool once, stopping, over;
    bool is_confined;
    bool is_worker, is_probe; /* set in the child that becomes the worker or the probe */
    bool rest_unsignalled;    /* some processes still need SIGTERM once the main process has exited */
    const char *kind;         /* as given on the keeper's command line */
    char *const *about;       /* a hook's from, to and direction; NULL for other commands */
    bool alone;               /* nothing descends from this process */
    bool may_find_strays;     /* processes may be left from an earlier keeper, or from a kill that failed */
    int result;
    /* Why the agent is having the worker stopped for a restart; NULL if it isn't. */
    const struct restart_cause *restart;
};

/** In a child: confines it, makes its environment, and becomes the command. */
[[noreturn]] void keeper_execute(struct keeper *self, const char *const *words, size_t count);

/** Puts the command in the worker's place in `artifact`. */
enum error_code keeper_one_off_choose(struct keeper *self, struct error *error) MUST_USE;
void keeper_one_off_note_end(struct keeper *self, int how);
