#include "fsm/fleet/adoption.h"

#include <string.h>

#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/fleet/unheard.h"
#include "fsm/fsm_internal.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/storage/storage.h"

/* Not fuzzed. Input: a number that the state machine has written itself */

#define ARENA_BYTES        4096u
#define SWITCH_ARENA_BYTES (1024u * 1024u)
#define OVERRIDE           "all-"

/* --- decisions --- */

static struct store_key adopted_key(const char *history_id)
{
    return store_key1('J', span_text(history_id));
}

bool adoption_is_lost_history(const char *id)
{
    return id != NULL && strncmp(id, LOST_HISTORY, strlen(LOST_HISTORY)) == 0;
}

const char *adoption_override_id(const char *history_id, struct arena *arena)
{
    return arena_printf(arena, OVERRIDE "%.*s", (int)(CLUSTER_ID_BYTES - sizeof OVERRIDE), history_id);
}

struct adoption adoption_read(struct reader reader, const char *history_id)
{
    struct adoption found = {0};
    SCOPED_ARENA(arena, ARENA_BYTES);
    SCOPED_BYTES(value, 0);
    const struct store_key key = adopted_key(history_id),
                           override = adopted_key(adoption_override_id(history_id, &arena));
    found.is_overridden = reader_has(reader, &override);
    found.is_adopted = reader_get(reader, &key, &value) || found.is_overridden;
    if (value.length > 0)
        (void)value_get_u64(bytes_span(&value), "accepted_index", &found.accepted_index);
    return found;
}

bool adoption_covers_flags(const struct adoption *self, const struct host *host)
{
    return self->is_overridden || !host->memory.flags_differ ||
           (host->shown_index != 0 && host->shown_index <= self->accepted_index);
}

const char *host_awaits_adoption(struct reader reader, const struct host *host)
{
    if (host->followed == NULL)
        return NULL;
    const struct adoption adoption = adoption_read(reader, host->followed);
    return adoption.is_adopted && adoption_covers_flags(&adoption, host) ? NULL : host->followed;
}

static const struct field adopt_fields[] = {
    ROW(fleet_adopt, cluster_id, FIELD_NAME, .required = true, .max = CLUSTER_ID_BYTES - 1,
        .help = "of the cluster or the lost history that the hosts have followed"),
    ROW(fleet_adopt, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    ROW(fleet_adopt, accept_flags, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "hosts whose flags or kill switches differ get this cluster's"),
    ROW(fleet_adopt, previewed_index, FIELD_U64, .omit_empty = true, .level = ADDED_LATER,
        .help = "the `index` of the preview; `accept_flags` leaves out hosts that have reported since"),
};
static const struct schema adopt_schema = SCHEMA("fleet.adopt", struct fleet_adopt, adopt_fields);

static void adopt_fleet(struct apply *apply, const void *body)
{
    const struct fleet_adopt *request = body;
    const struct store_key key = adopted_key(request->cluster_id);
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_FLEET_ADOPTED, "adopt", "cluster", request->cluster_id,
                  request->reason);
    if (!apply_named(apply, "adopting the hosts of another cluster"))
        return;
    const uint64_t before = adoption_read(apply_reader(apply), request->cluster_id).accepted_index;
    const bool is_previewed = request->previewed_index != 0 && request->previewed_index < apply->index;
    const uint64_t accepted = !request->accept_flags ? 0
                              : is_previewed         ? request->previewed_index
                                                     : apply->index;
    SCOPED_BYTES(value, 0);
    if (accepted != 0 || before != 0) {
        value_map(&value, 1);
        value_u64(&value, "accepted_index", accepted > before ? accepted : before);
    }
    store_put(apply->store, &key, bytes_span(&value));
    apply_record_attempt(apply, (struct field_pair[]){{"flags", "accepted"}}, request->accept_flags ? 1 : 0);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 1);
    value_text(answer, "cluster_id", request->cluster_id);
}

const struct command_type fleet_adopt_command = {
    .number = 152,
    .name = "fleet.adopt",
    .schema = &adopt_schema,
    .handler = adopt_fleet,
    .answer = &fleet_adopted_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_CLUSTER,
    .safety = COMMAND_TERMINAL,
};

/* --- a restored cluster --- */

/* Not fuzzed as "restored": only a restore writes it, and no command does */
static const struct field restored_fields[] = {
    ROW(restored, from_cluster, FIELD_TEXT, .max = CLUSTER_ID_BYTES - 1),
    ROW(restored, moment_ms, FIELD_U64),
    ROW(restored, has_hosts, FIELD_BOOL),
};
static const struct schema restored_schema = SCHEMA("restored", struct restored, restored_fields);

static struct store_key restored_key(void)
{
    return store_key1('m', span_text("restored"));
}

bool restored_read(struct reader reader, struct arena *arena, struct restored *out)
{
    const struct store_key key = restored_key();
    return reader_get_record(reader, &key, &restored_schema, arena, out);
}

/* After a second restore of the same backup, its hosts name the cluster that the first one made. */
bool restored_knows_host(struct reader reader, const char *followed, const struct host *host)
{
    struct restored restored;
    SCOPED_ARENA(arena, ARENA_BYTES);
    return restored_read(reader, &arena, &restored) &&
           (text_same(restored.from_cluster, followed) ||
            (host->host_id != NULL && host->enrolled_ms <= restored.moment_ms));
}

bool adoption_is_due(struct reader reader)
{
    const struct store_key adopted = adopted_key("");
    struct restored restored;
    SCOPED_ARENA(arena, ARENA_BYTES);
    return restored_read(reader, &arena, &restored) && restored.has_hosts &&
           !reader_has_prefix(reader, &adopted);
}

/* A key of its own, so that the upgrade of a cluster that was restored long ago turns no flag off. */
static struct store_key held_flags_key(void)
{
    return store_key1('m', span_text("held-flags"));
}

bool adoption_holds_flags(struct reader reader)
{
    const struct store_key held = held_flags_key(), adopted = adopted_key("");
    return reader_has(reader, &held) && !reader_has_prefix(reader, &adopted);
}

struct switch_walk {
    struct view *view;
    void (*visit)(void *context, const struct kill_switch *one);
    void *context;
};

static bool visit_switch(void *context, struct span key, struct span value)
{
    const struct switch_walk *walk = context;
    struct kill_switch one;
    (void)value;
    SCOPED_ARENA(arena, SWITCH_ARENA_BYTES);
    const char *name = arena_text(&arena, (const char *)key.data + 1, key.bytes - 1);
    if (kill_switch_read(view_reader(walk->view), name, &arena, &one) && !one.built_in &&
        kill_switch_has_flags(&one))
        walk->visit(walk->context, &one);
    return true;
}

void adoption_each_switch(struct view *view, void (*visit)(void *context, const struct kill_switch *one),
                          void *context)
{
    const struct store_key all = store_key1('k', span_of(NULL, 0));
    view_scan(view, &all, false, visit_switch, &(struct switch_walk){view, visit, context});
}

static void hold_flags(void *batch, const struct kill_switch *one)
{
    const struct store_key held = held_flags_key();
    (void)one;
    kv_batch_put(batch, store_key_span(&held), span_text(""));
}

static bool delete_key(void *batch, struct span key, struct span value)
{
    (void)value;
    kv_batch_delete(batch, key);
    return true;
}

enum error_code adoption_prepare_restore(struct fsm *fsm, struct error *error)
{
    const struct store_key adopted = adopted_key(""), key = restored_key(), held = held_flags_key();
    const struct store_meta *meta = store_meta(fsm_store(fsm));
    struct kv_batch *batch = kv_batch_new();
    struct view *view = view_open(fsm);
    const struct restored restored = {.from_cluster = meta->cluster_id,
                                      .moment_ms =
                                          meta->moment_ms > meta->time_ms ? meta->moment_ms : meta->time_ms,
                                      .has_hosts = host_any(view_reader(view))};
    SCOPED_BYTES(packed, 0);
    schema_pack(&restored_schema, &restored, &packed);
    view_scan(view, &adopted, false, delete_key, batch);
    kv_batch_put(batch, store_key_span(&key), bytes_span(&packed));
    kv_batch_delete(batch, store_key_span(&held));
    adoption_each_switch(view, hold_flags, batch);
    unheard_mark_all(view, batch);
    older_prepare_restore(view, batch);
    enum error_code code = view_result(view, error);
    view_close(view);
    if (code == ERROR_OK)
        code = kv_write(store_kv(fsm_store(fsm)), batch, (struct kv_write_options){0}, error);
    kv_batch_free(batch);
    return code;
}

/* --- reports --- */

static struct store_key kept_key(void)
{
    return store_key1('m', span_text("kept"));
}

void adoption_note_kept_version(struct apply *apply)
{
    const struct store_key key = kept_key();
    store_put(apply->store, &key, span_text(""));
}

bool adoption_has_kept_versions(struct reader reader)
{
    const struct store_key key = kept_key();
    return reader_has(reader, &key);
}

static bool are_pairs_same(const struct field_pair *a, size_t a_count, const struct field_pair *b,
                           size_t b_count)
{
    for (size_t i = 0; a_count == b_count && i < a_count; i++)
        if (strcmp(a[i].key, b[i].key) != 0 || strcmp(a[i].value, b[i].value) != 0)
            return false;
    return a_count == b_count;
}

bool adoption_is_recorded(const struct host *host, const struct host_report *report)
{
    const struct host_memory *a = &host->memory, *b = &report->memory;
    return text_same(host->followed, report->followed) && a->is_complete == b->is_complete &&
           a->flags_differ == b->flags_differ && a->difference_count == b->difference_count &&
           a->return_count == b->return_count &&
           are_pairs_same(a->flags, a->flag_count, b->flags, b->flag_count) &&
           are_pairs_same(a->switches, a->switch_count, b->switches, b->switch_count) &&
           are_pairs_same(a->lacks, a->lack_count, b->lacks, b->lack_count);
}

bool host_row_is_unplaced(const struct host_artifact *row)
{
    const struct host_told *told = &row->told;
    return !evidence_says_up(told) && !text_given(told->on) && !host_row_is_uninstalled(row) &&
           (text_given(told->offer_id) || row->on != NULL);
}

bool host_row_is_kept(const struct host_artifact *row)
{
    const char *version = host_version_on(row);
    return text_same(row->adopted.version, version != NULL ? version : HOST_NO_VERSION);
}

struct row_adder {
    struct host *host;
    struct arena *arena;
};

/* The lost history may have removed the artifact, or rolled its first release back. */
static void add_planned_row(void *context, const char *artifact)
{
    const struct row_adder *adder = context;
    if (adder->host->artifact_count < HOST_ROWS_MAX && host_artifact(adder->host, artifact) == NULL)
        (void)host_add_artifact(adder->host, arena_printf(adder->arena, "%s", artifact), adder->arena);
}

static void keep_row(struct host_artifact *row, const struct host_memory *memory, uint64_t since_ms)
{
    if (row->told.facts.installed != NULL)
        row->on = row->told.facts.installed;
    else if (host_row_is_unplaced(row))
        row->on = host_has_facts(&row->told) ? NULL : HOST_UNKNOWN_VERSION;
    const char *version = host_version_on(row);
    row->adopted =
        (struct host_adopted){.version = version != NULL ? version : HOST_NO_VERSION, .since_ms = since_ms};
    for (size_t i = 0; i < memory->return_count; i++)
        if (strcmp(memory->returns[i].name, row->told.name) == 0) {
            row->adopted.returns_to = memory->returns[i].versions;
            row->adopted.return_count = memory->returns[i].version_count;
            row->adopted.sha256 = memory->returns[i].sha256;
        }
}

/* The kept version was still on trial, and its agent has given it up since. It mustn't stay the way back. */
static bool has_left_kept_version(const struct host_artifact *row)
{
    if (!row->told.failed || row->version != NULL || text_same(row->told.version, row->adopted.version))
        return false;
    for (size_t i = 0; i < row->adopted.return_count; i++)
        if (text_same(row->adopted.returns_to[i], row->told.version))
            return true;
    return false;
}

/* An older agent names its version only once that is healthy. */
static void learn_version(struct host_artifact *row)
{
    if (has_left_kept_version(row)) {
        row->adopted.version = row->told.version;
        row->adopted.sha256 = NULL;
    }
    if (text_same(row->adopted.version, HOST_UNKNOWN_VERSION) && evidence_says_up(&row->told) &&
        !text_same(row->told.version, row->version))
        row->adopted.version = row->told.version;
}

/* The lost history may have stopped that plan. A release would go to other hosts, which saw nothing of that and so aren't held.
 * A staged flag would pass its stages without the held hosts, and then be stored for all. */
static void pause_plan_left(struct apply *apply, const struct host *host, const struct host_artifact *row)
{
    const struct reader reader = apply_reader(apply);
    const bool had_turn = row->version != NULL && row->offered_ms <= host->ahead_ms;
    struct apply_part part;
    struct plan plan;
    struct plan_verdict verdict;
    apply_part_begin(apply, &part);
    const char *plan_id = had_turn ? row->plan_id
                          : host_name_is_staged(row->told.name)
                              ? plan_newest(reader, row->told.name, apply->arena)
                              : NULL;
    if (plan_id != NULL && plan_read(reader, plan_id, apply->arena, &plan) && plan.phase == PLAN_ACTIVE &&
        plan.stages[0].opened_ms <= host->ahead_ms && plan.retried_ms <= host->ahead_ms &&
        !text_same(plan.artifact.version, row->adopted.version))
        (void)plan_pause(
            apply, &plan,
            arena_printf(apply->arena,
                         "it may have been stopped before the recovery: %s is ahead, and doesn't have it",
                         host->host_id),
            &verdict);
    apply_part_end(apply, &part);
}

bool adoption_take_report(struct apply *apply, struct host *host, const struct host_report *report)
{
    const bool is_new = !text_same(host->followed, report->followed);
    host->followed = report->followed;
    unheard_unmark(apply, host->host_id);
    host->memory = report->memory;
    if (is_new)
        host->ahead_ms = host->shown_index = 0;
    for (size_t i = 0; i < host->artifact_count; i++)
        learn_version(&host->artifacts[i]);
    if (host->followed == NULL)
        return is_new;
    if (host->ahead_ms == 0) {
        adoption_note_kept_version(apply);
        const uint64_t now_ms = host_moment(apply);
        host->ahead_ms = report->ahead_ms != 0 && report->ahead_ms < now_ms ? report->ahead_ms : now_ms;
    }
    if (host->shown_index == 0 && host->memory.is_complete)
        host->shown_index = apply->index;
    plan_reach_find(apply_reader(apply), host, add_planned_row, &(struct row_adder){host, apply->arena});
    for (size_t i = 0; i < host->artifact_count; i++) {
        keep_row(&host->artifacts[i], &host->memory, host->ahead_ms);
        settings_note_recovery(apply, host, &host->artifacts[i]);
        if (is_new)
            pause_plan_left(apply, host, &host->artifacts[i]);
    }
    return true;
}
