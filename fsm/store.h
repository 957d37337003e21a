/* clang-format off */
/* Keys and records of the state over base/kv: one column of sorted keys, one prefix a record type.
 *
 *   'm' name                             meta: applied (index, term, time, digest, audit seq and hash, counts),
 *                                        level, cluster, configuration, label
 *   'p' plan_id                          plan
 *   'P' phase(1) plan_id                 - (index by phase)
 *   'n' plan_id \0 node_id               a node's progress in a plan
 *   'N' plan_id \0 stage(2) node_id      - (nodes that a rollback has to bring back)
 *   's' plan_id \0 state(1) stage(2) node - (a plan's nodes by state)
 *   't' plan_id \0 stage(2) time(8) node  - (nodes that run the version, and don't count yet)
 *   'X' artifact \0 running(1) time(8) plan - (started plans of an artifact)
 *   'V' artifact \0 version \0 time(8) plan - (started plans by version)
 *   'H' artifact \0 node_id              the plan whose version the node runs
 *   'D' time(8) plan_id                  - (when a plan wants a tick)
 *   'u' recorded(1) time(8) plan_id      - (when a published or active plan last moved; is its stall recorded)
 *   'J' history_id                       a lost history whose hosts this cluster has adopted: fleet/adoption.h
 *   'm' "converted"                      level(4): retired/converted.h
 *   'm' "restored"                       struct restored
 *   'm' "old-rules/" artifact            - (only during the migration to schema 3): migrations/schema_3.h
 *   'm' "unheard/" host_id               - (hosts that haven't reported since that restore): fleet/unheard.h
 *   'h' host_id                          a host of the fleet: what it has, and what it should have
 *   'm' "maintenance/"  hosts that are drained, or on their way back: fleet/maintenance.h
 *   'm' "forgotten/", "leaving/", "listened"  hosts that have left, their timers, and the clock: fleet/host_leave.h
 *   'Z' artifact                         its newest restart; each environment has its own, by the scoped name
 *   'Q' artifact                         - (restarts that have a turn to give)
 *   'y' artifact                         which hosts are still to be compared with its plans; without a name, for how many
 *   'e' artifact \0 number(8)            hosts that wait for it
 *   'x' kind(1) text \0 text \0 artifact  - (artifacts by the labels and names of hosts that their plans ask for)
 *   'm' "removed"                        the latest version of what was deleted
 *   'w' plan_id                          the monitor of a plan
 *   'W' plan_id                          ARTIFACT/VERSION, of a plan whose open stage is watched; may be empty
 *   'U' kill switch                      when a check of a monitor that would activate it wasn't healthy last
 *   'T' name                             alert target
 *   'Y' name                             rule for what Alertmanager tells
 *   'f' key                              flag
 *   'g' principal                        the roles that somebody has
 *   'G' principal                        a break-glass that nobody else has looked at yet
 *   'C' sha256                           whose token or certificate that is
 *   'I' [sha256 sha256]                  a use of an invitation, by the new node's secret; alone: their series
 *   'I' "hosts/" id                      an invitation for hosts
 *   'L' principal \0 sha256              - (credentials by owner)
 *   'E' room(1) end(8) sha256            - (credentials by end)
 *   'F' notice(8) sha256                 - (credentials by when their end is announced; bit 63: it was)
 *   'v' id sha256                        - (credentials by the one that issued them)
 *   'M' "credentials"                    how many there are in each room
 *   'M' "responders"                     - (an admin has named one)
 *   'M' "account" sha256                 a person's account by name, and the name by account: access/account.c
 *   'M' "keys" issuer                    what the nodes found when they fetched its keys
 *   'M' "notice" rank(1) id              a row of `attention` that is on record: attention/notice.h
 *   'M' "outage" artifact                an outage that is on record: attention/outage.h
 *   'm' "series/" plan_id                its monitor's checks over time: rollout/storage/series.h
 *   'm' "charted/" artifact              the plans that keep those
 *   'O' name                             issuer
 *   'j' kind(1) ...                      incidents, their notes, and which are open: incident/incident.h
 *   'k' name                             kill switch
 *   'K' name                             - (active kill switches)
 *   'm' "down/", "list/", "busy/", "group/"  the budget's indexes: rollout/storage/slot_store.h
 *   'm' "aftercare/" time(8) plan_id     - (ended releases that are still watched)
 *   'm' "latest-change/" artifact        the plan that last completed a change of it, or of a flag that it reads
 *   'm' "roster/" artifact               a summary of each plan that hosts follow: rollout/storage/roster.h
 *   'm' "retention", "pruned/" plan_id   the setting, and what is left of a pruned plan: rollout/commands/retention.h
 *   'm' "confined/" artifact \0 version \0 file  whether agents confine it: rollout/storage/confined_store.h
 *   'm' "freezes"                        struct freezes
 *   'm' "policy/" name                   struct policy
 *   'm' "staged"                         struct staging; with "/" and a plan_id, its struct staged_flags
 *   'm' "environments"                   struct environments
 *   'm' "value/" environment "/" key     a flag's value outside production: flags/flag_environment.h
 *   'm' "labels/" host_id                the labels that an operator gave a host: fleet/host_labels.h
 *   'm' "undo/" key                      struct flag_undo
 *   'm' "withdrawn/" key                 digest(8) of the flag's last staged change that was rolled back
 *   'm' "drills" ...                     drills and probes: drill/drill.h, drill/counters.h
 *   'l' term(8)                          leadership epoch
 *   'b' node_id(8)                       member
 *   'B' backup_id                        backup on record
 *   'c' index(8)                         a change of the membership that was asked for; the newest 64 stay
 *   'r' sha256(principal \0 request_id)  remembered request
 *   'R' time(8) index(8)                 -> key of that request (expiry order); 'm' "spare-requests/" counts some: request.h
 *   '.' date(8) sha256                   dated request: see request.h
 *   'a' seq(8)                           audit record
 *   'A' kind(1) value \0 seq(8)          audit indexes by category, event name, actor, resource: trail/audit_index.h
 *   'o' index(8)                         open action (requested, no outcome yet)
 *   'd' index(8)                         digest at every 1,024th index
 *   'S' time(8) plan_id                  - (published plans by their start)
 *   'z' plan_id                          - (plans whose share the leader has to count)
 *   'i' index(8)                         - (entries that were skipped)
 *   'q' term(8)                          how the epoch of that term lost its quorum (reports)
 *
 * Writing happens between store_begin() and store_commit(): reads see what was written before in the same
 * group. Every put and delete of an entry also flows into the digest, in order. */
/* clang-format on */
#pragma once

#include <stdint.h>

#include "base/bytes.h"
#include "base/error.h"
#include "base/hash.h"
#include "base/kv/kv.h"
#include "base/limits.h"
#include "base/schema/schema.h"
#include "fsm/tally.h"

struct store;

/** What one entry may write; what works in steps stays far below. */
#define STORE_ENTRY_BYTES_MAX    (64u * 1024u * 1024u)
#define STORE_ENTRY_BYTES_ENOUGH (STORE_ENTRY_BYTES_MAX / 4) /* where work that can wait stops */
#define STORE_CONFIGURATION_BYTES_MAX                                                                        \
    4096u /* a cluster configuration as it stands in the log: 15 members take 4 KiB at most */

struct store_key { /* built on the stack */
    uint8_t data[400];
    size_t length;
};
struct store_key store_key1(char prefix, struct span part);
struct store_key store_key_named(const char *folder, const char *name); /* under 'm' */
struct store_key store_key_u64(char prefix, uint64_t number);
void store_key_append(struct store_key *key,
                      struct span part); /* aborts past its room: parts are bounded before */
void store_key_append_u8(struct store_key *key, uint8_t byte);
void store_key_append_u64(struct store_key *key, uint64_t number);
struct span store_key_span(const struct store_key *key);
/** The first key after all that begin with `key`. */
struct store_key store_key_after(const struct store_key *key);

/** Called for each key of a scan; key and value are borrowed during the call. @return false to stop */
typedef bool store_visit_fn(void *context, struct span key, struct span value);

/** What the store says of itself; written in the WriteBatch that sets the applied index, and no part of the
 * digest's stream of puts. Owned by the store: handlers change only the counts that are theirs. */
struct store_meta {
    uint32_t schema, level;
    char cluster_id[CLUSTER_ID_BYTES]; /* "" until it has one */
    uint64_t generation;
    uint64_t index, term; /* applied */
    uint64_t time_ms;     /* the state's time: it goes on steadily, whatever wall clocks do */
    int64_t ahead_ms;     /* of the wall clock; 0 until one was set. See wall_clock.c */
    uint8_t digest[DIGEST_BYTES];
    uint64_t audit_seq; /* of the last record */
    uint8_t audit_hash[DIGEST_BYTES];
    uint64_t configuration_index;
    uint8_t configuration[STORE_CONFIGURATION_BYTES_MAX];
    size_t configuration_bytes;
    uint64_t request_count;       /* remembered requests, but for the dated ones */
    uint64_t member_count;        /* members that are not removed */
    uint64_t active_switch_count; /* kill switches that are active: none is the rule, and spares a scan */
    /* Stored flags and one more; 0: not known, count them. Kept by flag.c: thousands of large flags are read
     * once, and not at every definition. A build that doesn't know the field leaves 0 behind. */
    uint64_t flags_plus_1;
    /* Not later than the first expiry of a remembered request; 0: not known, look. Kept by request.c: what
     * expired before it has left deleted keys behind, and a scan from the first key would walk over all of
     * them at every entry. */
    uint64_t next_expiry_ms;
    uint64_t first_date_ms;          /* of the dated requests; 0: there is none */
    uint64_t role_holder_count;      /* people and programs with a role; 0: everybody may do everything */
    uint64_t break_glass_count;      /* that nobody else has looked at yet */
    uint8_t authority[DIGEST_BYTES]; /* the pin of the one that took over last; all 0: none has */
    uint64_t moment_ms;              /* of the last change of a plan: see plan_moment() */
    uint64_t outage_began_ms, outage_ended_ms; /* of the last outage; 0: none. See request_note_election() */
    uint64_t tally[TALLY_COUNT];               /* in memory only: see fsm_open() */
};

/** What the wall clock showed at this time of the state; 0 stays 0. */
uint64_t store_wall_ms(const struct store_meta *meta, uint64_t time_ms);
/** The other way round. */
uint64_t store_time_ms(const struct store_meta *meta, uint64_t wall_ms);

/** @param create  make the folder's store if it is missing
 * @return ERROR_NOT_FOUND; ERROR_CORRUPT for a damaged one; ERROR_INVALID for one that a newer build wrote */
enum error_code store_open(const char *folder, bool create, struct store **out, struct error *error) MUST_USE;
/** For reading only: no file of it changes. */
enum error_code store_open_read(const char *folder, struct store **out, struct error *error) MUST_USE;
/** For trying a command: a store over a snapshot, in an open group that is never committed. It shares nothing with the
 * store that applies, so any thread may have one. */
struct store *store_open_trial(struct kv *kv, const struct kv_snapshot *snapshot,
                               const struct store_meta *meta);
/** Ends such a store, and forgets what was written. @return the error that it has latched */
enum error_code store_close_trial(struct store *self, struct error *error) MUST_USE;
void store_close(struct store *self);
struct kv *store_kv(struct store *self);
struct store_meta *store_meta(struct store *self);

/** Which rows the audit index has for its newest block (trail/audit_index.c). It is kept only in memory, and may hold too much. */
struct index_filter {
    uint64_t block_last; /* the last seq of the block that it has followed from the start; 0: none */
    uint8_t bits[4096];
};
struct index_filter *store_index_filter(struct store *self);
/** The meta record as it stands in `kv` at `snapshot`; a store without one is all zero. */
enum error_code store_meta_read(struct kv *kv, const struct kv_snapshot *snapshot, struct store_meta *out,
                                struct error *error) MUST_USE;

/* --- a group: begin, then entry by entry, then commit or abandon --- */
void store_begin(struct store *self);
void store_entry_begin(struct store *self);
/** What the entry wrote so far stays, whatever is undone later. */
void store_entry_settle(struct store *self);
/** Undoes what the entry wrote since it began (or was settled), the counts of meta included. */
void store_entry_undo(struct store *self);
/** Closes the entry. @return what it put and deleted, in order, as the digest takes it; borrowed until the
 * next entry */
struct span store_entry_end(struct store *self);
/** Writes the group and the meta record as one batch. On any error nothing was written and the meta record is
 * again what it was at store_begin(): the same group may come again after ERROR_BUSY and ERROR_NO_SPACE. A
 * latched error comes out here. */
enum error_code store_commit(struct store *self, struct error *error) MUST_USE;
/** One of those puts and deletes; borrowed from `ops`. */
struct store_op {
    bool put;
    struct span key, value;
};
/** Takes the next one from the front. @return false: there is none */
bool store_op_next(struct span *ops, struct store_op *out);
/** Is it the key of an audit record? */
bool store_key_is_record(struct span key);
bool store_key_is_member_or_label(struct span key);
void store_abandon(struct store *self);
/** Writes the meta record alone, outside a group. */
enum error_code store_meta_write(struct store *self, struct error *error) MUST_USE;
/** Latches an error: the group can't be committed any more (the first one stays). */
void store_fail(struct store *self, const struct error *error);
bool store_failed(const struct store *self);
/** Why the entry can't be taken, the same on every node: it has made a record that nobody could read, or writes
 * too much. It has to be undone and refused; store_failed() says true until then, and store_fail() no longer counts.
 * @return NULL: it can */
const char *store_refusal(const struct store *self);

/* --- inside an entry (the thread that applies); I/O errors while reading latch and come out of
 * store_commit() --- */
void store_put(struct store *self, const struct store_key *key, struct span value);
/** Puts a record that is packed already. One that its schema wouldn't read back isn't written: see
 * store_refusal(). @param is_known_to_fit  by schema_pack_checked(); otherwise it is read back */
void store_put_packed(struct store *self, const struct store_key *key, const struct schema *schema,
                      struct span packed, bool is_known_to_fit);
void store_put_record(struct store *self, const struct store_key *key, const struct schema *schema,
                      const void *record);
/** The same, unless it stands there already. */
void store_put_changed(struct store *self, const struct store_key *key, const struct schema *schema,
                       const void *record);
/** Lets the entry write more than STORE_ENTRY_BYTES_MAX: for work that nobody could ask for in smaller portions. */
void store_entry_unbound(struct store *self);
/** What the entry has written so far. */
size_t store_entry_bytes(const struct store *self);
void store_delete(struct store *self, const struct store_key *key);
/** Deletes the first of the keys that begin with `prefix` when there are more than `count_max`. */
void store_delete_oldest(struct store *self, const struct store_key *prefix, uint32_t count_max);
/** A put that is no part of the digest: what is derived from the digest itself. */
void store_put_aside(struct store *self, const struct store_key *key, struct span value);
/** @return false: not there (or a latched error). The value is appended. */
bool store_get(struct store *self, const struct store_key *key, struct bytes *value);
/** The same without a copy of the caller's: the value is borrowed until the next call of the store. */
bool store_peek(struct store *self, const struct store_key *key, struct span *value);
bool store_get_record(struct store *self, const struct store_key *key, const struct schema *schema,
                      struct arena *arena, void *record);
/** Unpacks a value met in a scan; one that doesn't fit its schema latches ERROR_CORRUPT. */
bool store_unpack(struct store *self, const struct schema *schema, struct span value, struct arena *arena,
                  void *record);
/** Visits keys that begin with `prefix`, in order (or backwards); stops when `visit` returns false. `visit`
 * must not write: gather keys in the arena first, write after the scan. */
void store_scan(struct store *self, const struct store_key *prefix, bool backwards, store_visit_fn *visit,
                void *context);
/** The same for first <= key < limit. */
void store_scan_range(struct store *self, const struct store_key *first, const struct store_key *limit,
                      bool backwards, store_visit_fn *visit, void *context);

/* the same for readers at a view: fsm/view.h */
