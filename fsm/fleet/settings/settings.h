/* A service's settings and secrets. A change is a plan (fsm/rollout/kinds/kinds.h) that brings a revision to a scope.
 *
 *     set, undo -> pending --every host has had its turn--> completed
 *                     `--its first host fails and returns--> rolled back
 *
 * All scopes of an artifact use the same label keys, so a host is in at most one. Outside a turn, a host is given only the completed
 * revision, which applies at its worker's next start.
 *
 * Since level 8, settings stay within one environment. If the keys lack the environments' label, those scopes are production's, and
 * the scopes of other environments have that label too. Their hosts keep what they hold until their own scope has a revision.
 *
 *   'm' "settings/" artifact                   struct settings_keys
 *   'm' "scope/" artifact "/" scope id         struct settings_scope
 *   'm' "revisions/" artifact "/" scope id     struct settings_history
 *   'm' "revision/" artifact "/" revision id   struct revision, for those that a scope names
 *   'm' "shared/" artifact "/" revision id     struct settings_shares, if that revision has any */
#pragma once

#include "base/revision.h"
#include "fsm/fleet/restart.h"

#define SETTINGS_SCOPES_MAX    256u /* of one artifact */
#define SETTINGS_HISTORY_MAX   20u
#define SETTINGS_SHARERS_MAX   16u
#define SETTINGS_SHARES_MAX    (2u * REVISION_KEYS_MAX) /* of one revision; those of removed secrets stay */
#define SETTINGS_PROVE_SECONDS 300u
#define SETTINGS_LATER_SECONDS 60u /* for the hosts after the first, at most */
#define SETTINGS_UNDO_SECONDS  10u
#define SETTINGS_ALL_HOSTS     "all" /* in a query: the scope without labels */
#define SETTINGS_ARENA_BYTES   (16u * 1024u * 1024u)

struct settings_keys {
    const char **keys; /* of the labels, sorted */
    size_t count;
};

struct settings_scope {
    const char *artifact, *id;
    struct field_pair *labels;
    size_t label_count;
    const char *completed, *before, *pending; /* revisions; NULL: none */
    bool is_unsettled;            /* hosts may rightly have a revision that is newer than `completed` */
    bool has_values, has_secrets; /* in `completed` */
    bool pends_secrets;           /* in `pending` */
    const char *exposed; /* the newest revision that a host outside production was seen with. Since level 8 */
    const char *
        withdrawn; /* the unfinished revision that hosts are leaving, in case one has to return. Since level 8 */
    const char
        *undone; /* the unfinished revision that a person took back, until another completes. Since level 8 */
    const char *plan_id; /* its newest plan, which also serves hosts that come late. Since level 8 */
};
extern const struct schema settings_scope_schema;

enum revision_outcome {
    REVISION_PENDING,
    REVISION_COMPLETED,
    REVISION_ROLLED_BACK,
    REVISION_SUPERSEDED,
    REVISION_UNDONE,
    REVISION_OUTCOMES
};
extern const char *const revision_outcome_names[REVISION_OUTCOMES];

struct revision_note {
    const char *id, *by, *reason;
    const char *changes; /* "sets POOL, and removes OLD" */
    uint64_t number;     /* for people, from 1 in each scope */
    uint64_t undoes;     /* the number of the one that it takes back; 0: none */
    uint64_t made_ms;
    uint32_t outcome;
    uint64_t digest; /* of the request that has set it, to know a repeat; since level 8 */
};

struct settings_history {
    struct revision_note *notes; /* the newest first */
    size_t count;
};

/** A secret that several services have under one name. Values are never compared: only the commands that have set them are. */
struct settings_share {
    const char *name;      /* NULL in a request, where it goes for all of its secrets */
    const char **services; /* this one too */
    size_t service_count;
    struct field_pair *labels; /* that the command was given; a service's scopes may have more */
    size_t label_count;
    const char *command; /* the same for each of the services */
    uint64_t made_ms;
};
extern const struct schema settings_share_schema;

struct settings_shares {
    struct settings_share *all;
    size_t count;
};

struct settings_request { /* settings.set, .undo, .apply */
    const char *artifact, *reason;
    struct field_pair *labels;
    size_t label_count;
    uint64_t prove_seconds, max_parallel;
    const char **despite;
    size_t despite_count;
    struct setting *values; /* only of set */
    size_t value_count;
    const char **unset; /* likewise */
    size_t unset_count;
    struct settings_share shared; /* likewise; all zero: it is for this service alone */
    uint64_t number;              /* only of undo; 0: the newest */
};
extern const struct schema settings_set_schema;

/* --- settings_record.c --- */

struct store_key settings_scope_key(const char *artifact,
                                    const char *id); /* "" for either: the prefix of all */
/** @return false: the artifact never had settings */
bool settings_read_keys(struct reader reader, const char *artifact, struct arena *arena,
                        struct settings_keys *out);
void settings_write_keys(struct apply *apply, const struct settings_scope *scope);
/** The scope with these labels; an empty one if it isn't on record. It lacks production's label if the artifact's keys do. */
struct settings_scope settings_read_scope(struct reader reader, const char *artifact,
                                          struct field_pair *labels, size_t count, struct arena *arena);
/** The scope of a host with these labels. @return false: it is in none */
bool settings_find_scope(struct reader reader, const char *artifact, struct field_pair *labels, size_t count,
                         struct arena *arena, struct settings_scope *out);
/** Is this the label of an environment, and none of the artifact's keys? Always false below level 8. */
bool settings_is_added_label(struct reader reader, const struct settings_keys *keys,
                             const struct field_pair *label, struct arena *arena);
/** Also deletes the revisions that it no longer names. */
void settings_write_scope(struct apply *apply, const struct settings_scope *scope);
struct settings_history settings_read_history(struct reader reader, const struct settings_scope *scope,
                                              struct arena *arena);
void settings_write_history(struct apply *apply, const struct settings_scope *scope,
                            const struct settings_history *history);
/** @return NULL: it isn't among them */
struct revision_note *settings_find_note(const struct settings_history *history, const char *id);
/** Whether the unfinished revision takes another back. */
bool settings_is_undoing(const struct settings_scope *scope, const struct settings_history *history);
/** Whether the request sets or removes it. */
bool settings_is_patched(const struct settings_request *patch, const char *name);
void settings_note_outcome(struct apply *apply, const struct settings_scope *scope, const char *id,
                           enum revision_outcome outcome);
/** @param id  NULL or REVISION_NONE: an empty one */
struct revision settings_read_revision(struct reader reader, const char *artifact, const char *id,
                                       struct arena *arena);
void settings_write_revision(struct apply *apply, const struct revision *revision);
/** @param id  may be NULL */
struct settings_shares settings_read_shares(struct reader reader, const char *artifact, const char *id,
                                            struct arena *arena);
void settings_write_shares(struct apply *apply, const char *artifact, const char *id,
                           const struct settings_shares *shares);
/** A request with the scope's labels, and with production's if the scope names no environment. */
struct restart_request settings_find_reach(struct reader reader, const struct settings_scope *scope,
                                           struct arena *arena);
/** What a secret is encrypted for. */
const char *settings_bind(const struct settings_scope *scope, const char *name, struct arena *arena);
/** "shop for env=prod", or "shop" */
const char *settings_name(const struct settings_scope *scope, struct arena *arena);
/** "shop --labels env=prod" */
const char *settings_spell(const struct settings_scope *scope, struct arena *arena);
/** Its newest change. At level 7, a later restart in its environment hides that. */
bool settings_find_restart(struct reader reader, const struct settings_scope *scope, struct arena *arena,
                           struct restart *out);
/** Is no later change at work? An undo of the completed revision drops one that has stopped. */
bool settings_can_undo_completed(struct reader reader, const struct settings_scope *scope,
                                 struct arena *arena);

/* --- settings_hosts.c --- */

enum settings_obstacle {
    SETTINGS_UNHINDERED,
    SETTINGS_OLD_AGENT,
    SETTINGS_UNPROVEN,
    SETTINGS_UNFIXED,
    SETTINGS_AHEAD,
    SETTINGS_REMOVED,
    SETTINGS_OBSTACLES
};
extern const char *const settings_obstacle_names[SETTINGS_OBSTACLES],
    *const settings_obstacle_texts[SETTINGS_OBSTACLES];

/** Why the host can't be given a revision of its scope. @param held  the one that it has */
enum settings_obstacle settings_find_obstacle(struct reader reader, const struct settings_scope *scope,
                                              bool has_secrets, const struct host *host, const char *held,
                                              struct arena *arena);

struct settings_need {
    struct settings_scope scope; /* its id is NULL: the host is in none */
    const char *revision;        /* that it is to be given, or REVISION_NONE; NULL: it keeps what it has */
    enum settings_obstacle obstacle;
    bool keeps_productions; /* it has production's settings, and its own environment has none */
};
/** Outside a turn. */
struct settings_need settings_find_need(struct reader reader, const struct host *host, const char *artifact,
                                        const char *held, struct arena *arena);

/** Has the host returned from this revision? It then gets it only in a turn. @param row  may be NULL */
bool settings_have_failed(const struct host_artifact *row, const char *revision);

struct settings_scope settings_read_scope_of(struct reader reader, const struct restart_request *request,
                                             struct arena *arena);
/** @return why the host is skipped; NULL: it isn't, or the request is a plain restart */
const char *settings_hinder_turn(struct reader reader, const struct restart_request *request,
                                 const struct host *host, struct arena *arena);
/** For a host that is ahead. If the labels that moved it are lost, it must not get the secrets of its earlier scope. */
void settings_note_recovery(struct apply *apply, const struct host *host, struct host_artifact *row);
/** @return the kill switch that has frozen this change since it began; NULL: none has, or it is an undo or a plain restart */
const char *settings_find_freeze(struct reader reader, const struct restart_request *request,
                                 uint64_t started_ms, struct arena *arena);
/** The change that brings this revision has reached all hosts. Writes the scope. */
void settings_complete(struct apply *apply, struct settings_scope *scope, const char *revision, bool is_undo);
/** Gives up the unfinished revision, which hosts keep until their turn. The caller writes the scope. */
void settings_withdraw(struct apply *apply, struct settings_scope *scope, enum revision_outcome outcome);
/** For `fleet label`. @return false after a refusal */
bool settings_permit_move(struct apply *apply, const struct host *host, struct field_pair *labels,
                          size_t count);
/** "; it held the secrets A and B of shop", or "". */
const char *settings_name_left_secrets(struct reader reader, const struct host *host,
                                       struct field_pair *labels, size_t count, struct arena *arena);

/* --- settings_environments.c --- */

/** Is the host outside production, and did it get this revision of production's while the two shared a scope? @param out  that scope */
bool settings_find_shared(struct reader reader, const struct host *host, const char *artifact,
                          const char *held, struct arena *arena, struct settings_scope *out);
/** Puts on record that the host has such a revision, before a change replaces it on either side. */
void settings_note_exposure(struct apply *apply, const struct host *host, const char *artifact);
/** The same for all its artifacts, before it leaves or moves. */
void settings_note_exposures(struct apply *apply, const struct host *host);
/** What the hosts of a scope without any revision still hold of production's. It is empty if none does. */
struct revision settings_read_inherited(struct apply *apply, const struct settings_scope *scope);
/** The secrets in force that hosts outside production have had, as "A, B".
 * @param held  by such a host; NULL: only the record counts  @return NULL: none */
const char *settings_name_exposed(struct reader reader, const struct settings_scope *scope, const char *held,
                                  struct arena *arena);
/** For a new declaration. @return false after a refusal */
bool settings_permit_environments(struct apply *apply, const struct environments *before,
                                  const struct environments *after);

/* --- settings_shared.c --- */

/** Refuses a change of a shared secret that leaves out one of its services. @return false after a refusal */
bool settings_permit_shared(struct apply *apply, const struct settings_scope *scope,
                            const struct settings_request *request);
/** Gives a revision the shares of the completed one, with those that the request makes. */
void settings_note_shares(struct apply *apply, const struct settings_scope *scope,
                          const struct settings_request *request, const char *id);
/** @return the services that the share's last change hasn't reached, as "a, b"; NULL: none */
const char *settings_name_unreached(struct reader reader, const struct settings_scope *scope,
                                    const struct settings_share *share, struct arena *arena);
/** "shop,shop-jobs --labels env=prod" */
const char *settings_spell_share(const struct settings_share *share, struct arena *arena);

/* --- delivery_view.c --- */

/** Adds the revision that goes with a host's orders, if it lacks one.
 * @param host  with the labels and the proof of its request  @param now  what it says of the artifact; may be NULL
 * @param ordered  by its restart; NULL: it has no such turn  @param has_offer  in this answer
 * @return false: it must not get the order that needs it */
bool settings_deliver(struct view *view, const struct host *host, const char *artifact,
                      const struct host_told *now, const char *ordered, bool has_offer, struct arena *arena,
                      struct host_orders *out);
/** The secrets that this node can't decrypt, as "A, B". @param patch  its keys don't count; may be NULL  @return NULL: none */
const char *settings_name_lost(struct view *view, const struct settings_scope *scope, const char *id,
                               const struct settings_request *patch, struct arena *arena);
/** The ciphertext that the scope has of this value. A repeated change is then seen as none, and a secret that another environment has had
 * is known again.  @return empty: the value is new */
struct span settings_find_sealed(struct view *view, const struct settings_scope *scope,
                                 const struct setting *secret, struct arena *arena);
/** The first request of an agent of 0.7.0 names no revisions, so those on record are filled in. */
void settings_recall(struct reader reader, struct host_report *report, struct arena *arena);

/* --- plain_view.c --- */

/** The passwords that every viewer can read in a revision, as "A, B".
 * @param replaced_id  of the revision that gives way to it: only those that this one hides count; may be NULL
 * @return NULL: none, or security is off */
const char *settings_name_plain(struct view *view, const struct settings_scope *scope, const char *id,
                                const char *replaced_id, struct arena *arena);

/* --- settings_view.c --- */

extern const struct schema settings_shape;
/** All its scopes. @param labels  NULL, or the only scope, which gets a survey of its hosts and needn't exist yet */
enum error_code view_settings(struct view *self, const char *artifact, const char *labels,
                              struct json_t **out, struct error *error) MUST_USE;
