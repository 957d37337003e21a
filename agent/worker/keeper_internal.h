/* A keeper's inside. keeper.c has the loop, and keeper_execute.c the last steps of each child. */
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
    struct keeper_status status, told; /* how it is, and what others were last given to read */
    char folder[PATH_TEXT_BYTES], run[PATH_TEXT_BYTES], version[PATH_TEXT_BYTES], temporary[PATH_TEXT_BYTES];
    const char *variables[VARIABLES_MAX + 1]; /* as exec takes them; made for each start, after the fork */
    size_t variable_count;
    struct arena settings_arena;
    struct revision settings; /* read once for each start, so a worker and its probe have the same */
    struct error settings_fault;
    struct sockets sockets; /* of the worker */
    struct error deaf;      /* why one of them can't be had */
    struct group group;
    struct group_memory memory;
    struct keeper_log log;
    struct given given, probe_given;
    struct hint hint;
    struct keeper_answers answers;
    struct keeper_probe probe;
    struct after_stop after_stop;
    sigset_t signals;
    int lock, signal_fd, output, output_end; /* the pipe's: read here, written by the worker */
    uint64_t pauses;                         /* since it last ran for long */
    uint64_t start_at_ms, kill_at_ms;        /* monotonic; 0: not planned */
    uint64_t rest_at_ms;  /* likewise: when the others get SIGTERM, although the main process still runs */
    uint64_t asked_ticks; /* when that one got its signal; see processes_now_ticks() */
    uint64_t signalled_ticks; /* those that were started before have had theirs */
    uint64_t limit_seconds;   /* of a command that runs once */
    char *const *one_off;     /* its name and arguments, up to a NULL; NULL: this keeper has none */
    uint64_t stop_at_ms;      /* its deadline, monotonic; 0: there is none */
    bool is_overdue;
    bool once, stopping, over;
    bool is_confined;
    bool is_worker, is_probe; /* this is the child that becomes one */
    bool rest_unsignalled;    /* some get SIGTERM when the main process has exited */
    const char *kind;         /* as on its command line */
    char *const *about;       /* of a hook: from, to and direction; else NULL */
    bool alone;               /* nothing descends from this process */
    bool may_find_strays;     /* of an earlier keeper, or that couldn't be killed */
    int result;
    const struct restart_cause *restart; /* for which the agent has the worker stopped; NULL: it hasn't */
};

/** In a child: confines it, makes its environment, and becomes the command. */
[[noreturn]] void keeper_execute(struct keeper *self, const char *const *words, size_t count);

/** Puts the command in the worker's place in `artifact`. */
enum error_code keeper_one_off_choose(struct keeper *self, struct error *error) MUST_USE;
void keeper_one_off_note_end(struct keeper *self, int how);
