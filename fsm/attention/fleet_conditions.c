/* What is wrong with hosts: one finding for each kind of trouble, however many hosts have it. */
#include <inttypes.h>
#include <string.h>

#include "fsm/attention/conditions.h"
#include "fsm/attention/kept.h"
#include "fsm/attention/suspects.h"
#include "fsm/flags/flag.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/view/view.h"

#define LONG_SWITCH_MS   60000u
#define SERVICES_MAX     512u /* that are told apart by a hash of their name */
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

bool fleet_row_is_sick(struct reader reader, const struct host_artifact *row, struct attention_time *time)
{
    const struct host_told *told = &row->told;
    if (!text_given(told->version) || told->restarts < 2)
        return host_row_is_unhealthy(row);
    const uint64_t exited_ms = row->evidence.exited_ms,
                   up_ms = store_wall_ms(reader_meta(reader),
                                         exited_ms > row->since_ms ? exited_ms : row->since_ms);
    const uint64_t usual_ms =
        up_ms > told->restarts_since_ms ? (up_ms - told->restarts_since_ms) / (told->restarts - 1) : 0;
    return time_is_before(time, up_ms + (2 * usual_ms > RECOVERY_MS_MIN ? 2 * usual_ms : RECOVERY_MS_MIN));
}

struct trouble {
    struct finding finding; /* its reason is that of the first host */
    const char *names[NAMES_SHOWN];
    struct suspects *suspects; /* NULL: none are looked for */
};

struct fleet_survey {
    struct reader reader;
    struct attention_time *time;
    struct arena arena; /* a few names and one reason for each trouble */
    struct trouble silent, crashing, unwell, drained, lacking, changed, foreign, relay, twins, pinned,
        too_old;
    struct trouble one_node, flags_unwritten, ahead, adopted;
    struct service {
        bool is_served;
        const char *host_id, *why; /* the first host that is down in a long switch */
        uint64_t since_ms;
    } services[SERVICES_MAX];
    uint64_t total;
    uint32_t vain_lookups;    /* in plans, for hosts that rightly have no version */
    uint32_t adopted_lookups; /* likewise, for adopted hosts */
};

/* @return whether it is the first host with this trouble */
static bool count_host(struct fleet_survey *self, struct trouble *trouble, const struct host *host,
                       uint64_t since_ms)
{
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

static void count_worker(struct fleet_survey *self, struct trouble *trouble, const struct host *host,
                         const struct host_artifact *row, uint64_t since_ms, const char *detail)
{
    suspects_add_host(trouble->suspects, host, row, since_ms);
    if (!count_host(self, trouble, host, since_ms))
        return;
    trouble->finding.why = quote_row(self, host, row, detail);
    trouble->finding.artifact = arena_printf(&self->arena, "%s", row->told.name);
}

static void survey_workers(struct fleet_survey *self, const struct host *host, struct arena *arena)
{
    const struct host_artifact *crashing = NULL, *unwell = NULL, *changed = NULL, *drained = NULL;
    for (size_t i = host->artifact_count; i > 0; i--) {
        const struct host_artifact *row = &host->artifacts[i - 1];
        const bool is_sick = fleet_row_is_sick(self->reader, row, self->time);
        if (is_sick && row->told.restarts > 0) /* no count comes during a download */
            crashing = row;
        else if (host_last_status(row).owes_undrain)
            drained = row;
        else if (is_sick && !host_name_is_staged(row->told.name))
            unwell = row;
        if (row->told.changed_ms != 0 && time_is_before(self->time, row->told.changed_ms + CHANGE_STAYS_MS))
            changed = row;
    }
    if (crashing != NULL)
        count_worker(
            self, &self->crashing, host, crashing, crashing->told.restarts_since_ms,
            arena_printf(arena, "it has ended %s", words_count(crashing->told.restarts, "time", arena)));
    if (unwell != NULL)
        count_worker(self, &self->unwell, host, unwell,
                     store_wall_ms(reader_meta(self->reader), unwell->since_ms), unwell->told.detail);
    if (drained != NULL &&
        count_host(self, &self->drained, host, store_wall_ms(reader_meta(self->reader), drained->since_ms))) {
        struct finding *finding = &self->drained.finding;
        finding->why = quote_row(self, host, drained, drained->told.detail);
        finding->remedies[finding->remedy_count++] =
            arena_printf(&self->arena, "see why the hook fails: autonomy fleet describe %s", host->host_id);
    }
    if (changed != NULL && count_host(self, &self->changed, host, changed->told.changed_ms))
        self->changed.finding.why =
            quote_row(self, host, changed, changed->told.failed ? NULL : changed->told.detail);
}

/* A switch excuses a worker that is down, but not for long if no other host serves the artifact. */
static void survey_service(struct fleet_survey *self, const struct host *host,
                           const struct host_artifact *row)
{
    struct service *service = &self->services[span_hash(span_text(row->told.name)) % SERVICES_MAX];
    service->is_served |= text_given(row->told.version);
    if (service->is_served || service->host_id != NULL || row->evidence.ran_count == 0 ||
        host_name_is_staged(row->told.name) || host_last_status(row).version == NULL ||
        host_row_is_unhealthy(row))
        return;
    const uint64_t since_ms = store_wall_ms(reader_meta(self->reader), row->since_ms);
    bool was_failing = false;
    for (size_t i = 0; i < row->evidence.excused_count; i++)
        was_failing |= strcmp(row->evidence.excused[i], row->told.name) == 0;
    const uint64_t offered_ms = store_wall_ms(reader_meta(self->reader), row->offered_ms);
    const bool has_failed_since =
        row->told.failed && (host_text_same(row->told.offer_id, row->offer_id) ||
                             (text_given(row->told.on) && host_text_same(row->told.on, row->version)));
    if (!(was_failing && row->restart_id == NULL) &&
        time_is_before(self->time, (has_failed_since ? offered_ms : since_ms) + LONG_SWITCH_MS))
        return;
    service->host_id = arena_printf(&self->arena, "%s", host->host_id);
    service->why = quote_row(self, host, row, "it hasn't come up yet, and no other host serves it");
    service->since_ms = since_ms;
}

static void count_unserved(struct fleet_survey *self)
{
    for (const struct service *service = self->services;
         service < self->services + SERVICES_MAX && self->unwell.finding.count == 0; service++)
        if (!service->is_served && service->host_id != NULL &&
            count_host(self, &self->unwell, &(struct host){.host_id = service->host_id}, service->since_ms))
            self->unwell.finding.why = service->why;
}

/* Nothing is known to be installed or on its way, and no person has chosen that. */
static bool has_no_version(const struct host_artifact *row)
{
    if (!row->told.failed && !host_row_is_uninstalled(row))
        return false;
    const struct host_status status = host_last_status(row);
    return !host_version_is_known(status.version) && status.health != ARTIFACT_CRASHING &&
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
        if (count_host(self, &self->lacking, host, store_wall_ms(reader_meta(self->reader), row->since_ms))) {
            self->lacking.finding.why =
                quote_row(self, host, row, row->told.failed ? row->told.detail : "a rollback uninstalled it");
            self->lacking.finding.by = arena_printf(&self->arena, "%s", wish.released_by);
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
                                          difference->artifact, difference->planned)
                           : "release it again";
    return arena_printf(
        arena, "%s has %s %s, and the plans have %s. To keep it, %s. To follow the plans, %s.", host->host_id,
        difference->artifact, difference->has, difference->planned, keep, kept_say_remedy(difference, arena));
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

/* What a silent host said last is no news. */
static void survey_host(void *context, const struct host *host, struct arena *arena)
{
    struct fleet_survey *self = context;
    self->total++;
    if (host->silent_ms != 0) {
        (void)count_host(self, &self->silent, host,
                         store_wall_ms(reader_meta(self->reader), host->silent_ms));
        return;
    }
    survey_workers(self, host, arena);
    for (size_t i = 0; i < host->artifact_count; i++)
        survey_service(self, host, &host->artifacts[i]);
    if (reader_meta(self->reader)->level >= LEVEL_3)
        survey_installed(self, host, arena);
    survey_relay(self, host);
    if (!host_composes_flags(host))
        (void)count_host(self, &self->too_old, host, 0);
    if (host->lacks_second)
        (void)count_host(self, &self->one_node, host, 0);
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

static void report_trouble(struct fleet_survey *self, struct trouble *trouble, enum condition condition,
                           finding_fn *found, void *context)
{
    struct finding *finding = &trouble->finding;
    if (finding->count == 0)
        return;
    finding->condition = condition;
    finding->id = arena_printf(&self->arena, "hosts/%s", condition_rule(condition)->name);
    finding->subject = words_of(finding->count, self->total, "host", &self->arena);
    finding->names = words_names(trouble->names, finding->count, &self->arena);
    if (trouble->suspects != NULL)
        finding->suspicion = suspects_name(trouble->suspects, self->total);
    found(context, finding);
}

static void survey_fleet(struct fleet_survey *self, struct view *view, uint64_t hosts_max)
{
    arena_init(&self->arena, HOST_ARENA_BYTES);
    self->crashing.suspects = suspects_new(view, &self->arena);
    self->unwell.suspects = suspects_new(view, &self->arena);
    walk_hosts((struct host_walk){
        .view = view, .visit = survey_host, .context = self, .shows_staged = true, .hosts_left = hosts_max});
}

const char *fleet_name_suspects(struct view *view, struct attention_time *time, struct arena *arena)
{
    struct fleet_survey self = {.reader = view_reader(view), .time = time};
    survey_fleet(&self, view, SAMPLE_HOSTS);
    const char *text = suspects_name(self.crashing.suspects, self.total).text;
    text = text != NULL ? arena_printf(arena, "%s", text) : NULL;
    arena_done(&self.arena);
    return text;
}

static void name_needy_flag(void *context, const struct flag *flag)
{
    struct fleet_survey *self = context;
    if (self->too_old.finding.by == NULL)
        self->too_old.finding.by = arena_printf(&self->arena, "%s", flag->key);
}

struct fleet_counts fleet_find(struct view *view, struct attention_time *time, finding_fn *found,
                               void *context)
{
    struct fleet_survey self = {.reader = view_reader(view), .time = time};
    survey_fleet(&self, view, UINT64_MAX);
    count_unserved(&self);
    if (self.too_old.finding.count > 0)
        flag_each_with_needs(self.reader, name_needy_flag, &self);
    if (self.too_old.finding.by != NULL)
        report_trouble(&self, &self.too_old, HOSTS_TOO_OLD, found, context);
    report_trouble(&self, &self.silent, HOSTS_SILENT, found, context);
    report_trouble(&self, &self.crashing, HOSTS_CRASHING, found, context);
    report_trouble(&self, &self.unwell, HOSTS_UNWELL, found, context);
    report_trouble(&self, &self.drained, HOSTS_DRAINED, found, context);
    report_trouble(&self, &self.lacking, HOSTS_LACKING, found, context);
    report_trouble(&self, &self.flags_unwritten, HOSTS_FLAGS_UNWRITTEN, found, context);
    report_trouble(&self, &self.one_node, HOSTS_ONE_NODE, found, context);
    report_trouble(&self, &self.changed, HOSTS_CHANGED, found, context);
    report_trouble(&self, &self.foreign, HOSTS_FOREIGN, found, context);
    report_trouble(&self, &self.ahead, HOSTS_AHEAD, found, context);
    report_trouble(&self, &self.adopted, HOSTS_ADOPTED, found, context);
    report_trouble(&self, &self.relay, HOSTS_RELAY, found, context);
    report_trouble(&self, &self.twins, HOSTS_TWINS, found, context);
    report_trouble(&self, &self.pinned, HOSTS_PINNED, found, context);
    arena_done(&self.arena);
    return (struct fleet_counts){.total = self.total, .silent = self.silent.finding.count};
}
