/* A restore undoes what the cluster did, and not who may use it: tokens, roles, policies, issuers, break-glass, invitations, the authority and the
 * removal of members stay as they are today. Otherwise a stolen token that was revoked would be good again. If today's state is lost,
 * any token may have been revoked, so all those of people and jobs are.
 *
 * It changes a store that belongs to no cluster yet. Whoever joins the new cluster fetches that store, so all nodes have
 * the same. */
#include "fsm/access/access_keep.h"

#include <string.h>

#include "fsm/access/issuer.h"
#include "fsm/access/roles.h"
#include "fsm/cluster/leadership.h"
#include "fsm/commands.h"
#include "fsm/fsm_internal.h"
#include "fsm/rollout/policy/policy.h"
#include "fsm/sealed.h"
#include "fsm/view.h"

/* Fuzzed by: command, state */

#define ARENA_BYTES (64u * 1024u * 1024u) /* members, and one command */

struct keeping {
    struct view *today, *restored;
    struct store_meta *meta; /* of what is restored */
    struct kv_batch *batch;
    struct arena arena;
};

/* --- the same cluster? --- */

struct first_epoch {
    struct view *view;
    struct arena *arena;
    struct epoch epoch;
    bool found;
};

static bool first_epoch_visit(void *context, struct span key, struct span value)
{
    struct first_epoch *first = context;
    (void)key;
    first->found = view_unpack(first->view, &epoch_schema, value, first->arena, &first->epoch);
    return false;
}

static struct first_epoch first_epoch(struct view *view, struct arena *arena)
{
    const struct store_key all = store_key1('l', span_of(NULL, 0));
    struct first_epoch first = {.view = view, .arena = arena};
    view_scan(view, &all, false, first_epoch_visit, &first);
    return first;
}

/** A restored cluster has another id, and the same beginning. */
static bool is_same_cluster(struct keeping *self)
{
    const struct first_epoch a = first_epoch(self->today, &self->arena),
                             b = first_epoch(self->restored, &self->arena);
    return a.found && b.found && a.epoch.term == b.epoch.term && a.epoch.node_id == b.epoch.node_id &&
           a.epoch.index == b.epoch.index && a.epoch.acquired_ms == b.epoch.acquired_ms;
}

/* --- replacing --- */

static bool remove_visit(void *context, struct span key, struct span value)
{
    struct keeping *self = context;
    (void)value;
    kv_batch_delete(self->batch, key);
    return true;
}

static bool copy_visit(void *context, struct span key, struct span value)
{
    const struct keeping *self = context;
    kv_batch_put(self->batch, key, value);
    return true;
}

/** The key of a node that somebody has removed stays refused. */
static bool member_visit(void *context, struct span key, struct span value)
{
    struct keeping *self = context;
    struct member member, before;
    if (!view_unpack(self->today, &member_schema, value, &self->arena, &member))
        return false;
    if (member.role != MEMBER_ROLE_REMOVED || member.lost)
        return true;
    if (member_get(view_reader(self->restored), member.node_id, &self->arena, &before) &&
        before.role != MEMBER_ROLE_REMOVED && self->meta->member_count > 0)
        self->meta->member_count--;
    kv_batch_put(self->batch, key, value);
    return true;
}

/** No earlier build opens today's keys and client secrets, and at an earlier level the backup's alert targets would stay in clear. */
static bool secrets_need_level_8(struct keeping *self)
{
    const struct store_key older_keys = sealed_older_keys_key(), targets = store_key1('T', span_of(NULL, 0));
    return reader_has(view_reader(self->today), &older_keys) ||
           issuers_have_sealed(view_reader(self->today), &self->arena) ||
           reader_has_prefix(view_reader(self->restored), &targets);
}

/** The state's time goes on from where it is now: what ends at some time of it ends at the same moment. */
static void replace_access(struct keeping *self)
{
    static const char prefixes[] = {'C', 'L', 'E', 'F', 'v', 'M', 'g', 'G', 'I', 'O'};
    const struct store_meta *today = reader_meta(view_reader(self->today));
    for (size_t i = 0; i < sizeof prefixes; i++) {
        const struct store_key all = store_key1(prefixes[i], span_of(NULL, 0));
        view_scan(self->restored, &all, false, remove_visit, self);
        view_scan(self->today, &all, false, copy_visit, self);
    }
    const struct store_key policies = policy_key("");
    view_scan(self->restored, &policies, false, remove_visit, self);
    view_scan(self->today, &policies, false, copy_visit, self);
    const struct store_key older_keys = sealed_older_keys_key(); /* they go with the authority */
    view_scan(self->today, &older_keys, false, copy_visit, self);
    const struct store_key members = store_key1('b', span_of(NULL, 0));
    view_scan(self->today, &members, false, member_visit, self);
    if (self->meta->level < LEVEL_8 && today->level >= LEVEL_8 &&
        (today->role_holder_count > 0 || secrets_need_level_8(self)))
        self->meta->level = LEVEL_8; /* an earlier level would let viewers break glass */
    self->meta->role_holder_count = today->role_holder_count;
    self->meta->break_glass_count = today->break_glass_count;
    memcpy(self->meta->authority, today->authority, DIGEST_BYTES);
    if (today->time_ms > self->meta->time_ms) {
        self->meta->time_ms = today->time_ms;
        self->meta->ahead_ms = today->ahead_ms;
    }
}

enum error_code fsm_keep_access(struct fsm *self, struct fsm *today, struct error *error)
{
    struct store *store = fsm_store(self);
    struct store_meta *meta = store_meta(store);
    const struct store_meta before = *meta;
    struct keeping keeping = {
        .today = view_open(today), .restored = view_open(self), .meta = meta, .batch = kv_batch_new()};
    arena_init(&keeping.arena, ARENA_BYTES);
    enum error_code code = ERROR_OK;
    if (is_same_cluster(&keeping))
        replace_access(&keeping);
    else
        code = error_set(error, ERROR_CONFLICT, "the state of now is another cluster's");
    const enum error_code read = view_result(keeping.today, NULL) != ERROR_OK
                                     ? view_result(keeping.today, error)
                                     : view_result(keeping.restored, error);
    if (read != ERROR_OK)
        code = read;
    view_close(keeping.today);
    view_close(keeping.restored);
    if (code == ERROR_OK)
        code = kv_write(store_kv(store), keeping.batch, (struct kv_write_options){0}, error);
    if (code == ERROR_OK)
        code = store_meta_write(store, error);
    if (code != ERROR_OK)
        *meta = before;
    kv_batch_free(keeping.batch);
    arena_done(&keeping.arena);
    return code == ERROR_OK ? fsm_flush(self, error) : code;
}

/* --- without today's state --- */

/* Revoking these would cut hosts and programs off from kill switches, and monitoring from the cluster. */
#define LASTING_ROLES                                                                                        \
    (ROLE_BIT(ROLE_CLIENT) | ROLE_BIT(ROLE_AGENT) | ROLE_BIT(ROLE_SCRAPER) | ROLE_BIT(ROLE_ALERTMANAGER))

struct token_walk {
    struct view *view;
    struct apply apply;
};

static bool is_lasting(struct reader reader, const struct credential *one, struct arena *arena)
{
    const uint64_t roles = rights_of(reader, arena, one->principal, one).assigned;
    return one->kind != CREDENTIAL_SESSION && (roles & ~LASTING_ROLES) == 0 &&
           (roles != 0 || principal_is_host(one->principal));
}

static bool revoke_visit(void *context, struct span key, struct span value)
{
    struct token_walk *self = context;
    struct credential_found found = {0};
    arena_clear(self->apply.arena);
    if (key.bytes != 1 + DIGEST_BYTES ||
        !view_unpack(self->view, &credential_schema, value, self->apply.arena, &found.credential))
        return true; /* nobody can use it; the view has the error */
    memcpy(found.digest, (const uint8_t *)key.data + 1, DIGEST_BYTES);
    if (!is_lasting(view_reader(self->view), &found.credential, self->apply.arena))
        credential_delete(&self->apply, &found);
    return true;
}

/* No log has this entry, so its group is abandoned, and only its writes are taken. */
enum error_code fsm_revoke_people(struct fsm *self, struct error *error)
{
    const struct store_key all = store_key1('C', span_of(NULL, 0));
    struct store *store = fsm_store(self);
    struct kv_batch *batch = kv_batch_new();
    SCOPED_ARENA(arena, ARENA_BYTES);
    struct store_op op;
    struct token_walk walk = {.view = view_open(self), .apply = {.store = store, .arena = &arena}};
    store_begin(store);
    store_entry_begin(store);
    view_scan(walk.view, &all, false, revoke_visit, &walk);
    for (struct span ops = store_entry_end(store); store_op_next(&ops, &op);)
        if (op.put)
            kv_batch_put(batch, op.key, op.value);
        else
            kv_batch_delete(batch, op.key);
    enum error_code code = store_failed(store)
                               ? error_set(error, ERROR_IO, "the backup's tokens can't be read")
                               : view_result(walk.view, error);
    store_abandon(store);
    view_close(walk.view);
    if (code == ERROR_OK)
        code = kv_write(store_kv(store), batch, (struct kv_write_options){0}, error);
    kv_batch_free(batch);
    return code == ERROR_OK ? fsm_flush(self, error) : code;
}

/* --- what the log has beyond a store --- */

bool fsm_access_depends_on(struct span command)
{
    struct command_header header;
    struct error ignored = {0};
    SCOPED_ARENA(arena, ARENA_BYTES);
    const bool known = command_inspect(command, &arena, &header, &ignored) == ERROR_OK;
    return known && command_by_type(header.type)->governs_access;
}
