/* Applies committed entries, a group at a time.
 *
 * One entry: time moves, expired requests leave, a known request id answers what it answered before;
 * otherwise the handler runs, its refusal is undone but for the record of the attempt, the result is
 * remembered, and the digest takes all of it.
 *
 * Invariants:
 *   (1) Nothing but the entries and the state they meet decides what is written: no clock, no random number,
 *       no address.
 *   (2) Where one group ends and the next begins is seen by nobody: not by handlers, not by the digest.
 *   (3) An entry that this build doesn't understand stops the group before anything of it is written.
 *   (4) digest(n) = SHA-256(digest(n-1), index, term, type, length, entry, length, result, length, puts and
 *       deletes), numbers big-endian: 8 bytes for index and term, 4 for the rest. */
#include "fsm/fsm.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/check.h"
#include "base/hash.h"
#include "fsm/apply.h"
#include "fsm/commands.h"
#include "fsm/contents.h"
#include "fsm/fsm_internal.h"
#include "fsm/moment.h"
#include "fsm/request.h"
#include "fsm/request_filter.h"

/* Fuzzed by: command */

#define ENTRY_ARENA_BYTES                                                                                    \
    (512u * 1024u * 1024u) /* one command at work; handlers bound what they gather far below */

struct fsm {
    struct store *store;
    struct moments *moments;
    struct request_filter *requests;
    struct arena arena;    /* one entry's */
    struct bytes bodies;   /* of the last group's results */
    struct bytes body;     /* of one entry's result */
    struct bytes digested; /* what the digest takes of one entry */
    struct bytes records;  /* of the last group */
    uint32_t record_count;
    struct bytes hosts;   /* touched by the last group */
    bool flags;           /* it has written one, or a kill switch */
    bool switches;        /* it has written a kill switch */
    bool members, access; /* see struct fsm_records */
    _Atomic uint64_t *applying, nowhere;
    struct contents_keeper contents;
};

static struct fsm *fsm_new(struct store *store)
{
    struct fsm *self = memory_zero(1, sizeof(*self));
    self->store = store;
    self->moments = moments_new(store_kv(store));
    moments_note_tally(self->moments, store_meta(store), true);
    self->requests = request_filter_new(store);
    self->applying = &self->nowhere;
    arena_init(&self->arena, ENTRY_ARENA_BYTES);
    bytes_init(&self->bodies, 0);
    bytes_init(&self->body, RESULT_BODY_BYTES_MAX);
    bytes_init(&self->digested, 0);
    bytes_init(&self->records, 0);
    bytes_init(&self->hosts, 0);
    return self;
}

enum error_code fsm_open(const char *folder, bool create, struct fsm **out, struct error *error)
{
    struct store *store = NULL;
    const enum error_code code = store_open(folder, create, &store, error);
    if (code != ERROR_OK)
        return code;
    rooms.fleet.count((struct reader){.store = store}, store_meta(store)->tally);
    rooms.rollout.count((struct reader){.store = store}, store_meta(store)->tally);
    *out = fsm_new(store);
    return ERROR_OK;
}

enum error_code fsm_open_read(const char *folder, struct fsm **out, struct error *error)
{
    struct store *store = NULL;
    const enum error_code code = store_open_read(folder, &store, error);
    if (code == ERROR_OK)
        *out = fsm_new(store);
    return code;
}

void fsm_close(struct fsm *self)
{
    if (!self)
        return;
    contents_want(self, 0);
    request_filter_free(self->requests);
    moments_free(self->moments);
    store_close(self->store);
    arena_done(&self->arena);
    bytes_done(&self->bodies);
    bytes_done(&self->body);
    bytes_done(&self->digested);
    bytes_done(&self->records);
    bytes_done(&self->hosts);
    free(self);
}

void fsm_note_applying(struct fsm *self, _Atomic uint64_t *place)
{
    self->applying = place;
}

struct store *fsm_store(struct fsm *self)
{
    return self->store;
}

struct moments *fsm_moments(struct fsm *self)
{
    return self->moments;
}

struct contents_keeper *fsm_contents_keeper(struct fsm *self)
{
    return &self->contents;
}

enum error_code fsm_identify(struct fsm *self, const char *cluster_id, uint64_t generation,
                             struct error *error)
{
    struct store_meta *meta = store_meta(self->store);
    if (strlen(cluster_id) >= CLUSTER_ID_BYTES)
        return error_set(error, ERROR_INVALID, "a cluster id of %zu bytes, at most %u", strlen(cluster_id),
                         CLUSTER_ID_BYTES - 1);
    if (meta->cluster_id[0] != '\0' && strcmp(meta->cluster_id, cluster_id) != 0)
        return error_set(error, ERROR_CORRUPT, "the state belongs to cluster %s, not to %s", meta->cluster_id,
                         cluster_id);
    if (generation < meta->generation)
        return error_set(error, ERROR_CORRUPT, "the state is of generation %" PRIu64 ", later than %" PRIu64,
                         meta->generation, generation);
    if (strcmp(meta->cluster_id, cluster_id) == 0 && meta->generation == generation)
        return ERROR_OK;
    const struct store_meta before = *meta;
    snprintf(meta->cluster_id, sizeof(meta->cluster_id), "%s", cluster_id);
    meta->generation = generation;
    const enum error_code code = store_meta_write(self->store, error);
    if (code != ERROR_OK)
        *meta = before;
    return code;
}

enum error_code fsm_disown(struct fsm *self, struct error *error)
{
    struct store_meta *meta = store_meta(self->store);
    memset(meta->cluster_id, 0, sizeof(meta->cluster_id));
    memset(meta->authority, 0, sizeof(meta->authority)); /* whoever restores it brings one */
    meta->generation = 0;
    const enum error_code code = store_meta_write(self->store, error);
    return code == ERROR_OK ? fsm_flush(self, error) : code;
}

void fsm_describe(const struct fsm *self, struct fsm_state *out)
{
    const struct store_meta *meta = store_meta(self->store);
    *out = (struct fsm_state){
        .generation = meta->generation,
        .index = meta->index,
        .term = meta->term,
        .time_ms = meta->time_ms,
        .ahead_ms = meta->ahead_ms,
        .configuration_index = meta->configuration_index,
        .configuration = span_of(meta->configuration, meta->configuration_bytes),
        .level = meta->level,
        .schema = meta->schema,
        .audit_seq = meta->audit_seq,
        .break_glass_count = meta->break_glass_count,
        .active_switch_count = meta->active_switch_count,
    };
    memcpy(out->tally, meta->tally, sizeof out->tally);
    memcpy(out->cluster_id, meta->cluster_id, sizeof(out->cluster_id));
    memcpy(out->digest, meta->digest, DIGEST_BYTES);
    memcpy(out->authority, meta->authority, DIGEST_BYTES);
}

struct fsm_records fsm_records(const struct fsm *self)
{
    return (struct fsm_records){.packed = bytes_span(&self->records),
                                .count = self->record_count,
                                .hosts = (const uint64_t *)(const void *)self->hosts.data,
                                .host_count = (uint32_t)(self->hosts.length / sizeof(uint64_t)),
                                .flags = self->flags,
                                .switches = self->switches,
                                .members = self->members,
                                .access = self->access};
}

enum error_code fsm_flush(struct fsm *self, struct error *error)
{
    return kv_flush(store_kv(self->store), error);
}

void fsm_close_soon(struct fsm *self)
{
    kv_close_soon(store_kv(self->store));
}

enum error_code fsm_checkpoint(struct fsm *self, const char *folder, struct error *error)
{
    return kv_checkpoint(store_kv(self->store), folder, error);
}

enum error_code fsm_verify(struct fsm *self, struct error *error)
{
    return kv_verify(store_kv(self->store), error);
}

/* --- one command --- */

/* The record of a refused attempt: written after all else that the handler wrote is undone. */
static void record_denied(struct apply *apply)
{
    if (!apply->attempt.resource_type)
        return;
    struct audit_record record = apply->attempt;
    struct field_pair *fields = arena_new(apply->arena, (record.field_count + 2) * sizeof(*fields));
    if (record.field_count > 0)
        memcpy(fields, record.fields, record.field_count * sizeof(*fields));
    const char *detail = NULL;
    if (!value_get_text(bytes_span(&apply->body), "detail", apply->arena, &detail))
        detail = "";
    fields[record.field_count] = (struct field_pair){"refused_code", result_name(apply->code)};
    fields[record.field_count + 1] = (struct field_pair){"refused_detail", detail};
    record.fields = fields;
    record.field_count += 2;
    record.outcome = AUDIT_DENIED;
    apply_record(apply, &record);
}

/* What the cluster itself does needs no role. */
static bool permitted(struct apply *apply, const struct command *command)
{
    const struct command_type *type = command->type;
    const char *why;
    if (type->by_node || strcmp(type->permission, PERMISSION_SYSTEM) == 0 ||
        strcmp(command->principal, "system") == 0 ||
        rooms.access.permits(apply_reader(apply), apply->arena, command, &why))
        return true;
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_ACCESS_DENIED, type->name, "permission", type->permission,
                  NULL);
    apply_refuse(apply, RESULT_FORBIDDEN, "%s", why);
    return false;
}

/* Asked in the entry that makes the change, so nothing can move in between. */
static bool preview_holds(struct apply *apply, const struct command *command)
{
    char token[PREVIEW_TOKEN_BYTES];
    if (command->preview[0] == '\0')
        return true;
    rooms.preview.token(apply->store, apply->arena, command, token);
    if (strcmp(token, command->preview) == 0)
        return true;
    apply_refuse(
        apply, RESULT_PREVIEW_STALE,
        "the preview is out of date, or was for another request; nothing was changed. Preview it again");
    return false;
}

static void handler_run(struct apply *apply, const struct command *command)
{
    CHECK(!apply_refused(apply) && apply->body.length == 0, "%s has its answer before it runs",
          command->type->name);
    if (permitted(apply, command) && preview_holds(apply, command) &&
        rooms.rollout.safeguards_permit(apply, command))
        command_handler_at(command->type, apply->level)(apply, command->body);
    if (apply->ends_staged_change && !apply_refused(apply))
        rooms.rollout.end_staged_changes(apply);
    const char *refusal = store_refusal(apply->store);
    if (refusal != NULL && !apply_refused(apply))
        apply_refuse(apply, RESULT_TOO_MANY, "%s; nothing was changed", refusal);
    if (apply->body.overflow) {
        bytes_clear(&apply->body);
        apply->body.overflow = false;
        value_map(&apply->body, 1);
        value_text(&apply->body, "detail", "done; the answer is too long to be kept");
    }
    if (apply_refused(apply)) {
        store_entry_undo(apply->store);
        apply->audit_seq = 0;
        record_denied(apply);
    } else if (apply->body.length == 0) {
        value_map(&apply->body, 0);
    }
}

static void result_of_request(struct apply *apply, const struct request *request, struct result *out)
{
    bytes_clear(&apply->body);
    bytes_append(&apply->body, request->body.data, request->body.bytes);
    *out = (struct result){.index = request->index,
                           .audit_seq = request->audit_seq,
                           .code = (uint32_t)request->code,
                           .repeated = true};
}

/* From level 8 on, an urgent command still runs, and is kept if it changes something. That adds a permanent audit record, so a
 * limit on its row would save nothing. Any other result would have to be remembered too, so it gives way to the refusal. */
static void run_without_room(struct apply *apply, const struct command *command)
{
    const char *detail = NULL;
    if (apply->level < LEVEL_8) {
        apply_refuse(apply, RESULT_REQUESTS_FULL,
                     "%llu requests of the last 24 h are remembered, which is all there is room for",
                     (unsigned long long)store_meta(apply->store)->request_count);
        return;
    }
    if (command->type->urgent) {
        handler_run(apply, command);
        if (!result_is_remembered(apply->code) || (!apply_refused(apply) && apply->audit_seq != 0))
            return;
        if (!value_get_text(bytes_span(&apply->body), "detail", apply->arena, &detail))
            detail = "there is nothing to do";
        store_entry_undo(apply->store);
        apply->audit_seq = 0;
    }
    apply_refuse(
        apply, RESULT_REQUESTS_FULL,
        "the table of remembered requests is full, and has no more rows for %s; look for a program that "
        "sends changes in a loop%s%s",
        command->principal, detail != NULL ? ". This request would have changed nothing: " : "",
        detail != NULL ? detail : "");
}

/* Runs the command unless its request id is known. The result's body stands in apply->body. */
static void command_run(struct apply *apply, struct request_filter *requests, const struct command *command,
                        struct result *out)
{
    const bool remembered = command->request_id[0] != '\0';
    struct request_name name;
    struct request request;
    uint8_t body_hash[DIGEST_BYTES];
    enum request_state state = REQUEST_NEW;

    if (remembered) {
        name = request_name(command->principal, command->request_id);
        request_hash(command->type->number, command->version, command->packed_body, body_hash);
        state = request_find(apply->store, apply->arena, requests, &name, body_hash, &request);
    }
    if (state == REQUEST_KNOWN) {
        result_of_request(apply, &request, out);
        return;
    }
    const struct command_type *type = command->type;
    const bool system = strcmp(type->permission, PERMISSION_SYSTEM) == 0;
    if (state == REQUEST_TOO_OLD && system) /* the record of a backup, say, comes long after its request */
        state = REQUEST_NEW;
    const struct request_room room =
        remembered && !system ? request_find_room(apply->store, &name, command->principal, type->urgent)
                              : (struct request_room){.kind = REQUEST_ROOM_COMMON};
    if (state == REQUEST_TOO_OLD)
        apply_refuse(apply, RESULT_REQUEST_TOO_OLD, REQUEST_TOO_OLD_DETAIL);
    else if (state == REQUEST_REUSED)
        apply_refuse(apply, RESULT_REQUEST_REUSED,
                     "request id \"%s\" was used for another request; use a new one", command->request_id);
    else if (room.kind == REQUEST_ROOM_NONE)
        run_without_room(apply, command);
    else
        handler_run(apply, command);

    *out = (struct result){.index = apply->index, .audit_seq = apply->audit_seq, .code = apply->code};
    if (remembered && state == REQUEST_NEW && result_is_remembered(apply->code)) {
        const struct request done = {
            .index = apply->index,
            .term = apply->term,
            .expires_ms = request_expires_ms(store_meta(apply->store), command->request_id),
            .audit_seq = apply->audit_seq,
            .code = apply->code,
            .body_hash = span_of(body_hash, DIGEST_BYTES),
            .body = bytes_span(&apply->body),
        };
        request_remember(apply->store, requests, &name, &room, &done);
    }
}

/* Opens the command's entry and runs it. @param apply  has store, arena, index, term and an empty body
 * @param requests  NULL in a trial */
static void command_enter(struct apply *apply, struct request_filter *requests, const struct command *command,
                          struct result *out)
{
    struct store_meta *meta = store_meta(apply->store);
    if (command->type == &leader_elected_command)
        request_note_election(meta, command->wall_ms);
    if (command->wall_ms > meta->time_ms)
        meta->time_ms = command->wall_ms;
    apply->time_ms = meta->time_ms;
    apply->level = meta->level;
    apply->principal = command->principal;
    apply->credential = command->credential;
    apply->break_glass =
        rooms.access.break_glass_holds(apply_reader(apply), apply->arena, command->principal);
    apply->request_id = command->request_id;
    apply->source = command->source;
    store_entry_begin(apply->store);
    request_expire(apply->store, meta->time_ms, REQUEST_EXPIRE_MAX);
    store_entry_settle(apply->store); /* a refusal doesn't bring back what has expired */
    command_run(apply, requests, command, out);
}

static enum error_code command_apply(struct fsm *self, const struct entry *entry, struct result *out,
                                     struct error *error)
{
    struct command command;
    const enum error_code code = command_decode(entry->data, &self->arena, &command, error);
    if (code != ERROR_OK) {
        error_prefix(error, "log entry %" PRIu64, entry->index);
        return code;
    }
    struct apply apply = {.store = self->store,
                          .arena = &self->arena,
                          .index = entry->index,
                          .term = entry->term,
                          .body = self->body};
    bytes_clear(&apply.body);
    command_enter(&apply, self->requests, &command, out);
    if (out->code == RESULT_SWITCH_ACTIVE && strcmp(command.type->name, "switch.activate") == 0)
        self->flags = self->switches = true; /* a repeated activation is news to hosts that are ahead */
    bytes_append(&self->bodies, apply.body.data, apply.body.length);
    out->body = span_of(NULL, apply.body.length); /* where it stands is known when all of them stand */
    self->body = apply.body;
    return ERROR_OK;
}

void command_try(struct store *trial, struct arena *arena, const struct command *command, struct result *out)
{
    const struct store_meta *meta = store_meta(trial);
    SCOPED_ARENA(own, ENTRY_ARENA_BYTES);
    struct apply apply = {.store = trial, .arena = &own, .index = meta->index + 1, .term = meta->term};
    bytes_init(&apply.body, RESULT_BODY_BYTES_MAX);
    command_enter(&apply, NULL, command, out);
    (void)store_entry_end(trial);
    out->body =
        span_of(arena_text(arena, (const char *)apply.body.data, apply.body.length), apply.body.length);
    bytes_done(&apply.body);
}

/* --- entries and groups --- */

static enum error_code configuration_apply(struct fsm *self, const struct entry *entry, struct error *error)
{
    struct store_meta *meta = store_meta(self->store);
    if (entry->data.bytes > sizeof(meta->configuration))
        return error_set(error, ERROR_INVALID,
                         "log entry %" PRIu64 ": a configuration of %zu bytes, at most %zu", entry->index,
                         entry->data.bytes, sizeof(meta->configuration));
    meta->configuration_index = entry->index;
    meta->configuration_bytes = entry->data.bytes;
    if (entry->data.bytes > 0)
        memcpy(meta->configuration, entry->data.data, entry->data.bytes);
    return ERROR_OK;
}

static void append_u32(struct bytes *out, size_t number)
{
    CHECK(number <= UINT32_MAX, "%zu doesn't fit 4 bytes", number);
    put_u32(bytes_extend(out, 4), (uint32_t)number);
}

static void append_u64(struct bytes *out, uint64_t number)
{
    put_u64(bytes_extend(out, 8), number);
}

static void append_counted(struct bytes *out, struct span span)
{
    append_u32(out, span.bytes);
    bytes_append(out, span.data, span.bytes);
}

#define RESULT_HEAD_BYTES 21u /* code, index, audit_seq, repeated */

/* Gathered and hashed at once: a piece given to the hash alone costs more than its copy. */
static void digest_advance(struct fsm *self, const struct entry *entry, const struct result *result,
                           struct span body, struct span ops)
{
    struct store_meta *meta = store_meta(self->store);
    struct bytes *out = &self->digested;
    bytes_clear(out);
    bytes_append(out, meta->digest, DIGEST_BYTES);
    append_u64(out, entry->index);
    append_u64(out, entry->term);
    append_u32(out, (uint32_t)entry->type);
    append_counted(out, entry->data);
    append_u32(out, RESULT_HEAD_BYTES + body.bytes);
    append_u32(out, result->code);
    append_u64(out, result->index);
    append_u64(out, result->audit_seq);
    *bytes_extend(out, 1) = result->repeated;
    bytes_append(out, body.data, body.bytes);
    append_counted(out, ops);
    if (meta->level < LEVEL_FLOOR) { /* a log's first entries, before the cluster is founded */
        hash_once(out->data, out->length, meta->digest);
        return;
    }
    XXH128_canonical_t sum; /* it has to find accidents, not forgery */
    XXH128_canonicalFromHash(&sum, XXH3_128bits(out->data, out->length));
    memset(meta->digest, 0, DIGEST_BYTES);
    memcpy(meta->digest, sum.digest, sizeof sum.digest);
}

/** @param skipped  bytes of `text` before the host's id */
static void note_host(struct fsm *self, struct span text, size_t skipped)
{
    const uint64_t host = span_hash(span_of((const char *)text.data + skipped, text.bytes - skipped));
    bytes_append(&self->hosts, &host, sizeof host);
}

static void note_access(struct fsm *self, struct span principal)
{
    const size_t prefix = strlen(PRINCIPAL_HOST);
    if (principal.bytes > prefix && memcmp(principal.data, PRINCIPAL_HOST, prefix) == 0)
        note_host(self, principal, prefix);
    else if (principal.bytes > 0)
        self->access = true;
}

/* What the entry put into the trail, for whoever copies it elsewhere: spares reading it back. */
static void records_gather(struct fsm *self, struct span ops)
{
    struct store_op op;
    while (store_op_next(&ops, &op)) {
        uint8_t head[4];
        if (rooms.fleet.key_is(op.key))
            note_host(self, op.key, 1);
        note_access(self, rooms.access.find_affected(&op));
        self->flags = self->flags || rooms.flags.key_is(op.key);
        self->switches = self->switches || rooms.flags.is_switch_key(op.key);
        self->members = self->members || store_key_is_member_or_label(op.key);
        if (!op.put || !store_key_is_record(op.key))
            continue;
        put_u32(head, (uint32_t)op.value.bytes);
        bytes_append(&self->records, head, sizeof head);
        bytes_append(&self->records, op.value.data, op.value.bytes);
        self->record_count++;
    }
}

static void records_clear(struct fsm *self)
{
    bytes_clear(&self->records);
    bytes_clear(&self->hosts);
    self->record_count = 0;
    self->flags = self->switches = self->members = self->access = false;
}

static enum error_code entry_apply(struct fsm *self, const struct entry *entry, struct result *out,
                                   struct error *error)
{
    struct store_meta *meta = store_meta(self->store);
    const size_t bodies_before = self->bodies.length;
    enum error_code code = ERROR_OK;

    atomic_store_explicit(self->applying, entry->index, memory_order_relaxed);
    *out = (struct result){.index = entry->index};
    if (entry->type == ENTRY_COMMAND)
        code = command_apply(self, entry, out, error);
    else if (entry->type == ENTRY_CHANGE)
        code = configuration_apply(self, entry, error);
    else if (entry->type != ENTRY_BARRIER)
        code = error_set(error, ERROR_INVALID,
                         "log entry %" PRIu64 " is of type %d, which this build doesn't know", entry->index,
                         (int)entry->type);
    if (code != ERROR_OK)
        return code;

    const struct span ops = entry->type == ENTRY_COMMAND ? store_entry_end(self->store) : span_of(NULL, 0);
    const struct span body = span_of(self->bodies.data ? self->bodies.data + bodies_before : NULL,
                                     self->bodies.length - bodies_before);
    meta->index = entry->index;
    meta->term = entry->term;
    digest_advance(self, entry, out, body, ops);
    records_gather(self, ops);
    if (entry->index % FSM_DIGEST_EVERY == 0) {
        const struct store_key key = store_key_u64('d', entry->index);
        store_put_aside(self->store, &key, span_of(meta->digest, DIGEST_BYTES));
        contents_note_entry(self, ops, &key);
    } else {
        contents_note_entry(self, ops, NULL);
    }
    arena_clear(&self->arena);
    return ERROR_OK;
}

static enum error_code group_check(const struct fsm *self, const struct entry *entries, uint32_t count,
                                   struct error *error)
{
    const struct store_meta *meta = store_meta(self->store);
    if (count == 0)
        return error_set(error, ERROR_INVALID, "a group without entries");
    uint64_t term = meta->term;
    for (uint32_t i = 0; i < count; i++) {
        if (entries[i].index != meta->index + 1 + i)
            return error_set(error, ERROR_INVALID,
                             "log entry %" PRIu64 " where %" PRIu64 " is next to be applied",
                             entries[i].index, meta->index + 1 + i);
        if (entries[i].term < term)
            return error_set(error, ERROR_INVALID,
                             "log entry %" PRIu64 " of term %" PRIu64 " follows one of term %" PRIu64,
                             entries[i].index, entries[i].term, term);
        term = entries[i].term;
    }
    return ERROR_OK;
}

static enum error_code commit_group(struct fsm *self, struct error *error)
{
    moments_note_tally(self->moments, store_meta(self->store), false);
    const enum error_code code = store_commit(self->store, error);
    if (code == ERROR_OK)
        moments_note_tally(self->moments, store_meta(self->store), true);
    return code;
}

enum error_code fsm_apply(struct fsm *self, const struct entry *entries, uint32_t count,
                          struct result *results, struct error *error)
{
    enum error_code code = group_check(self, entries, count, error);
    if (code != ERROR_OK)
        return code;

    bytes_clear(&self->bodies);
    records_clear(self);
    contents_begin_group(self, entries[0].index, count);
    store_begin(self->store);
    for (uint32_t i = 0; i < count && code == ERROR_OK && !store_failed(self->store); i++)
        code = entry_apply(self, &entries[i], &results[i], error);
    arena_clear(&self->arena);
    if (code != ERROR_OK)
        store_abandon(self->store);
    else
        code = commit_group(self, error);
    contents_end_group(self, code == ERROR_OK);
    atomic_store_explicit(self->applying, 0, memory_order_relaxed);
    if (code != ERROR_OK) {
        records_clear(self);
        return code;
    }

    request_filter_follow(self->requests);
    size_t at = 0;
    for (uint32_t i = 0; i < count; i++) {
        results[i].body.data = results[i].body.bytes > 0 ? self->bodies.data + at : NULL;
        at += results[i].body.bytes;
    }
    CHECK(at == self->bodies.length, "bodies of %zu bytes, %zu stand there", at, self->bodies.length);
    return ERROR_OK;
}
