/* Decides which flags are in force on this host. No I/O, clock or lock: flags.c and the simulator drive it.
 *
 * After each change, the driver gives flag_file_compose(file, host) to the host's programs, stores it, and calls
 * flags_state_note_write(). Times are by the steady clock. */
#pragma once

#include <stdint.h>

#include "agent/flags/flags_base.h"
#include "agent/flags/switch_order.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/evaluation/compose.h"
#include "base/hash.h"

#define EDGE_FLAGS_TAG_BYTES (2 * DIGEST_BYTES + 1)

struct flags_state {
    uint64_t lease_ms, canary_ms;
    struct json_t
        *file; /* the shared one, with kill switches and a lost lease applied; NULL: there is none */
    struct flags_base base;
    struct host_flags host;
    struct switch_order order;
    struct json_t *reference; /* the file of a cluster that this host is ahead of; NULL: none has come */
    char reference_tag[EDGE_FLAGS_TAG_BYTES];
    int64_t test_switch;        /* the newest that has come */
    struct json_t *unconfirmed; /* artifacts, as keys, that are known only from the last run */
    struct json_t *outdated;    /* those that switched while the disk failed */
    bool knows_staged;          /* a list of staged changes has come since the start */
    uint64_t staged_ms;         /* when the newest staged change came; 0: before the start */
    uint64_t drop_ms;           /* when changes go for which this host is a canary; UINT64_MAX: never */
    uint64_t until_ms;          /* the end of the lease; UINT64_MAX: there is none to lose */
    uint64_t write_ms;          /* when the file is tried again; 0: the disk has it */
    char tag[EDGE_FLAGS_TAG_BYTES], seen[EDGE_FLAGS_TAG_BYTES]; /* see edge_flags_tags() */
};

enum flags_change {
    FLAGS_UNCHANGED,
    FLAGS_RECOMPOSED,     /* from the same shared file */
    FLAGS_CANARY_DROPPED, /* likewise */
    FLAGS_KILLED,         /* the shared file was changed here */
    FLAGS_LEASE_LOST,     /* likewise */
    FLAGS_REPLACED,       /* by the file that a node sent */
};

/** What a node has sent, or the disk has kept. */
struct flags_news {
    struct span text;
    struct json_t *file;   /* of that text; NULL: as before */
    struct json_t *staged; /* NULL: as before */
    bool killed_only;
    const struct json_t *order; /* of the file, set by the driver and borrowed; NULL: unknown */
};

/** See edge_flags_take(). The text is borrowed. @return false: it is no file of flags, and nothing needs freeing */
bool flags_news_read(struct span text, bool killed_only, struct json_t *staged, struct flags_news *out,
                     struct error *error) MUST_USE;
void flags_news_done(struct flags_news *self);
/** @return a new reference; NULL: it is no file of flags */
struct json_t *flags_file_parse(struct span text, struct error *error);
/** The text of a file, as it is stored. @param out  initialized here */
void flags_file_text(const struct json_t *file, struct bytes *out);

void flags_state_init(struct flags_state *self, uint64_t lease_ms, uint64_t canary_ms);
void flags_state_done(struct flags_state *self);
/** Begins with what the last run stored. @param age_ms  since that run last heard a node */
void flags_state_recall(struct flags_state *self, const struct flags_news *stored, uint64_t age_ms,
                        uint64_t now_ms);
void flags_state_note_write(struct flags_state *self, bool is_written, uint64_t now_ms);

/* flags.h describes these. */
enum flags_change flags_state_take(struct flags_state *self, const struct flags_news *news,
                                   uint64_t now_ms) MUST_USE;
enum flags_change flags_state_note_versions(struct flags_state *self, const char *artifact, const char *now,
                                            const char *next) MUST_USE;
enum flags_change flags_state_forget_last_run(struct flags_state *self) MUST_USE;
void flags_state_heard(struct flags_state *self, bool is_current, uint64_t now_ms);
void flags_state_unheard(struct flags_state *self, uint64_t now_ms);

/** Keeps the cluster's file for flags_state_compare(). @param text  empty: as before @param is_ahead  false: forgets it */
void flags_state_note_reference(struct flags_state *self, struct span text, bool is_ahead);
/** The member `memory` of a sync, without `returns`. @return a new reference */
struct json_t *flags_state_compare(const struct flags_state *self);

/** Does one thing that is due. Call it until nothing changes. */
enum flags_change flags_state_turn(struct flags_state *self, uint64_t now_ms) MUST_USE;
/** When the next thing is due; UINT64_MAX: never. */
uint64_t flags_state_due_ms(const struct flags_state *self);
