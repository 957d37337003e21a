/* What is wrong with hosts: one finding for each kind of trouble, however many hosts have it. */
#include <inttypes.h>
#include <string.h>

#include "base/levels.h"
#include "base/semver.h"
#include "base/shell.h"
#include "fsm/attention/conditions.h"
#include "fsm/attention/host_remedies.h"
#include "fsm/attention/kept.h"
#include "fsm/attention/name_table.h"
#include "fsm/attention/serving.h"
#include "fsm/attention/suspects.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_labels.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/lost_view.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/view/view.h"

#define SAMPLE_HOSTS     1000u
#define HOST_ARENA_BYTES (16u * 1024u * 1024u)
/* The agent puts changed files back, and nobody acknowledges that: the row stays until the next morning. */
#define CHANGE_STAYS_MS  (24u * 3600u * 1000u)

struct host_walk {
    struct view *view;
    struct arena arena;
    fleet_host_fn *visit;
    void *context;
    bool shows_staged;
    uint64_t hosts_left;
};

static bool visit_record(void *context, struct span key, struct span value)
{
    struct host_walk *walk = context;
    struct host host;
    (void)key;
    arena_clear(&walk->arena);
    if (!view_unpack(walk->view, &host_schema, value, &walk->arena, &host))
        return false;
    if (!walk->shows_staged)
        host_hide_staged(&host);
    walk->visit(walk->context, &host, &walk->arena);
    return --walk->hosts_left > 0;
}

static void walk_hosts(struct host_walk walk)
{
    const struct store_key all = host_key("");
    arena_init(&walk.arena, HOST_ARENA_BYTES);
    view_scan(walk.view, &all, false, visit_record, &walk);
    arena_done(&walk.arena);
}

void fleet_each(struct view *view, fleet_host_fn *visit, void *context)
{
    walk_hosts(
        (struct host_walk){.view = view, .visit = visit, .context = context, .hosts_left = UINT64_MAX});
}

void fleet_each_with_flags(struct view *view, fleet_host_fn *visit, void *context)
{
    walk_hosts((struct host_walk){
        .view = view, .visit = visit, .context = context, .shows_staged = true, .hosts_left = UINT64_MAX});
}

/* --- troubles --- */

struct trouble {
    struct finding finding; /* its reason is that of the first host */
    const char *names[NAMES_SHOWN];
    struct suspects *suspects; /* NULL: none are looked for */
    struct host_remedies remedies;
    uint64_t last_host; /* the place in the walk of the one that was counted last */
};

struct fleet_survey {
    struct view *view;
    struct reader reader;
    struct attention_time *time;
    finding_fn *found;
    void *context;
    struct arena arena; /* a few names and one reason for each trouble */
    struct trouble silent, changed, fallen_back, foreign, relay, twins, pinned, too_old, leftover,
        lack_settings, behind;
    struct trouble one_node, flags_unwritten, flag_port_taken, ahead, adopted, maintenance, stopped, one_offs,
        shared_settings, late_folder, lack_room;
    struct environments environments;
    struct sick_workers {
        struct trouble crashing, unwell, drained, lacking, failing, flaky, unprobed;
        uint64_t total; /* hosts in that environment */
    } *sick[ENVIRONMENTS_MAX];
    uint32_t environment; /* of the host in hand */
    bool counts_services; /* one of them may serve nowhere, although no host is sick */
    struct name_table artifacts;
    struct service {
        struct serving_counts counts;
        uint32_t environment;
        const char *host_id, *why; /* the first host that is late */
        uint64_t since_ms;
    } *services[NAME_SLOTS];
    uint64_t total, unconfirmed, late;
    uint32_t vain_lookups;     /* in plans, for hosts that rightly have no version */
    uint32_t adopted_lookups;  /* likewise, for adopted hosts */
    uint32_t leftover_lookups; /* and for hosts that were given labels */
    bool has_given_labels, has_settings;
};

/* A host counts once. @return whether it is the first with this trouble */
static bool count_host(struct fleet_survey *self, struct trouble *trouble, const struct host *host,
                       uint64_t since_ms)
{
    if (trouble->last_host == self->total)
        return false;
    trouble->last_host = self->total;
    if (trouble->finding.count < NAMES_SHOWN)
        trouble->names[trouble->finding.count] = arena_printf(&self->arena, "%s", host->host_id);
    trouble->finding.since_ms = plan_earlier(trouble->finding.since_ms, since_ms);
    return ++trouble->finding.count == 1;
}

/* "web 2 on h1: its worker ended with status 1." */
static const char *quote_row(struct fleet_survey *self, const struct host *host,
                             const struct host_artifact *row, const char *detail)
{
    const char *version = host_status(host, row).version, *output;
    const bool is_known = host_version_is_known(version);
    return words_line(arena_printf(&self->arena, "%s%s%s on %s%s%s", row->told.name, is_known ? " " : "",
                                   is_known ? version : "", host->host_id, text_given(detail) ? ": " : "",
                                   text_given(detail) ? words_failure(detail, &self->arena, &output) : ""),
                      &self->arena);
}

static struct trouble *choose_trouble(struct sick_workers *sick, const struct verdict *verdict)
{
    if (verdict->state == SERVING_ERRORS)
        return verdict->is_minor ? &sick->flaky : &sick->failing;
    if (verdict->state == SERVING_UNKNOWN)
        return &sick->unprobed;
    if (verdict->keeps_exiting)
        return &sick->crashing;
    return host_last_status(verdict->row).owes_undrain ? &sick->drained : &sick->unwell;
}

static void count_sick_worker(struct fleet_survey *self, const struct host *host,
                              const struct verdict *verdict, struct arena *arena)
{
    const struct host_artifact *row = verdict->row;
    struct trouble *trouble = choose_trouble(self->sick[self->environment], verdict);
    struct finding *finding = &trouble->finding;
    const char *output;
    if (trouble->suspects != NULL && trouble->last_host != self->total && !verdict_is_undated(verdict))
        suspects_add_host(trouble->suspects, host, row, verdict->began_ms);
    if (trouble->suspects != NULL)
        host_remedies_add(&trouble->remedies, self->view, host, verdict, &self->arena);
    if (!count_host(self, trouble, host, verdict->since_ms))
        return;
    finding->artifact = arena_printf(&self->arena, "%s", row->told.name);
    finding->why =
        quote_row(self, host, row,
                  verdict->keeps_exiting && row->told.restarts != 0 /* no count comes during a download */
                      ? arena_printf(arena, "it has ended %s", words_count(row->told.restarts, "time", arena))
                      : verdict_explain(verdict, arena, &output));
    if (trouble == &self->sick[self->environment]->drained)
        finding->remedies[finding->remedy_count++] =
            arena_printf(&self->arena, "see why the hook fails: autonomy fleet describe %s", host->host_id);
}

static void count_in_service(struct fleet_survey *self, const struct host *host,
                             const struct host_artifact *row, const struct verdict *verdict,
                             struct arena *arena)
{
    const uint32_t slot = name_table_add(
        &self->artifacts, environment_qualify(&self->environments, self->environment, row->told.name, arena),
        &self->arena);
    if (slot == NAME_SLOTS)
        return;
    if (self->services[slot] == NULL)
        self->services[slot] = arena_new(&self->arena, sizeof(struct service));
    struct service *service = self->services[slot];
    service->environment = self->environment;
    serving_count(&service->counts, verdict);
    if (!verdict->is_late || service->host_id != NULL)
        return;
    service->host_id = arena_printf(&self->arena, "%s", host->host_id);
    service->why = quote_row(self, host, row, "it hasn't come up yet, and no other host serves it");
    service->since_ms = verdict->since_ms;
}

static void survey_artifact(struct fleet_survey *self, const struct host *host,
                            const struct host_artifact *row, struct arena *arena)
{
    const struct verdict verdict = serving_judge(self->view, host, row, self->time);
    if (host_row_is_agent(host, row)) {
        if (verdict_is_sick(&verdict) && !verdict.is_by_reader && !verdict.is_starting &&
            count_host(self, &self->fallen_back, host, verdict.since_ms))
            self->fallen_back.finding.why = quote_row(self, host, row, row->told.detail);
        return;
    }
    if ((verdict.state != SERVING_ABSENT || verdict.is_in_maintenance) && self->counts_services)
        count_in_service(self, host, row, &verdict, arena);
    self->late += verdict.is_late && !verdict.is_by_reader;
    const bool has_other_row =
        verdict.is_secondary &&
        (row->told.files || self->sick[self->environment]->lacking.last_host == self->total);
    if (verdict_is_sick(&verdict) && !has_other_row)
        count_sick_worker(self, host, &verdict, arena);
    if (row->told.changed_ms != 0 && time_is_before(self->time, row->told.changed_ms + CHANGE_STAYS_MS) &&
        count_host(self, &self->changed, host, row->told.changed_ms))
        self->changed.finding.why = quote_row(self, host, row, row->told.failed ? NULL : row->told.detail);
}

static void name_stalled_service(struct fleet_survey *self)
{
    for (uint32_t slot = 0; slot < NAME_SLOTS; slot++) {
        const struct service *service = self->services[slot];
        struct trouble *unwell = service != NULL ? &self->sick[service->environment]->unwell : NULL;
        if (unwell == NULL || unwell->finding.count > 0 || !serving_is_stalled(&service->counts))
            continue;
        (void)count_host(self, unwell, &(struct host){.host_id = service->host_id}, service->since_ms);
        unwell->finding.why = service->why;
        unwell->finding.artifact = environment_strip(self->artifacts.names[slot], &self->arena);
    }
}

/* Nothing is known to be installed or on its way, and no person has chosen that. */
static bool has_no_version(const struct host_artifact *row)
{
    if (!row->told.failed && !host_row_is_uninstalled(row))
        return false;
    const struct host_status status = host_last_status(row);
    return !host_version_is_known(status.version) && row->told.restarts == 0 &&
           status.origin != ORIGIN_BY_HAND && !host_row_is_changing(row) && row->pin == NULL &&
           !host_name_is_staged(row->told.name);
}

static void survey_installed(struct fleet_survey *self, const struct host *host, struct arena *arena)
{
    for (size_t i = 0; i < host->artifact_count && self->vain_lookups < SAMPLE_HOSTS; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        struct plan_wish wish;
        if (!has_no_version(row) || !plan_wanted(self->reader, host->host_id, row->told.name, arena, &wish))
            continue;
        if (wish.released_by == NULL) {
            self->vain_lookups++;
            continue;
        }
        struct trouble *lacking = &self->sick[self->environment]->lacking;
        if (count_host(self, lacking, host, store_wall_ms(reader_meta(self->reader), row->since_ms))) {
            lacking->finding.why =
                quote_row(self, host, row, row->told.failed ? row->told.detail : "a rollback uninstalled it");
            lacking->finding.by = arena_printf(&self->arena, "%s", wish.released_by);
        }
        return;
    }
}

static void survey_relay(struct fleet_survey *self, const struct host *host)
{
    const struct host_relay *relay = &host->relay;
    if ((relay->deadletters == 0 && !relay->behind && !relay->inbox_low) ||
        !count_host(self, &self->relay, host, 0))
        return;
    self->relay.finding.why =
        arena_printf(&self->arena, "%s has %s.", host->host_id,
                     relay->deadletters > 0 ? words_count(relay->deadletters, "dead letter", &self->arena)
                     : relay->behind        ? "files that a peer doesn't take"
                                            : "little room left for files of other hosts");
}

static void survey_ahead(struct fleet_survey *self, const struct host *host)
{
    const bool is_foreign =
        !adoption_is_lost_history(host->followed) && !adoption_read(self->reader, host->followed).is_adopted;
    struct trouble *trouble = is_foreign ? &self->foreign : &self->ahead;
    if (count_host(self, trouble, host, 0))
        trouble->finding.by = arena_printf(&self->arena, "%s", host->followed);
}

static const char *say_adopted(const struct host *host, const struct version_difference *difference,
                               struct arena *arena)
{
    if (host_name_is_staged(difference->artifact))
        return arena_printf(arena,
                            "%s lacks the staged change of %s. To end it, run autonomy flags undo KEY. To "
                            "continue it, run autonomy rollout retry %s.",
                            host->host_id, difference->planned, difference->plan_id);
    const char *keep = difference->has_plan && !difference->is_withdrawn
                           ? arena_printf(arena, "run autonomy rollout undo %s --version %s",
                                          difference->artifact, shell_word(difference->planned, arena))
                           : "release it again";
    return arena_printf(arena,
                        "%s has %s %s, and the releases have %s. To keep it, %s. To follow the releases, %s.",
                        host->host_id, difference->artifact, difference->has, difference->planned, keep,
                        kept_say_remedy(difference, arena));
}

static void survey_adopted(struct fleet_survey *self, const struct host *host, struct arena *arena)
{
    for (size_t i = 0; i < host->artifact_count && self->adopted_lookups < SAMPLE_HOSTS; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        struct version_difference difference;
        if (!host_row_is_kept(row))
            continue;
        self->adopted_lookups++;
        if (!plan_find_difference(self->reader, host->host_id, row->told.name, arena, &difference) ||
            difference.is_ordered)
            continue;
        if (count_host(self, &self->adopted, host, 0))
            self->adopted.finding.why = say_adopted(host, &difference, &self->arena);
        return;
    }
}

static void survey_leftovers(struct fleet_survey *self, const struct host *host, struct arena *arena)
{
    if (!self->has_given_labels || self->leftover_lookups >= SAMPLE_HOSTS)
        return;
    const struct store_key key = host_labels_key(host->host_id);
    if (!reader_has(self->reader, &key))
        return;
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        struct finding *finding = &self->leftover.finding;
        const char *labels = NULL;
        self->leftover_lookups++;
        if (!host_version_is_known(host_status(host, row).version) || host_name_is_staged(row->told.name) ||
            !plan_leaves_host(self->reader, host, row->told.name, &labels, arena) ||
            !count_host(self, &self->leftover, host, 0))
            continue;
        finding->why = quote_row(self, host, row, "it gets no further release or rollback");
        if (labels != NULL)
            finding->remedies[finding->remedy_count++] = arena_printf(
                &self->arena, "uninstall it: autonomy release --remove %s --labels %s --reason REASON",
                row->told.name, shell_word(labels, arena));
    }
}

static const char *advise_on_settings(struct reader reader, const struct settings_need *need,
                                      const struct host *host, struct arena *arena)
{
    const struct restart_request reach = settings_find_reach(reader, &need->scope, arena);
    const char *labels = plan_labels_join(reach.labels, reach.label_count, arena);
    if (labels == NULL && host->label_count > 0) /* confirming one of its own changes nothing else */
        labels = plan_labels_join(host->labels, 1, arena);
    if (need->obstacle == SETTINGS_UNFIXED || need->obstacle == SETTINGS_REMOVED)
        return arena_printf(arena, "if it belongs there: autonomy fleet label %s %s --reason REASON",
                            host->host_id, labels != NULL ? shell_word(labels, arena) : "--reset");
    return need->obstacle == SETTINGS_AHEAD && need->scope.id != NULL
               ? arena_printf(
                     arena,
                     "set all of them again: autonomy settings set %s --from-file FILE --despite adopted "
                     "--reason REASON",
                     settings_spell(&need->scope, arena))
               : NULL;
}

static void survey_shared_settings(struct fleet_survey *self, const struct host *host,
                                   const struct host_artifact *row, const struct settings_scope *own,
                                   struct arena *arena)
{
    struct finding *finding = &self->shared_settings.finding;
    struct settings_scope shared;
    if (!settings_find_shared(self->reader, host, row->told.name, row->told.revision, arena, &shared) ||
        !count_host(self, &self->shared_settings, host, 0))
        return;
    const char *secrets = settings_name_exposed(self->reader, &shared, row->told.revision, arena);
    finding->why =
        arena_printf(&self->arena, "%s on %s gets no later ones.%s%s%s", row->told.name, host->host_id,
                     secrets != NULL ? " Once it has its own, rotate these secrets: " : "",
                     secrets != NULL ? secrets : "", secrets != NULL ? "." : "");
    finding->remedies[finding->remedy_count++] = arena_printf(
        &self->arena, "give it its own: autonomy settings set %s --from-file FILE --reason REASON",
        settings_spell(own, arena));
}

static void survey_waiting_settings(struct fleet_survey *self, const struct host *host,
                                    const struct host_artifact *row, struct arena *arena)
{
    const char *waits = text_same(row->told.waiting_id, row->restart_id) ? host_waits(row) : NULL;
    if (waits != NULL && restart_find_ordered(self->reader, row, arena) != NULL &&
        count_host(self, &self->behind, host, 0))
        self->behind.finding.why =
            quote_row(self, host, row, arena_printf(arena, "it waits with the change: %s", waits));
}

static void survey_settings(struct fleet_survey *self, const struct host *host,
                            const struct host_artifact *row, struct arena *arena)
{
    if (row->restart_id != NULL)
        survey_waiting_settings(self, host, row, arena);
    if ((!self->has_settings && row->told.revision == NULL) || row->restart_id != NULL ||
        text_same(host_version_on(row), HOST_NO_VERSION))
        return;
    const struct settings_need need =
        settings_find_need(self->reader, host, row->told.name, row->told.revision, arena);
    if (need.keeps_productions) {
        survey_shared_settings(self, host, row, &need.scope, arena);
        return;
    }
    const bool is_refused = settings_have_failed(row, need.revision);
    const char *fault = need.obstacle != SETTINGS_UNHINDERED ? settings_obstacle_texts[need.obstacle]
                        : row->told.revision_fault != NULL   ? row->told.revision_fault
                        : is_refused ? "they have failed there, so it keeps its earlier ones"
                                     : NULL;
    struct trouble *trouble = fault != NULL ? &self->lack_settings : &self->behind;
    const bool is_behind = need.scope.pending == NULL && !need.scope.is_unsettled &&
                           restart_row_lacks(row, need.scope.completed);
    if ((fault == NULL && !is_behind) || !count_host(self, trouble, host, 0))
        return;
    trouble->finding.why =
        quote_row(self, host, row, fault != NULL ? fault : "it gets the current ones at its next start");
    struct settings_scope lost;
    const char *remedy =
        need.scope.id == NULL && settings_are_lost(self->reader, host, row, arena, &lost)
            ? arena_printf(&self->arena,
                           "set all of them again, with their --labels: autonomy settings set %s --from-file "
                           "FILE --despite adopted --reason REASON",
                           row->told.name)
        : need.obstacle == SETTINGS_AHEAD && row->has_lost_labels
            ? arena_printf(&self->arena,
                           "say where it belongs: autonomy fleet label %s KEY=VALUE --reason REASON",
                           host->host_id)
        : is_refused && need.obstacle == SETTINGS_UNHINDERED
            ? arena_printf(&self->arena,
                           "try again, once the cause is fixed: autonomy settings apply %s --reason REASON",
                           settings_spell(&need.scope, arena))
        : fault != NULL ? advise_on_settings(self->reader, &need, host, &self->arena)
        : need.scope.completed != NULL
            ? arena_printf(&self->arena, "restart those workers: autonomy settings apply %s --reason REASON",
                           settings_spell(&need.scope, arena))
            : arena_printf(&self->arena, "restart it: autonomy fleet restart %s --host %s --reason REASON",
                           row->told.name, host->host_id);
    if (remedy != NULL)
        trouble->finding.remedies[trouble->finding.remedy_count++] = remedy;
}

static void survey_disk(struct fleet_survey *self, const struct host *host, const struct host_artifact *row)
{
    struct finding *late = &self->late_folder.finding;
    if (row->told.lacks_room && count_host(self, &self->lack_room, host, 0))
        self->lack_room.finding.why =
            quote_row(self, host, row, "another version of its size wouldn't fit, even without spare files");
    if (row->told.late_folder == NULL || !count_host(self, &self->late_folder, host, 0))
        return;
    late->why = quote_row(
        self, host, row,
        arena_printf(&self->arena, "%s was mounted or created after its start", row->told.late_folder));
    late->remedies[late->remedy_count++] =
        arena_printf(&self->arena, "restart it: autonomy fleet restart %s --host %s --reason REASON",
                     row->told.name, host->host_id);
}

static void survey_maintenance(struct fleet_survey *self, const struct host *host, struct arena *arena)
{
    const struct host_maintenance *own = &host->maintenance;
    struct trouble *trouble = &self->maintenance;
    struct finding *finding = &trouble->finding;
    for (size_t i = 0; i < host->artifact_count; i++)
        survey_artifact(self, host, &host->artifacts[i], arena);
    if (!count_host(self, trouble, host, store_wall_ms(reader_meta(self->reader), own->since_ms)))
        return;
    finding->why = arena_printf(&self->arena, "%s %s drained%s%s.", host->host_id,
                                own->state == MAINTENANCE_OUT ? "was" : "is being",
                                own->by != NULL ? " by " : "", own->by != NULL ? own->by : "");
    if (host->followed != NULL) /* it must be adopted first */
        return;
    finding->remedies[finding->remedy_count++] = arena_printf(
        &self->arena, "bring it back, once the work is done: autonomy fleet undrain %s --reason REASON",
        host->host_id);
}

static void survey_stops(struct fleet_survey *self, const struct host *host)
{
    struct finding *finding = &self->stopped.finding;
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        const char *by = row->stop.by;
        if (!maintenance_has_begun(&row->stop) ||
            !count_host(self, &self->stopped, host,
                        store_wall_ms(reader_meta(self->reader), row->stop.since_ms)))
            continue;
        finding->why = arena_printf(&self->arena, "%s was stopped on %s%s%s.", row->told.name, host->host_id,
                                    by != NULL ? " by " : "", by != NULL ? by : "");
        finding->remedies[finding->remedy_count++] =
            arena_printf(&self->arena, "start it again: autonomy start %s --host %s --reason REASON",
                         row->told.name, host->host_id);
    }
}

static void survey_one_offs(struct fleet_survey *self, const struct host *host)
{
    struct finding *finding = &self->one_offs.finding;
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        const struct host_run *run = &row->run;
        if (!one_off_is_open(run->outcome.state) ||
            !count_host(self, &self->one_offs, host,
                        store_wall_ms(reader_meta(self->reader), run->ordered_ms)))
            continue;
        finding->why = arena_printf(
            &self->arena, "Releases of %s wait on %s until %s has ended, which %s has ordered.",
            row->told.name, host->host_id, run->order.command != NULL ? run->order.command : "its command",
            run->by != NULL ? run->by : "an operator");
        finding->remedies[finding->remedy_count++] = arena_printf(
            &self->arena, "follow it: autonomy logs %s --run --host %s", row->told.name, host->host_id);
        finding->remedies[finding->remedy_count++] =
            arena_printf(&self->arena, "stop it: autonomy run %s --stop --host %s --reason REASON",
                         row->told.name, host->host_id);
    }
}

/* @return an artifact whose hosts in production are all in maintenance; NULL: none */
static const char *find_deserted_service(const struct fleet_survey *self)
{
    for (uint32_t slot = 0; slot < NAME_SLOTS; slot++)
        if (self->services[slot] != NULL &&
            self->services[slot]->counts.total + self->services[slot]->counts.stopped == 0 &&
            self->services[slot]->environment == PRODUCTION)
            return self->artifacts.names[slot];
    return NULL;
}

/* What a silent host said last is no news. */
static void survey_host(void *context, const struct host *host, struct arena *arena)
{
    struct fleet_survey *self = context;
    const uint64_t silent_ms = serving_silent_ms(self->view, host);
    self->total++;
    self->environment = environment_of_labels(&self->environments, host->labels, host->label_count);
    self->sick[self->environment]->total++;
    if (semver_meets(host->agent_version, "<" AGENT_FLOOR))
        (void)count_host(self, &self->too_old, host, 0);
    survey_stops(self, host);
    survey_one_offs(self, host);
    if (maintenance_has_begun(&host->maintenance)) {
        if (host->followed != NULL)
            survey_ahead(self, host);
        survey_maintenance(self, host, arena);
        return;
    }
    if (silent_ms != 0) {
        (void)count_host(self, &self->silent, host, silent_ms);
        return;
    }
    self->unconfirmed += serving_is_unconfirmed(self->view, host);
    survey_installed(self, host, arena);
    for (size_t i = 0; i < host->artifact_count; i++)
        survey_artifact(self, host, &host->artifacts[i], arena);
    survey_relay(self, host);
    survey_leftovers(self, host, arena);
    for (size_t i = 0; i < host->artifact_count; i++) {
        if (host_row_is_stopped(&host->artifacts[i]))
            continue;
        survey_settings(self, host, &host->artifacts[i], arena);
        survey_disk(self, host, &host->artifacts[i]);
    }
    if (host->lacks_second)
        (void)count_host(self, &self->one_node, host, 0);
    if (host->lacks_flag_port)
        (void)count_host(self, &self->flag_port_taken, host, 0);
    if (host->flags_unwritten)
        (void)count_host(self, &self->flags_unwritten, host, 0);
    if (host->twin_ms != 0)
        (void)count_host(self, &self->twins, host,
                         store_wall_ms(reader_meta(self->reader), host->restarted_ms));
    for (size_t i = 0; i < host->artifact_count; i++)
        if (host->artifacts[i].pin != NULL) {
            if (count_host(self, &self->pinned, host, 0))
                self->pinned.finding.why = quote_row(self, host, &host->artifacts[i], host->artifacts[i].pin);
            break;
        }
    if (host->followed != NULL)
        survey_ahead(self, host);
    else
        survey_adopted(self, host, arena);
}

/* An alert has only the first remedy, so that one is never a release. */
static void add_remedies(struct fleet_survey *self, struct trouble *trouble)
{
    struct finding *finding = &trouble->finding;
    const char *stop = restart_spell_stop(self->view, &finding->suspicion, &self->arena);
    if (!settings_offer_undo(self->view, &finding->suspicion, &self->arena, finding) && stop != NULL)
        finding->remedies[finding->remedy_count++] =
            arena_printf(&self->arena, RESTART_STOP_PURPOSE ": %s", stop);
    if (trouble->remedies.release != NULL)
        finding->remedies[finding->remedy_count++] = arena_printf(
            &self->arena, "see why it is down: autonomy fleet describe %s", trouble->remedies.stranded_host);
    host_remedies_list(&trouble->remedies, &self->arena, finding->remedies, &finding->remedy_count);
}

/* @param hosts  among which it was found */
static void report_among(struct fleet_survey *self, struct trouble *trouble, enum condition condition,
                         uint64_t hosts, const char *place)
{
    struct finding *finding = &trouble->finding;
    if (finding->count == 0)
        return;
    finding->condition = condition;
    finding->id = environment_qualify(&self->environments, finding->environment,
                                      arena_printf(&self->arena, "hosts/%s", condition_rule(condition)->name),
                                      &self->arena);
    finding->subject =
        arena_printf(&self->arena, "%s%s", words_of(finding->count, hosts, "host", &self->arena), place);
    finding->names = words_names(trouble->names, finding->count, &self->arena);
    if (trouble->suspects != NULL)
        finding->suspicion = suspects_name(trouble->suspects, hosts);
    add_remedies(self, trouble);
    self->found(self->context, finding);
}

static void report_trouble(struct fleet_survey *self, struct trouble *trouble, enum condition condition)
{
    report_among(self, trouble, condition, self->total, "");
}

static void report_sick_workers(struct fleet_survey *self, uint32_t environment)
{
    struct sick_workers *sick = self->sick[environment];
    const struct {
        struct trouble *trouble;
        enum condition condition;
    } kinds[] = {{&sick->crashing, HOSTS_CRASHING}, {&sick->unwell, HOSTS_UNWELL},
                 {&sick->failing, HOSTS_FAILING},   {&sick->flaky, HOSTS_FLAKY},
                 {&sick->unprobed, HOSTS_UNPROBED}, {&sick->drained, HOSTS_DRAINED},
                 {&sick->lacking, HOSTS_LACKING}};
    const char *place = self->environments.count == 0
                            ? ""
                            : arena_printf(&self->arena, " in %s", self->environments.names[environment]);
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        kinds[i].trouble->finding.environment = environment;
        report_among(self, kinds[i].trouble, kinds[i].condition, sick->total, place);
    }
}

static void survey_fleet(struct fleet_survey *self, struct view *view, uint64_t hosts_max)
{
    const struct store_key drained = maintenance_key(""), labelled = host_labels_key(""),
                           scopes = settings_scope_key("", "");
    self->counts_services = reader_meta(self->reader)->tally[TALLY_HOSTS_CHANGING] > 0 ||
                            reader_has_prefix(self->reader, &drained);
    arena_init(&self->arena, HOST_ARENA_BYTES);
    self->environments = environments_read(self->reader, &self->arena);
    self->has_given_labels = reader_has_prefix(self->reader, &labelled);
    self->has_settings = reader_has_prefix(self->reader, &scopes);
    for (uint32_t i = PRODUCTION; i == PRODUCTION || i < self->environments.count; i++) {
        struct sick_workers *sick = self->sick[i] = arena_new(&self->arena, sizeof *sick);
        sick->crashing.suspects = suspects_new(view, &self->arena);
        sick->failing.suspects = suspects_new(view, &self->arena);
        sick->unwell.suspects = suspects_new(view, &self->arena);
    }
    walk_hosts((struct host_walk){
        .view = view, .visit = survey_host, .context = self, .shows_staged = true, .hosts_left = hosts_max});
}

const char *fleet_name_suspects(struct view *view, struct attention_time *time, struct arena *arena)
{
    struct fleet_survey self = {.view = view, .reader = view_reader(view), .time = time};
    survey_fleet(&self, view, SAMPLE_HOSTS);
    const char *text =
        suspects_name(self.sick[PRODUCTION]->crashing.suspects, self.sick[PRODUCTION]->total).text;
    text = text != NULL ? arena_printf(arena, "%s", text) : NULL;
    arena_done(&self.arena);
    return text;
}

struct fleet_counts fleet_find(struct view *view, struct attention_time *time, finding_fn *found,
                               void *context)
{
    struct fleet_survey self = {
        .view = view, .reader = view_reader(view), .time = time, .found = found, .context = context};
    survey_fleet(&self, view, UINT64_MAX);
    name_stalled_service(&self);
    report_trouble(&self, &self.too_old, HOSTS_TOO_OLD);
    report_trouble(&self, &self.silent, HOSTS_SILENT);
    for (uint32_t i = 0; i < ENVIRONMENTS_MAX && self.sick[i] != NULL; i++)
        report_sick_workers(&self, i);
    report_trouble(&self, &self.flags_unwritten, HOSTS_FLAGS_UNWRITTEN);
    report_trouble(&self, &self.flag_port_taken, HOSTS_FLAG_PORT_TAKEN);
    report_trouble(&self, &self.one_node, HOSTS_ONE_NODE);
    report_trouble(&self, &self.late_folder, HOSTS_LATE_FOLDER);
    report_trouble(&self, &self.lack_room, HOSTS_LACK_ROOM);
    report_trouble(&self, &self.changed, HOSTS_CHANGED);
    report_trouble(&self, &self.fallen_back, HOSTS_FELL_BACK);
    report_trouble(&self, &self.foreign, HOSTS_FOREIGN);
    report_trouble(&self, &self.ahead, HOSTS_AHEAD);
    report_trouble(&self, &self.adopted, HOSTS_ADOPTED);
    report_trouble(&self, &self.relay, HOSTS_RELAY);
    report_trouble(&self, &self.twins, HOSTS_TWINS);
    self.maintenance.finding.by = find_deserted_service(&self);
    report_trouble(&self, &self.maintenance,
                   self.maintenance.finding.by != NULL ? HOSTS_ALL_OUT : HOSTS_MAINTENANCE);
    if (self.stopped.finding.count > 1)
        self.stopped.finding.why =
            arena_printf(&self.arena, "%s To start many hosts, give --labels in place of --host.",
                         self.stopped.finding.why);
    report_trouble(&self, &self.stopped, HOSTS_STOPPED);
    report_trouble(&self, &self.one_offs, HOSTS_RUN_COMMAND);
    report_trouble(&self, &self.pinned, HOSTS_PINNED);
    report_trouble(&self, &self.leftover, HOSTS_LEFTOVER);
    report_trouble(&self, &self.shared_settings, HOSTS_SHARE_SETTINGS);
    report_trouble(&self, &self.lack_settings, HOSTS_LACK_SETTINGS);
    report_trouble(&self, &self.behind, HOSTS_BEHIND);
    arena_done(&self.arena);
    return (struct fleet_counts){.total = self.total,
                                 .silent = self.silent.finding.count,
                                 .unconfirmed = self.unconfirmed,
                                 .late = self.late};
}
