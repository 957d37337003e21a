/* What a host is told when it asks, and the shapes of the answers about hosts. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log_question.h"
#include "base/schema/json_text.h"
#include "base/schema/schema_map.h"
#include "base/schema/shape.h"
#include "base/semver.h"
#include "fsm/answers.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/agents.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/machine.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/one_off.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/fleet/unheard.h"
#include "fsm/rollout/health/monitor_reading.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/confined_store.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/view/pending.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/offers.h"

#define COUNTS_MS        1000u /* between two requests of a host whose counts are awaited */
#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)

/* --- what a host should change --- */

static bool row_differs(const struct host_artifact *row, const struct host_told *now)
{
    return !host_told_same(&row->told, now) || !host_facts_same(&row->told.facts, &now->facts) ||
           row->told.lease != now->lease || row->told.comparison.verdict != now->comparison.verdict ||
           !text_same(row->told.waiting_id, now->waiting_id) || !text_same(row->told.waits, now->waits) ||
           !text_same(row->told.drain_failure, now->drain_failure) ||
           !text_same(row->told.revision, now->revision) || row->told.is_behind != now->is_behind ||
           row->told.lacks_room != now->lacks_room || !text_same(row->told.late_folder, now->late_folder) ||
           !text_same(row->told.spare, now->spare) || row->told.spare_until_ms != now->spare_until_ms ||
           !text_same(row->told.stopped_first, now->stopped_first) || row->told.is_beside != now->is_beside ||
           !text_same(row->told.revision_fault, now->revision_fault) || host_restart_has_ended(row, now);
}

static bool differs_from(const struct host *host, const struct host_report *report, uint32_t level)
{
    const struct host_told nothing = {0};
    size_t told = 0;
    if (host->silent_ms != 0 || host->is_overdue || !text_same(host->agent_version, report->agent_version) ||
        !host_labels_same(host, report) || !host_relay_same(&host->relay, &report->relay) ||
        host_relay_has_ended(host, &report->relay) || host->lacks_second != report->lacks_second ||
        host->flags_unwritten != report->flags_unwritten ||
        (level >= LEVEL_8 && (host->is_unconfined != report->is_unconfined ||
                              host->lacks_flag_port != report->lacks_flag_port)) ||
        host->proof != report->proof || !adoption_is_recorded(host, report))
        return true;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_told *now = host_told_of(report, host->artifacts[i].told.name);
        told += now != NULL;
        struct host_told told_now = now == NULL ? nothing : *now;
        host_told_limit(&told_now, level);
        if (row_differs(&host->artifacts[i], &told_now))
            return true;
    }
    for (size_t i = 0; i < report->artifact_count; i++) {
        const struct host_told *now = &report->artifacts[i];
        told +=
            host_name_is_staged(now->name) && host_artifact(host, now->name) == NULL; /* its plan has ended */
        if (!host->answers && report->seen != 0 && now->sample.bytes > 0 && host_composes_flags(host))
            return true; /* the record doesn't know its workers yet */
    }
    return told != report->artifact_count && host->artifact_count < HOST_ROWS_MAX;
}

/* Until the first renewal, no decision needs it, so it costs no entry of its own. */
static bool trusts_other_authority(const struct store_meta *meta, const struct host *host,
                                   const struct host_report *report)
{
    static const uint8_t first[DIGEST_BYTES];
    return meta->level >= LEVEL_8 && report->authority != NULL &&
           !text_same(host->authority, report->authority) &&
           (host->authority != NULL || memcmp(meta->authority, first, DIGEST_BYTES) != 0);
}

static json_t *offer_json(struct reader reader, const struct host *host, const struct host_artifact *row,
                          enum host_action action, struct arena *arena)
{
    const struct plan_artifact *file = plan_artifact_of(reader, host, row->told.name, row->version, arena);
    char digest[2 * DIGEST_BYTES + 1] = "";
    if (file != NULL && file->sha256.bytes == DIGEST_BYTES)
        hex_encode(file->sha256.data, DIGEST_BYTES, digest);
    json_t *json = json_pack("{s:s, s:s, s:s, s:s?, s:s?, s:s?, s:s}", "offer_id", row->offer_id, "name",
                             row->told.name, "version", row->version, "url", file == NULL ? NULL : file->url,
                             "sha256", digest[0] == '\0' ? NULL : digest, "signature",
                             file == NULL ? NULL : file->signature, "action", host_action_names[action]);
    if (json != NULL && host->answers)
        json_object_set_new(
            json, "from", json_string(host_version_on(row) != NULL ? host_version_on(row) : HOST_NO_VERSION));
    if (json != NULL && file != NULL && confined_applies(reader, file, host, row, arena))
        json_object_set_new(json, "confine", json_true());
    return view_shown(reader.view, json, "offer", row->offer_id);
}

/* Nobody is told a version after the entry that took it back, or that paused its plan. */
static bool is_still_wanted(struct reader reader, const struct host *host, const struct host_artifact *row,
                            const struct host_told *now, struct arena *arena, struct plan_wish *wish)
{
    plan_wanted_by_facts(reader, host, row->told.name, now != NULL ? &now->facts : NULL, arena, wish);
    return text_same(wish->version, row->version);
}

/* An order without a slot in the budget is repeated only to a host that waits with it, which asks again before it begins. */
static bool waits_with(const struct host_told *now, const char *id)
{
    return now != NULL && text_given(now->waiting_id) && text_same(now->waiting_id, id);
}

/* A host that is ahead of the cluster can't have its requests answered. */
static void require_lease(const struct host *host, const struct host_artifact *row, json_t *order)
{
    if (host->followed != NULL)
        return;
    json_object_set_new(order, "needs_lease", json_true());
    if (row->lease == LEASE_HELD)
        json_object_set_new(order, "lease", json_integer((json_int_t)row->told.lease));
}

enum offer_kind {
    OFFER_NONE,
    OFFER_UPDATE,
    OFFER_AT_ONCE, /* an update from a version that was taken back, which waits for no window */
    OFFER_ROLLBACK /* sent as a revert, also where converted data has an activation */
};

static enum offer_kind add_offer(struct reader reader, const struct host *host,
                                 const struct host_artifact *row, const struct host_told *now,
                                 struct arena *arena, struct host_orders *out)
{
    const struct host_told nothing = {0};
    struct plan_wish wish = {0};
    /* A row in converted data may have no `on`. */
    const char *on = row->on == NULL ? row->told.version : row->on;
    if (text_given(on) && text_same(on, row->version))
        return OFFER_NONE; /* it is unhealthy; or it is gone, and the plans decide again once that is on record */
    if (row->version == NULL || host_end_of(row, now == NULL ? &nothing : now) != HOST_UNDECIDED ||
        !is_still_wanted(reader, host, row, now, arena, &wish))
        return OFFER_NONE;
    if (row->action == HOST_REVERT && host_end_of(row, &row->told) == HOST_GAVE_UP)
        return OFFER_NONE; /* it has forgotten its refusal, and has no slot until that is on record */
    /* On the way to an older version, only a final rollback keeps the agent from returning. */
    const bool is_rollback =
        row->action == HOST_REVERT || wish.is_rollback || (wish.is_final && wish.is_older);
    if (row->holds_offer && (is_rollback || wish.leaves_bad || !waits_with(now, row->offer_id)))
        return OFFER_NONE;
    json_t *offer = offer_json(reader, host, row, is_rollback ? HOST_REVERT : HOST_ACTIVATE, arena);
    if (wish.leaves_bad && !is_rollback)
        json_object_set_new(offer, "at_once", json_true());
    if (wish.is_older)
        json_object_set_new(offer, "is_older", json_true());
    if (is_rollback && wish.is_immediate)
        json_object_set_new(offer, "immediate", json_true());
    for (size_t i = 0; is_rollback && i < row->evidence.ran_count; i++)
        if (text_same(row->evidence.ran[i], row->version))
            json_object_set_new(offer, "has_run", json_true());
    if (wish.needs_lease && host_row_has_offer(row))
        require_lease(host, row, offer);
    if (wish.shadow != SHADOW_NONE && !is_rollback)
        json_object_set_new(offer, "shadow", json_string(shadow_names[wish.shadow]));
    if (wish.despite_drain)
        json_object_set_new(offer, "despite_drain", json_true());
    if (wish.despite_window)
        json_object_set_new(offer, "despite_window", json_true());
    if (wish.is_final && is_rollback)
        json_object_set_new(offer, "final", json_true());
    if (wish.no_rollback || (wish.is_final && !is_rollback)) /* so the agent doesn't return from a fix */
        json_object_set_new(offer, "no_rollback", json_true());
    if (text_same(row->version, HOST_NO_VERSION))
        json_object_set_new(offer, "remove", json_true());
    json_array_append_new(out->offers, offer);
    return is_rollback ? OFFER_ROLLBACK : wish.leaves_bad ? OFFER_AT_ONCE : OFFER_UPDATE;
}

/* The record has no rollback for a host that has yet to report the version. Only agents that report facts know `abort`. */
static bool add_abort(struct reader reader, const struct host *host, const struct host_artifact *row,
                      const struct host_told *now, struct arena *arena, struct host_orders *out)
{
    struct plan_wish wish = {0};
    if (now == NULL || now->facts.activity != ACTIVITY_SWITCHING || now->facts.next == NULL ||
        text_same(now->facts.next, row->version))
        return false;
    plan_wanted_by_facts(reader, host, row->told.name, &now->facts, arena, &wish);
    if (!wish.must_abort)
        return false;
    const struct host_artifact notice = {.told = row->told,
                                         .version = now->facts.next,
                                         .offer_id = arena_printf(arena, "abort.%" PRIu64, row->offered_ms)};
    json_t *offer = offer_json(reader, host, &notice, HOST_REVERT, arena);
    json_object_set_new(offer, "abort", json_true());
    json_array_append_new(out->offers, offer);
    return true;
}

/* A host on which nothing serves needs no turn, so its retries aren't on record. @return the offer's id; NULL: there is none */
static const char *add_retry(struct reader reader, const struct host *host, const struct host_artifact *row,
                             const struct host_told *now, struct arena *arena, struct host_orders *out)
{
    struct plan_wish wish = {0};
    if (now == NULL || !now->facts.wants_retry)
        return NULL;
    plan_wanted_by_facts(reader, host, row->told.name, &now->facts, arena, &wish);
    if (wish.retry == NULL)
        return NULL;
    struct host_artifact again = *row;
    again.version = wish.retry;
    again.offer_id = !wish.retry_is_rescue && text_same(row->version, wish.retry) ? row->offer_id : "retry";
    json_t *offer = offer_json(reader, host, &again, HOST_ACTIVATE, arena);
    json_object_set_new(offer, "retry", json_true());
    if (wish.retry_is_rescue) {
        require_lease(host, row, offer);
        json_object_update_new(offer, json_pack("{s:b, s:b, s:b}", "is_older", wish.retry_is_older, "has_run",
                                                wish.retry_is_older, "despite_window", true));
    }
    if (wish.retry_is_one_way)
        json_object_set_new(offer, "no_rollback", json_true());
    json_array_append_new(out->offers, offer);
    return again.offer_id;
}

static bool add_restart(struct reader reader, const struct host *host, const struct host_artifact *row,
                        const struct host_told *now, struct arena *arena, struct host_orders *out)
{
    /* Its turn was that of a host with nothing to lose. The budget decides again once this report is stored. */
    const bool has_recovered = restart_is_pending(row) && now != NULL && text_given(now->version);
    if (((row->holds_restart || has_recovered) && !waits_with(now, row->restart_id)) ||
        (row->start.id != NULL && host->followed != NULL))
        return false;
    json_t *order =
        now == NULL || host_restart_has_ended(row, now) ? NULL : restart_order_json(reader, row, arena);
    if (order == NULL)
        return false;
    require_lease(host, row, order);
    if (out->restarts == NULL)
        out->restarts = json_array();
    json_array_append_new(out->restarts, order);
    return true;
}

/* One for each artifact: an offer comes before a restart. A host that waits asks again before it begins. */
static void add_order(struct reader reader, const struct host *host, const struct host_artifact *row,
                      const struct host_told *now, struct arena *arena, struct host_orders *out)
{
    if (add_abort(reader, host, row, now, arena, out))
        return;
    const enum offer_kind offer = add_offer(reader, host, row, now, arena, out);
    const bool at_once = offer == OFFER_AT_ONCE || offer == OFFER_ROLLBACK;
    /* A restart that has a slot would keep it for as long as the host retries, and would grant the retries' leases. */
    const bool restarts_first =
        offer == OFFER_NONE && !row->holds_restart && add_restart(reader, host, row, now, arena, out);
    const char *id = offer != OFFER_NONE ? row->offer_id
                     : restarts_first    ? row->restart_id
                                         : add_retry(reader, host, row, now, arena, out);
    if (id == NULL && add_restart(reader, host, row, now, arena, out))
        id = row->restart_id;
    const char *waiting_id = now == NULL ? NULL : now->waiting_id;
    if (id != NULL && !at_once && text_same(id, waiting_id)) {
        out->waiting++;
        return;
    }
    out->withdrawn = out->withdrawn || text_given(waiting_id);
    out->news = out->news || (id != NULL && offer != OFFER_ROLLBACK);
}

static bool has_nothing_installed(const struct host_told *now)
{
    return now == NULL || (host_has_facts(now) && now->facts.installed == NULL && now->facts.next == NULL);
}

/* A first installation or a turn is held back unless its settings can go with it. */
static void add_order_with_settings(struct reader reader, const struct host *host,
                                    const struct host_report *report, const struct host_artifact *row,
                                    struct arena *arena, struct host_orders *out)
{
    const struct host_told *now = host_told_of(report, row->told.name);
    const struct host_orders before = *out;
    const size_t offers = json_array_size(out->offers), restarts = json_array_size(out->restarts);
    const bool has_labels = host_labels_same(host, report); /* else plans must see its new labels first */
    if (standing_of(host, row) != STANDING_DRAINED && (row->action == HOST_REVERT || has_labels))
        add_order(reader, host, row, now, arena, out);
    const bool has_offer = json_array_size(out->offers) > offers,
               has_restart = json_array_size(out->restarts) > restarts;
    const char *ordered = restart_find_ordered(reader, row, arena);
    if (ordered != NULL && !has_restart)
        return;
    const bool is_moving = !has_labels && environment_withholds(reader, host->labels, host->label_count,
                                                                report->labels, report->label_count);
    const struct host asker = {.host_id = host->host_id,
                               .agent_version = report->agent_version,
                               .labels = report->labels,
                               .label_count = report->label_count,
                               .proof = report->proof,
                               .moved_ms = is_moving ? reader_meta(reader)->time_ms : host->moved_ms,
                               .maintenance = host->maintenance,
                               .artifacts = host->artifacts,
                               .artifact_count = host->artifact_count};
    if (settings_deliver(reader.view, &asker, row->told.name, now, ordered, has_offer, arena, out) ||
        (ordered == NULL && !(has_offer && has_nothing_installed(now))))
        return;
    (void)json_array_remove(out->offers, offers);
    (void)json_array_remove(out->restarts, restarts);
    out->news = before.news;
    out->waiting = before.waiting;
}

/* @param list  the member of the answer that names the artifact if the host is the plan's canary; NULL: none does */
static void add_plan_watching(struct reader reader, const struct host *host, const struct host_artifact *row,
                              const char *plan_id, bool has_sample, const char *list, struct arena *arena,
                              struct host_orders *out)
{
    const struct plan_watching watching = plan_find_watching(reader, plan_id, host->host_id, arena);
    if (has_sample)
        out->sample_ms = plan_earlier(out->sample_ms, watching.sample_ms);
    if (!watching.is_canary || list == NULL || host_name_is_staged(row->told.name))
        return;
    if (out->canary_of == NULL)
        out->canary_of = json_object();
    if (json_object_get(out->canary_of, list) == NULL)
        json_object_set_new(out->canary_of, list, json_array());
    json_t *names = json_object_get(out->canary_of, list);
    if (json_array_size(names) < AGENT_ARTIFACTS_MAX)
        json_array_append_new(names, json_string(row->told.name));
}

/* Settings have their own list, since `canary_of` makes a host revert its version. */
static void add_watching(struct reader reader, const struct host *host, const struct host_artifact *row,
                         const struct host_told *now, struct arena *arena, struct host_orders *out)
{
    const bool has_sample = now != NULL && (now->sample.bytes > 0 || now->files);
    if (row->start.plan_id != NULL)
        add_plan_watching(reader, host, row, row->start.plan_id, has_sample,
                          row->start.revision != NULL ? "settings_canary_of" : NULL, arena, out);
    if (row->plan_id != NULL && (has_sample || row->evidence.asked_ms != 0))
        add_plan_watching(reader, host, row, row->plan_id, has_sample, "canary_of", arena, out);
}

static void await_counts(const struct host *host, const struct host_artifact *row,
                         const struct host_told *now, uint64_t now_ms, struct arena *arena,
                         struct host_orders *out)
{
    struct monitor_reading reading = {.host = host->host_id, .artifact = row->told.name};
    if (now == NULL || !evidence_awaits_counts(row, now_ms))
        return;
    out->sample_ms = plan_earlier(out->sample_ms, COUNTS_MS);
    out->differs |= schema_from_map(&monitor_heard_schema, now->sample, arena, &reading) &&
                    monitor_reading_process(&reading) == row->evidence.process &&
                    evidence_counts_are_news(row, monitor_reading_totals(&reading), now_ms);
}

/* An agent returns from a version that crashes in its trial. The first exit is reported at once, so only then need it be told. */
static void add_no_way_back(struct reader reader, const struct host *host, const struct host_artifact *row,
                            const struct host_told *now, struct host_orders *out)
{
    if (now == NULL || now->facts.installed == NULL || host_told_is_plain(now) ||
        row->evidence.ran_count == 0 || json_array_size(out->no_way_back) == AGENT_ARTIFACTS_MAX)
        return;
    const size_t previous = text_same(row->evidence.ran[0], now->facts.installed);
    if (previous == row->evidence.ran_count ||
        !plan_is_final(reader, host, row->told.name, row->evidence.ran[previous]))
        return;
    if (out->no_way_back == NULL)
        out->no_way_back = json_array();
    json_array_append_new(out->no_way_back, json_string(row->told.name));
}

static void append_order(json_t **list, const struct schema *schema, const void *order)
{
    if (*list == NULL)
        *list = json_array();
    json_array_append_new(*list, schema_to_json(schema, order));
}

static void add_run_and_stop(struct reader reader, const struct host *host, const struct host_artifact *row,
                             const struct host_report *report, struct host_orders *out)
{
    const struct one_off_order run = one_off_find_order(reader, host, row, report, out);
    const struct stop_order stop = {row->told.name,
                                    maintenance_find_order(reader_meta(reader), host, row, report, out)};
    if (run.id != NULL)
        append_order(&out->runs, &one_off_order_schema, &run);
    if (stop.order != ORDER_NOTHING)
        append_order(&out->stops, &stop_order_schema, &stop);
}

bool host_orders_are_empty(const struct host_orders *self)
{
    return !self->differs && !self->news && !self->withdrawn && !self->is_twin && !self->is_asked &&
           self->maintenance == ORDER_NOTHING && self->restarts == NULL && self->canary_of == NULL &&
           self->no_way_back == NULL && self->settings == NULL &&
           json_array_size(self->offers) + json_array_size(self->relay_orders) == 0;
}

void host_orders_done(const struct host_orders *self)
{
    json_decref(self->offers);
    json_decref(self->relay_orders);
    json_decref(self->restarts);
    json_decref(self->runs);
    json_decref(self->stops);
    json_decref(self->canary_of);
    json_decref(self->no_way_back);
    json_decref(self->settings);
}

enum error_code view_host_orders(struct view *self, const struct host_report *report, struct host_orders *out,
                                 struct error *error)
{
    const struct reader reader = view_reader(self);
    struct host_orders orders = {0};
    struct host host;
    if (reader_meta(reader)->level < LEVEL_FLOOR)
        return error_set(error, ERROR_CONFLICT, "this node has no cluster yet");
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    SCOPED_ARENA(one, VIEW_ARENA_BYTES); /* of an artifact: its plans are big */
    orders.offers = json_array();
    const bool known = host_read(reader, report->host_id, &arena, &host);
    orders.relay_orders = known ? host_relay_orders_json(self, &host, &report->relay) : NULL;
    orders.is_twin = known && machine_is_replaced(&host, report);
    orders.differs = !known || (!orders.is_twin && differs_from(&host, report, reader_meta(reader)->level)) ||
                     machine_needs_report(&host, report, reader_meta(reader)->time_ms);
    orders.differs =
        orders.differs || (!orders.is_twin && (unheard_is_marked(reader, report->host_id) ||
                                               trusts_other_authority(reader_meta(reader), &host, report)));
    for (size_t i = 0; known && !orders.is_twin && i < host.artifact_count; i++) {
        const struct host_artifact *row = &host.artifacts[i];
        const struct host_told *now = host_told_of(report, row->told.name);
        if (!host_name_is_staged(row->told.name))
            add_order_with_settings(reader, &host, report, row, &one, &orders);
        orders.differs |= row->evidence.asked != 0 && report->seen >= row->evidence.asked;
        orders.is_asked |= report->seen < row->evidence.asked && (host.answers || report->seen != 0);
        add_watching(reader, &host, row, now, &one, &orders);
        await_counts(&host, row, now, reader_meta(reader)->time_ms, &one, &orders);
        add_no_way_back(reader, &host, row, now, &orders);
        add_run_and_stop(reader, &host, row, report, &orders);
        arena_clear(&one);
    }
    if (known && !orders.is_twin)
        orders.maintenance = maintenance_find_order(reader_meta(reader), &host, NULL, report, &orders);
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = orders;
    else
        host_orders_done(&orders);
    return code;
}

struct ids {
    void (*visit)(void *context, const char *host_id);
    void *context;
    uint32_t count, count_max;
};

static bool visit_id(void *context, struct span key, struct span value)
{
    struct ids *ids = context;
    char host_id[NAME_BYTES_MAX + 1];
    (void)value;
    snprintf(host_id, sizeof host_id, "%.*s", (int)(key.bytes - 1), (const char *)key.data + 1);
    ids->visit(ids->context, host_id);
    return ++ids->count < ids->count_max;
}

uint32_t view_host_ids(struct view *self, const char *after, uint32_t count_max,
                       void (*visit)(void *context, const char *host_id), void *context)
{
    const struct store_key all = host_key(""), limit = store_key_after(&all);
    struct store_key first = host_key(after);
    struct ids ids = {.visit = visit, .context = context, .count_max = count_max};
    store_key_append_u8(&first, 0);
    view_scan_range(self, after[0] == '\0' ? &all : &first, &limit, false, visit_id, &ids);
    return ids.count;
}

/* --- for people --- */

static json_t *agent_limits_json(const char *version)
{
    if (agents_pack_version(version) == 0)
        return json_string(
            "Such agents may lack features; `autonomy fleet describe HOST` shows what a host reports.");
    if (!semver_meets(version, "<" AGENT_FLOOR))
        return json_null();
    return json_string(
        "Such agents get kill switches, but a release may not be safe on them. Upgrade them first.");
}

json_t *agents_json(const uint64_t tally[TALLY_COUNT])
{
    struct agent_count counts[AGENT_COUNTS_MAX];
    const uint32_t count = agents_list_counts(tally, counts);
    json_t *rows = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(rows, json_pack("{s:s, s:I, s:o}", "version", counts[i].version, "hosts",
                                              (json_int_t)counts[i].hosts, "limits",
                                              agent_limits_json(counts[i].version)));
    return rows;
}

/* --- what these answers are made of --- */

static const struct field status_fields[] = {
    SHAPE_TEXT("version", .help = "the installed version, healthy or not, or `unknown`; null: none", OR_NULL),
    SHAPE_WORD("health", artifact_health_names, .help = "unknown while the host is silent"),
    SHAPE_WORD("activity", artifact_activity_names),
    SHAPE_WORD("failure", artifact_failure_names, .help = "where the last finished attempt failed"),
    SHAPE_WORD("origin", artifact_origin_names, .help = "of the installed version"),
};
static const struct schema status_shape = SHAPE("host artifact status", status_fields);
static const struct field maintenance_fields[] = {
    SHAPE_WORD("state", maintenance_state_names,
               .help = "out: its workers have stopped; returning: they have yet to serve"),
    SHAPE_TEXT("by", .help = "who has drained it, and why", OR_NULL),
    SHAPE_TIME("since", OR_NULL),
};
static const struct schema maintenance_shape = SHAPE("host maintenance", maintenance_fields);
static const struct field run_fields[] = {
    SHAPE_TEXT("run_id"),
    SHAPE_WORD("state", one_off_state_names, .help = "unknown: it may have run, in whole or in part"),
    SHAPE_TEXT("detail", .help = "how it has ended", OR_LEFT_OUT),
    SHAPE_COUNT("exit_code", .help = "unless it was stopped or killed", OR_LEFT_OUT),
    SHAPE_TEXT("command", .help = "null: a restore has lost its order", OR_NULL),
    SHAPE_TEXTS("arguments"),
    SHAPE_TEXT("version", OR_NULL),
    SHAPE_TEXT("by", .help = "who has ordered it, and why", OR_NULL),
    SHAPE_TIME("ordered_at", OR_NULL),
};
static const struct schema one_off_shape = SHAPE("host run", run_fields);
static const char *const states[] = {"own",     "current", "failed",      "changing", "unwell",
                                     "by_hand", "pending", "maintenance", "stopped"};
static const struct field artifact_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("version", .help = "what runs", OR_NULL),
    SHAPE_TEXT("wanted_version", OR_NULL),
    SHAPE_WORD("state", states,
               .help = "own: no plan has offered anything; failed: the host gave the offer up; by_hand: "
                       "somebody has changed it on the host since; pending: a plan has changed, and the "
                       "host's turn hasn't come yet"),
    SHAPE_TEXT("plan_id", .help = "whose offer is the newest", OR_NULL),
    SHAPE_TEXT("detail", .help = "why it failed, and whether its worker keeps ending", OR_NULL),
    SHAPE_TIME("since", OR_NULL),
    SHAPE_STRUCT("status", status_shape, .help = "inferred where the agent's report has no facts"),
    SHAPE_TEXT(
        "verdict",
        .help =
            "whether it serves: healthy, changing, silent, errors, crashing, down, maintenance or stopped",
        OR_LEFT_OUT),
    SHAPE_YES_NO("is_unrated", .help = "its new worker has no error rate yet", OR_LEFT_OUT),
    SHAPE_TEXT("output", .help = "the worker's part of `detail`, for those who may release the artifact",
               OR_LEFT_OUT),
    SHAPE_TEXT("pinned_by", .help = "who has pinned it, and why", OR_LEFT_OUT),
    SHAPE_TEXT("waits", .help = "why the host doesn't begin with an offer or a restart yet", OR_LEFT_OUT),
    SHAPE_TEXT("spare", .help = "the version of a second worker, which has no users", OR_LEFT_OUT),
    SHAPE_TIME("spare_until", .help = "the earliest that it is stopped, by the host's clock", OR_LEFT_OUT),
    SHAPE_TEXT("stopped_first",
               .help = "why the last change stopped the worker before it started the next, despite `ports`",
               OR_LEFT_OUT),
    SHAPE_STRUCT("stop", maintenance_shape, .help = "of this artifact alone", OR_LEFT_OUT),
    SHAPE_STRUCT("run", one_off_shape, .help = "its newest one-off command", OR_LEFT_OUT),
    SHAPE_TEXT("drain_failure", .help = "when and why its last drain or undrain failed", OR_LEFT_OUT),
    SHAPE_TEXT("drain_output", .help = "the last lines of that hook, for those who may release the artifact",
               OR_LEFT_OUT),
    SHAPE_TIME("files_changed_at", .help = "by the host's clock, if its files aren't those of the version",
               OR_LEFT_OUT),
    SHAPE_TEXT("why", .help = "it has this version, when one host is asked for", OR_LEFT_OUT),
};
static const struct schema artifact_shape = SHAPE("host artifact shown", artifact_fields);
static const struct field letter_fields[] = {
    SHAPE_TEXT("segment_id"), SHAPE_TEXT("peer_id"),      SHAPE_TEXT("stream", OR_NULL),
    SHAPE_COUNT("attempts"),  SHAPE_TEXT("why", OR_NULL),
};
static const struct schema letter_shape = SHAPE("host dead letter shown", letter_fields);
static const struct field relay_fields[] = {
    SHAPE_COUNT("deadletters"),
    SHAPE_YES_NO("suspended"),
    SHAPE_YES_NO("behind", .help = "files wait for a peer, and it has taken nothing for ten minutes"),
    SHAPE_LIST("letters", letter_shape),
    SHAPE_LIST("peers", host_peer_schema,
               .help = "for which files have waited for a minute, or which don't let the host in",
               OR_LEFT_OUT),
    SHAPE_YES_NO("inbox_low", .help = "little room is left for files of other hosts", OR_LEFT_OUT),
    SHAPE_TIME("figures_at", .help = "when the host took these two", OR_LEFT_OUT),
    SHAPE_COUNT("open_orders", .help = "of `rollback execute`, that the host hasn't done yet"),
};
static const struct schema relay_shape = SHAPE("host relay shown", relay_fields);

const char *const return_state_names[RETURN_STATE_COUNT] = {"serving", "waiting", "sick", "failed"};
static const struct field return_fields[] = {
    SHAPE_WORD("state", return_state_names,
               .help = "of what served before its last drain; sick: it may yet recover"),
    SHAPE_TEXT("message"),
    SHAPE_TEXT("artifact", .help = "that the message is about", OR_LEFT_OUT),
    SHAPE_YES_NO("has_answered", .help = "within `asked_ms`"),
    SHAPE_TEXTS("notes", .help = "about the artifacts that don't count"),
};
static const struct schema return_shape = SHAPE("host return", return_fields);
static const struct field host_fields[] = {
    SHAPE_TEXT("host_id"),
    SHAPE_TEXT("agent_version", OR_NULL),
    SHAPE_TIME("enrolled_at", OR_NULL),
    SHAPE_TIME("silent_since", .help = "nobody has heard it since about a minute before; null: it asks",
               OR_NULL),
    SHAPE_ANY("labels"),
    SHAPE_LIST("artifacts", artifact_shape),
    SHAPE_STRUCT("relay", relay_shape, .help = "files that it brings elsewhere; null: nothing to tell",
                 OR_NULL),
    SHAPE_STRUCT("maintenance", maintenance_shape, OR_LEFT_OUT),
    SHAPE_STRUCT("return", return_shape, .help = "only with `asked_ms`", OR_LEFT_OUT),
    SHAPE_TEXT("follows_cluster",
               .help =
                   "another cluster or a lost history; the host keeps what it has until POST /v1/fleet/adopt",
               OR_LEFT_OUT),
};
const struct schema host_shape = SHAPE("host", host_fields);
static const struct field page_fields[] = SHAPE_PENDING_PAGE(host_shape);
const struct schema host_page_shape = SHAPE("host page", page_fields);
static const struct field heard_fields[] = {SHAPE_COUNT("heard")};
const struct schema hosts_heard_shape = SHAPE("hosts that were heard", heard_fields);

#define LEASE_SHAPES                                                                                         \
    SHAPE_YES_NO("needs_lease", .help = "before it stops a serving worker, the agent must ask for a lease",  \
                 OR_LEFT_OUT),                                                                               \
        SHAPE_COUNT("lease", .help = "the request that was granted", OR_LEFT_OUT)

static const struct field offer_fields[] = {
    SHAPE_TEXT("offer_id"),
    SHAPE_TEXT("name"),
    SHAPE_TEXT("version"),
    SHAPE_TEXT("url", OR_NULL),
    SHAPE_TEXT("sha256", OR_NULL),
    SHAPE_TEXT("signature", OR_NULL),
    SHAPE_WORD("action", host_action_names),
    SHAPE_YES_NO("is_older", .help = "its plan is older than that of the version which the host runs",
                 OR_LEFT_OUT),
    SHAPE_YES_NO("no_rollback", .help = "after the switch, the host must not go back by itself", OR_LEFT_OUT),
    SHAPE_YES_NO("confine", .help = "a release has tried this version under the default confinement",
                 OR_LEFT_OUT),
    SHAPE_YES_NO("remove", .help = "uninstall the artifact, and keep its data", OR_LEFT_OUT),
    SHAPE_TEXT("from",
               .help = "the host's version on record; an agent past a later no_rollback ignores the offer",
               OR_LEFT_OUT),
    SHAPE_YES_NO("immediate", .help = "a rollback that skips `drain`, and stays on a destination that fails",
                 OR_LEFT_OUT),
    SHAPE_YES_NO("has_run", .help = "the destination has been healthy on the host, so it gets no check",
                 OR_LEFT_OUT),
    SHAPE_YES_NO("retry", .help = "the answer to `wants_retry`; its id may repeat", OR_LEFT_OUT),
    SHAPE_YES_NO("abort",
                 .help = "only says that this version, which the host is switching to, was rolled back",
                 OR_LEFT_OUT),
    SHAPE_YES_NO("at_once",
                 .help = "what the host runs was taken back: neither its window nor a hold applies",
                 OR_LEFT_OUT),
    LEASE_SHAPES,
    SHAPE_WORD("shadow", shadow_names,
               .help = "if the new worker starts beside the old one, it gets users once its answers are the "
                       "same (gate), or never (only)",
               OR_LEFT_OUT),
    SHAPE_YES_NO("despite_drain", .help = "a `drain` that fails doesn't hold the switch up", OR_LEFT_OUT),
    SHAPE_YES_NO("despite_window",
                 .help = "a host that is down or fails requests doesn't wait for its window", OR_LEFT_OUT),
};
static const struct schema offer_shape = SHAPE("host offer", offer_fields);
static const char *const strategies[] = {"retry", "force", "purge"};
static const struct field relay_order_fields[] = {
    SHAPE_TEXT("order_id"),
    SHAPE_TEXT("segment_id", .help = "or its first digits; all: many dead letters"),
    SHAPE_TEXT("peer_id"),
    SHAPE_WORD("strategy", strategies),
    SHAPE_TIME("until", .help = "of many: when it was ordered; later ones aren't purged", OR_LEFT_OUT),
    SHAPE_TEXT("stream", .help = "of many: only these", OR_LEFT_OUT),
    SHAPE_YES_NO("every_peer", .help = "of many: peer_id doesn't count", OR_LEFT_OUT),
};
static const struct schema relay_order_shape = SHAPE("host relay order shown", relay_order_fields);
static const struct field restart_order_fields[] = {
    SHAPE_TEXT("restart_id"),
    SHAPE_TEXT("name"),
    SHAPE_COUNT("healthy_seconds",
                .help = "how long the new worker has to run well; from level 8 on, only for agents of 0.7.0"),
    SHAPE_YES_NO("awaits_rate",
                 .help = "if the old worker had requests, also wait for the new one's error rate",
                 OR_LEFT_OUT),
    SHAPE_TEXT("revision", .help = "of the settings that the new worker gets, or none", OR_LEFT_OUT),
    SHAPE_YES_NO("at_once",
                 .help = "an undo: neither the window, a hold nor a `drain` that fails holds it up",
                 OR_LEFT_OUT),
    SHAPE_YES_NO("despite_drain", .help = "a `drain` that fails doesn't hold it up", OR_LEFT_OUT),
    SHAPE_YES_NO("despite_window", .help = "a host that doesn't serve needn't wait for its window",
                 OR_LEFT_OUT),
    LEASE_SHAPES,
};
static const struct schema restart_order_shape = SHAPE("host restart order", restart_order_fields);
static const struct field orders_fields[] = {
    SHAPE_TEXT("cluster_id"),
    SHAPE_COUNT("generation"),
    SHAPE_COUNT("index"),
    SHAPE_TEXT("hold", .help = "why nothing new may be activated now; null: it may", OR_NULL),
    SHAPE_TEXT("history", .help = "names this state; the agent returns it in `seen`", OR_LEFT_OUT),
    SHAPE_TEXT("ahead", .help = "the lost history that the host is ahead by; the agent then sends `memory`",
               OR_LEFT_OUT),
    SHAPE_YES_NO("flags_to_compare", .help = "`flags` must not be applied, only compared", OR_LEFT_OUT),
    SHAPE_LIST("offers", offer_shape),
    SHAPE_LIST("relay_orders", relay_order_shape, .help = "for its relay; each is to be done once"),
    SHAPE_LIST("restarts", restart_order_shape, .help = "of workers; each is to be done once", OR_LEFT_OUT),
    SHAPE_LIST("stops", stop_order_schema, .help = "as `maintenance`, for single artifacts", OR_LEFT_OUT),
    SHAPE_LIST("runs", one_off_order_schema, .help = "of one-off commands", OR_LEFT_OUT),
    SHAPE_LIST("settings", revision_schema, .help = "the revisions that the host lacks", OR_LEFT_OUT),
    SHAPE_STRUCT("log_question", log_question_schema, .help = "the next request answers it in `logs`",
                 OR_LEFT_OUT),
    SHAPE_WORD("maintenance", maintenance_order_names, .help = "absent: the host stays in or out",
               OR_LEFT_OUT),
    SHAPE_ANY("prefetches",
              .help = "[{name, version, url, sha256, signature}]: versions to download ahead of their offer",
              OR_LEFT_OUT),
    SHAPE_TEXTS("canary_of", .help = "artifacts that the host reverts by itself if it loses contact",
                OR_LEFT_OUT),
    SHAPE_TEXTS("settings_canary_of",
                .help = "artifacts whose new settings the host takes back if it loses contact", OR_LEFT_OUT),
    SHAPE_TEXT("labels", .help = "for EDGED_LABELS; left out: as before", OR_LEFT_OUT),
    SHAPE_TEXTS("no_way_back", .help = "artifacts whose previous version must never start again",
                OR_LEFT_OUT),
    SHAPE_COUNT("node_level",
                .help = "the highest that this node understands; from 3 on it takes `waits` and `restart`"),
    SHAPE_COUNT("level", .help = "the cluster's, from 7 on", OR_LEFT_OUT),
    SHAPE_YES_NO("stale", .help = "this node may lack changes: look for a current one", OR_LEFT_OUT),
    SHAPE_ANY("flags_difference",
              .help = "in place of `flags`: the file's parts, each a text or [offset, length] in the base",
              OR_LEFT_OUT),
    SHAPE_TEXT("flags_tag", .help = "with `flags_difference`: SHA-256 of the resulting file", OR_LEFT_OUT),
    SHAPE_YES_NO("remembered", .help = "the next request may repeat this one", OR_LEFT_OUT),
    SHAPE_YES_NO("stay", .help = "but it has a local kill switch: take only killed flags from other nodes",
                 OR_LEFT_OUT),
    SHAPE_COUNT("sync_after_ms", .help = "when to ask again"),
    SHAPE_ANY("staged",
              .help = "all flag changes that the host has now: name, version, offer_id, readers, is_canary, "
                      "and `flags` unless it has them; absent: as before",
              OR_LEFT_OUT),
    SHAPE_TEXT("zone", .help = "of this node, if the cluster has several", OR_LEFT_OUT),
    SHAPE_TEXTS("members", .help = "the URLs of all nodes, when the agent's `members_tag` differs",
                OR_LEFT_OUT),
    SHAPE_TEXT("members_tag", OR_LEFT_OUT),
    SHAPE_ANY("order",
              .help = "with `flags`: `index` and `at_ms` of their state, the `local` activations in them, "
                      "and those of the host's that are `settled`",
              OR_LEFT_OUT),
    SHAPE_TEXT("flags", .help = "a file of the flagd format, when the host's own differs", OR_LEFT_OUT),
    SHAPE_YES_NO("flags_killed_only",
                 .help = "only what is under a kill switch in it counts; the other flags stay as they are",
                 OR_LEFT_OUT),
};
const struct schema host_orders_shape = SHAPE("host orders", orders_fields);
