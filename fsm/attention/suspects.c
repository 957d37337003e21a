#include "fsm/attention/suspects.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "fsm/attention/restart_suspect.h"
#include "fsm/attention/service.h"
#include "fsm/flags/flag_undo.h"
#include "fsm/fleet/host.h"
#include "fsm/fsm.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"
#include "fsm/trail/audit.h"

#define HOSTS_MAX_SEEN  1000u
#define RECORDS_MAX     64u /* of flags, of restarts, and of settings */
#define SUSPECTS_MAX    (5 * RECORDS_MAX)
#define LATER_PLANS_MAX 8u
#define NAMED_MAX       3u
#define RECENT_MS       (24u * 3600u * 1000u)
#define SKEW_MS         100u /* of a host's clock */
#define PERCENT_MIN                                                                                          \
    5u /* of the hosts that a change has reached; in a large fleet, some worker is always crashing */

struct suspect {
    const char *deed, *flag;
    const char *back_host, *back_artifact; /* that its cross-check has sent to an older plan; NULL: none */
    const char *plan_id,
        *artifact; /* it has reached only hosts of this plan, or only these workers; NULL: all */
    uint64_t at_ms, ended_ms, reached; /* 0: it lasts, and has reached all */
    uint64_t hosts, gap_ms;            /* that it explains, and how soon the first one failed */
    uint64_t last_for;                 /* hosts on which no other change came later */
    uint64_t worker;                   /* the hash of the first one that it explains */
    uint64_t holders;                  /* unhealthy hosts that had it by then, for however long */
    uint64_t completed_ms; /* of a release; a host that gets it later is no new change. 0: it hasn't */
    uint64_t overtaken_ms; /* when a later release began that was withdrawn; 0: there is none */
    uint64_t old_holders;  /* of `holders`: they ran it long before their trouble */
    uint32_t spared;       /* a bit for each environment that it hasn't reached */
    const char *restart;   /* its scoped name, if it is one */
    struct restart_suspect turns;
    bool is_release;
};

struct suspects {
    struct view *view;
    struct arena *arena;
    struct environments environments;
    struct suspect all[SUSPECTS_MAX];
    uint32_t count, records;
    bool has_records;
    uint64_t unhealthy, workers[HOSTS_MAX_SEEN]; /* the hashes of their names */
    struct suspect *rollback; /* stands for every return of a host; NULL: none has returned */
    struct suspect *joining;  /* likewise, for every new host that has never run its version */
    struct suspect *last;     /* for the host that is being added, */
    uint64_t last_ms;         /* and when it came there */
};

static const struct {
    const char *event_name, *verb;
} deeds[] = {{EVENT_FLAGS_SET, "set"},
             {EVENT_FLAGS_UNSET, "unset"},
             {EVENT_FLAGS_DEFINED, "defined"},
             {EVENT_FLAGS_DELETED, "deleted"},
             {EVENT_KILLSWITCH_ACTIVATED, "activated kill switch"},
             {EVENT_KILLSWITCH_RESET, "reset kill switch"},
             {EVENT_FLEET_RESTART_STARTED, "began to restart"},
             {EVENT_SETTINGS_CHANGED, "changed the settings of"},
             {EVENT_SETTINGS_ROLLED_BACK, "rolled back the settings of"}};

/* --- changes --- */

/* Without its texts. Its index is UINT64_MAX if there is none. */
static struct flag_undo read_step(const struct suspects *self, const struct audit_record *record)
{
    struct flag_undo step;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool exists = version_same(record->resource_type, "flag") &&
                        flag_undo_read(view_reader(self->view), record->resource, &one, &step);
    return (struct flag_undo){.index = exists ? step.index : UINT64_MAX,
                              .is_undone = exists && (step.is_undone || step.is_hidden)};
}

static uint32_t spare_all_but(uint32_t environment)
{
    return ~(1u << environment);
}

/* Production's value also reaches the environments that follow it. */
static uint32_t spare_own_values(const struct suspects *self, const char *key)
{
    uint32_t spared = 0;
    struct flag flag;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    for (uint32_t i = PRODUCTION + 1; i < self->environments.count; i++)
        if (flag_read(view_reader(self->view), environment_qualify(&self->environments, i, key, &one), &one,
                      &flag) &&
            !flag.follows)
            spared |= 1u << i;
    return spared;
}

static uint32_t find_spared(const struct suspects *self, const struct audit_record *record)
{
    const struct environments *all = &self->environments;
    const char *text = audit_field(record, "labels");
    struct field_pair *labels;
    size_t count;
    if (all->count == 0)
        return 0;
    if (environment_suffix(record->resource) != NULL)
        return spare_all_but(environment_of_name(all, record->resource));
    if (version_same(record->resource_type, "flag"))
        return spare_own_values(self, record->resource);
    return audit_field(record, "host") != NULL ||
                   (text != NULL && plan_labels_split(text, self->arena, &labels, &count) &&
                    environment_is_named(all, labels, count))
               ? spare_all_but(PRODUCTION)
               : 0;
}

static bool has_reached(const struct suspect *suspect, uint32_t environment)
{
    return environment == ENVIRONMENTS_MAX || (suspect->spared & 1u << environment) == 0;
}

static bool add_record(void *context, const struct audit_record *record)
{
    struct suspects *self = context;
    const bool defines_switch =
        strcmp(record->event_name, EVENT_FLAGS_DEFINED) == 0 && !version_same(record->resource_type, "flag");
    const bool has_happened =
        record->outcome == AUDIT_SUCCESS || strcmp(record->event_name, EVENT_SETTINGS_ROLLED_BACK) == 0;
    for (size_t i = 0;
         i < sizeof deeds / sizeof deeds[0] && has_happened && record->resource != NULL && !defines_switch;
         i++) {
        if (strcmp(deeds[i].event_name, record->event_name) != 0)
            continue;
        const struct flag_undo step = read_step(self, record);
        if (step.index < record->index && !step.is_undone) /* it has only repeated an earlier change */
            continue;
        const char *resource = arena_printf(self->arena, "%s", record->resource),
                   *restart_id = audit_field(record, "restart_id");
        self->all[self->count++] = (struct suspect){
            .deed = arena_printf(self->arena, "%s %s %s", record->actor,
                                 version_same(record->action, "undo") && record->category == AUDIT_FLAGS
                                     ? "undid"
                                     : deeds[i].verb,
                                 resource),
            .flag = step.index == record->index && !step.is_undone ? resource : NULL,
            .artifact = record->category != AUDIT_FLAGS ? environment_strip(resource, self->arena) : NULL,
            .restart = record->category != AUDIT_FLAGS ? resource : NULL,
            .turns = {.restart_id = restart_id != NULL ? arena_printf(self->arena, "%s", restart_id) : NULL,
                      .at_ms = record->timestamp,
                      .is_return = record->outcome != AUDIT_SUCCESS},
            .spared = find_spared(self, record),
            .at_ms = record->timestamp};
    }
    return ++self->records < RECORDS_MAX;
}

static void read_records(struct suspects *self, struct audit_filter filter,
                         bool (*add)(void *context, const struct audit_record *record))
{
    struct error error = {0}; /* the view keeps it */
    self->records = 0;
    (void)!view_audit(self->view, &filter, false, 0, add, self, &error);
}

static uint64_t find_overtaking_ms(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const char *plan_ids[LATER_PLANS_MAX];
    const uint32_t count = plan_started(reader, plan->artifact.name, arena, LATER_PLANS_MAX, plan_ids);
    uint64_t began_ms = 0;
    for (uint32_t i = 0; i < count && strcmp(plan_ids[i], plan->plan_id) != 0; i++) {
        struct plan later;
        SCOPED_ARENA(one, PLAN_ARENA_BYTES);
        if (plan_read_alone(reader, plan_ids[i], &one, &later) && plan_is_withdrawn(&later) &&
            plans_overlap(&later, plan))
            began_ms = later.stages[0].opened_ms;
    }
    return began_ms;
}

static struct suspect *find_plan(struct suspects *self, const char *plan_id)
{
    struct suspect *found = NULL;
    struct plan plan;
    for (uint32_t i = 0; i < self->count; i++)
        if (version_same(self->all[i].plan_id, plan_id))
            return &self->all[i];
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (self->count < SUSPECTS_MAX && plan_read_alone(view_reader(self->view), plan_id, &one, &plan)) {
        const bool is_flags = plan_stages_flags(&plan);
        found = &self->all[self->count++];
        *found = (struct suspect){
            .deed = is_flags
                        ? arena_printf(self->arena, "a staged release changed %s", plan.artifact.version)
                        : arena_printf(self->arena, "release %s changed %s", plan_id, plan.artifact.name),
            .flag = is_flags && !plan_phase_terminal(plan.phase)
                        ? arena_printf(self->arena, "%s", plan.flags.keys[0])
                        : NULL,
            .plan_id = arena_printf(self->arena, "%s", plan_id),
            .ended_ms = is_flags && !plan.guard.has_completed ? plan.ended_ms : 0,
            .is_release = !is_flags,
            .spared = is_flags ? spare_all_but(plan_environment(&self->environments, &plan)) : 0,
            .at_ms = plan.created_ms,
            .reached = guard_count_reached(&plan) + plan_sum(&plan, NODE_REVERTED)};
        if (!is_flags && plan.phase == PLAN_COMPLETED) {
            found->completed_ms = plan.retried_ms > plan.ended_ms ? plan.retried_ms : plan.ended_ms;
            found->overtaken_ms = find_overtaking_ms(view_reader(self->view), &plan, &one);
        }
        const char *canary = plan.guard.score.detail.signs.host;
        if (guard_sends_back(&plan, canary)) {
            found->back_host = arena_printf(self->arena, "%s", canary);
            found->back_artifact = arena_printf(self->arena, "%s", plan.artifact.name);
            found->reached += found->reached == 0;
        }
    }
    return found;
}

static struct suspect *find_mover(struct suspects *self, const struct host *host,
                                  const struct host_artifact *row)
{
    for (struct suspect *each = self->all; each < self->all + self->count; each++)
        if (version_same(each->back_host, host->host_id) && version_same(each->back_artifact, row->told.name))
            return each;
    return find_plan(self, row->plan_id);
}

/* No row names a flag plan that was taken back, or a plan whose canary has gone back for a cross-check. */
static bool add_plan(void *context, const struct audit_record *record)
{
    struct suspects *self = context;
    const char *plan_id = audit_field(record, "plan_id");
    return find_plan(self, plan_id != NULL ? plan_id : record->resource) != NULL &&
           ++self->records < STAGED_CHANGES_MAX;
}

static void read_changes(struct suspects *self)
{
    if (self->has_records)
        return;
    self->has_records = true;
    read_records(self, (struct audit_filter){.category = "flags"}, add_record);
    read_records(self, (struct audit_filter){.event_type = EVENT_FLEET_RESTART_STARTED}, add_record);
    read_records(self, (struct audit_filter){.event_type = EVENT_SETTINGS_CHANGED}, add_record);
    read_records(self, (struct audit_filter){.event_type = EVENT_SETTINGS_ROLLED_BACK}, add_record);
    read_records(self, (struct audit_filter){.event_type = EVENT_ROLLOUT_FLAG_STAGED}, add_plan);
    read_records(self, (struct audit_filter){.event_type = EVENT_MONITOR_CROSS_CHECK}, add_plan);
}

/* --- hosts --- */

static bool is_shortly_before(uint64_t at_ms, uint64_t since_ms)
{
    return at_ms <= since_ms + SKEW_MS && since_ms <= at_ms + SUSPECT_BEFORE_MS;
}

static void blame(struct suspects *self, struct suspect *suspect, uint64_t at_ms, uint64_t since_ms)
{
    const uint64_t gap_ms = since_ms > at_ms ? since_ms - at_ms : 0;
    if (suspect == NULL)
        return;
    if (suspect->hosts == 0)
        suspect->worker = self->workers[self->unhealthy - 1];
    suspect->holders += at_ms <= since_ms + SKEW_MS;
    suspect->old_holders += since_ms > at_ms + SUSPECT_BEFORE_MS;
    if (!is_shortly_before(at_ms, since_ms))
        return;
    if (suspect->hosts++ == 0 || gap_ms < suspect->gap_ms)
        suspect->gap_ms = gap_ms;
    if (self->last == NULL ||
        (suspect->turns.is_secondary == self->last->turns.is_secondary ? at_ms > self->last_ms
                                                                       : self->last->turns.is_secondary)) {
        self->last = suspect;
        self->last_ms = at_ms;
    }
}

/* @return NULL: there is no room */
static struct suspect *find_or_add(struct suspects *self, struct suspect **known, const char *deed)
{
    if (*known == NULL && self->count < SUSPECTS_MAX) {
        *known = &self->all[self->count++];
        **known = (struct suspect){.deed = deed, .is_release = true};
    }
    return *known;
}

static void blame_joining(struct suspects *self, const struct host *host, uint64_t joined_ms,
                          uint64_t since_ms)
{
    struct suspect *joining = find_or_add(self, &self->joining, "");
    if (joining == NULL || !is_shortly_before(joined_ms, since_ms))
        return;
    joining->deed =
        ++joining->reached == 1 ? arena_printf(self->arena, "%s joined", host->host_id) : "new hosts joined";
    blame(self, joining, joined_ms, since_ms);
}

/* A host's return belongs to the release that was withdrawn. An undo of the plan that took it back would go back yet another version. */
static void blame_move(struct suspects *self, struct suspect *mover, const struct host *host,
                       const struct host_artifact *row, uint64_t at_ms, uint64_t since_ms)
{
    if (mover == NULL)
        return;
    const uint64_t joined_ms = store_wall_ms(reader_meta(view_reader(self->view)), host->enrolled_ms);
    const bool is_new = mover->is_release && row->evidence.ran_count == 0 && mover->completed_ms != 0 &&
                        joined_ms > mover->completed_ms && joined_ms > mover->overtaken_ms;
    const bool is_return =
        mover->is_release && mover->back_host == NULL &&
        (row->action == HOST_REVERT || (mover->overtaken_ms != 0 && at_ms >= mover->overtaken_ms));
    blame(self, mover, is_return ? 0 : plan_earlier(at_ms, mover->completed_ms), since_ms);
    if (is_new)
        blame_joining(self, host, joined_ms, since_ms);
    else if (is_return)
        blame(self, find_or_add(self, &self->rollback, "a rollback"), at_ms, since_ms);
}

static void blame_restart(struct suspects *self, struct suspect *restart, const struct host *host,
                          const struct host_artifact *worker, uint64_t since_ms)
{
    const uint64_t at_ms = restart_suspect_find_turn(&restart->turns, self->view, host, worker, self->arena);
    restart->reached = restart->turns.reached;
    if (at_ms != 0)
        blame(self, restart, at_ms, since_ms);
}

struct suspects *suspects_new(struct view *view, struct arena *arena)
{
    struct suspects *self = arena_new(arena, sizeof *self);
    self->view = view;
    self->arena = arena;
    self->environments = environments_read(view_reader(view), arena);
    return self;
}

void suspects_add_host(struct suspects *self, const struct host *host, const struct host_artifact *worker,
                       uint64_t since_ms)
{
    read_changes(self);
    if (++self->unhealthy > HOSTS_MAX_SEEN)
        return;
    self->workers[self->unhealthy - 1] = span_hash(span_text(worker->told.name));
    const uint32_t environment = environment_of_labels(&self->environments, host->labels, host->label_count);
    for (struct suspect *each = self->all; each < self->all + self->count; each++) {
        if (each->is_release || !has_reached(each, environment))
            continue;
        if (each->restart == NULL && (each->plan_id == NULL || since_ms <= each->ended_ms))
            blame(self, each, each->at_ms, since_ms);
        else if (each->restart != NULL && strcmp(each->artifact, worker->told.name) == 0)
            blame_restart(self, each, host, worker, since_ms);
    }
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        const uint64_t at_ms = store_wall_ms(reader_meta(view_reader(self->view)), row->offered_ms);
        const bool is_recent = is_shortly_before(at_ms, since_ms);
        if (row->plan_id == NULL || (row->evidence.is_agent && row->evidence.is_proven) ||
            !(row == worker || host_name_is_staged(row->told.name) || is_recent))
            continue;
        blame_move(self, find_mover(self, host, row), host, row, at_ms, since_ms);
    }
    if (self->last != NULL)
        self->last->last_for++;
    self->last = NULL;
}

/* --- in words --- */

/* Do half of the hosts without the change fail in the same worker? If it has reached all: did most fail before it? */
static bool is_cleared(const struct suspects *self, const struct suspect *suspect, uint64_t hosts)
{
    uint64_t alike = 0;
    for (uint64_t i = 0; i < self->unhealthy && i < HOSTS_MAX_SEEN; i++)
        alike += self->workers[i] == suspect->worker;
    if (alike <= suspect->holders)
        return false;
    const uint64_t others = alike - suspect->holders;
    if (suspect->reached == 0 || suspect->reached >= hosts)
        return others > suspect->holders;
    const uint64_t seen = self->unhealthy < HOSTS_MAX_SEEN ? self->unhealthy : HOSTS_MAX_SEEN;
    return 2 * others * self->unhealthy >= (hosts - suspect->reached) * seen;
}

/* A release counts however old it is, since its plan may offer an undo. @return whether there were some, and none is left */
static bool clear_suspects(struct suspects *self, uint64_t hosts)
{
    uint32_t count = 0, cleared = 0;
    for (struct suspect *each = self->all; each < self->all + self->count; each++) {
        if (each->hosts == 0 && !(each->is_release && each->holders > 0))
            continue;
        count++;
        if (is_cleared(self, each, hosts)) {
            each->hosts = 0;
            cleared++;
        }
    }
    return count > 0 && cleared == count;
}

/* Not by how many hosts it explains: an older change explains all that a newer one does. A version that half of the sick hosts
 * ran long before is none. */
static struct suspect *find_likeliest(struct suspects *self, uint64_t hosts)
{
    const uint64_t seen = self->unhealthy < HOSTS_MAX_SEEN ? self->unhealthy : HOSTS_MAX_SEEN;
    struct suspect *best = NULL;
    for (struct suspect *each = self->all; each < self->all + self->count; each++) {
        const uint64_t reached = each->reached != 0 && each->reached < hosts ? each->reached : hosts;
        if (each->hosts > (each->is_release ? each->old_holders : 0) &&
            each->hosts * self->unhealthy * 100 >= PERCENT_MIN * reached * seen &&
            (best == NULL || each->last_for > best->last_for ||
             (each->last_for == best->last_for && each->gap_ms < best->gap_ms)))
            best = each;
    }
    return best;
}

struct suspicion suspects_name(struct suspects *self, uint64_t hosts)
{
    struct suspicion out = {.is_shared = clear_suspects(self, hosts)};
    struct suspect *next;
    char gap[DURATION_TEXT_BYTES];
    for (uint32_t i = 0; i < NAMED_MAX && (next = find_likeliest(self, hosts)) != NULL; i++) {
        duration_format(next->gap_ms / 1000 + 1, gap);
        out.text = arena_printf(self->arena, "%s%s %s after %s", i == 0 ? "It began" : out.text,
                                i == 0 ? "" : ", and", gap, next->deed);
        out.flag = i == 0 ? next->flag : out.flag;
        out.plan_id = i == 0 ? next->plan_id : out.plan_id;
        out.restart = i == 0 ? next->restart : out.restart;
        out.restart_id = i == 0 ? next->turns.restart_id : out.restart_id;
        next->hosts = 0;
    }
    out.text = out.text != NULL ? arena_printf(self->arena, "%s.", out.text) : NULL;
    return out;
}

static int compare_changes(const void *a, const void *b)
{
    const struct recent_change *x = a, *y = b;
    return x->at_ms != y->at_ms ? (x->at_ms > y->at_ms ? -1 : 1) : strcmp(x->deed, y->deed);
}

uint32_t suspects_list_changes(const struct service_survey *survey, uint32_t count_max,
                               struct recent_change *out)
{
    struct suspects *self = survey->suspects;
    const struct reader reader = view_reader(self->view);
    const char *artifact = survey->question->artifact;
    const uint64_t now_ms = survey->time.now_ms;
    struct recent_change *all = arena_new(self->arena, (SUSPECTS_MAX + 2 * count_max) * sizeof *all);
    uint32_t count = 0, listed = 0;
    struct plan plan;
    read_changes(self);
    for (const struct suspect *each = self->all; each < self->all + self->count; each++)
        if (!each->is_release && has_reached(each, survey->environment) &&
            (each->artifact == NULL || strcmp(each->artifact, artifact) == 0))
            all[count++] = (struct recent_change){each->deed, each->at_ms};
    for (uint32_t i = survey->plan_count < count_max ? survey->plan_count : count_max; i > 0; i--) {
        if (!plan_read_alone(reader, survey->plan_ids[i - 1], self->arena, &plan))
            continue;
        const char *release = release_name(&plan, self->arena);
        const char *deed = version_same(plan.artifact.version, HOST_NO_VERSION)
                               ? arena_printf(self->arena, "%s was started by %s", release, plan.created_by)
                               : arena_printf(self->arena, "%s released %s", plan.created_by, release);
        all[count++] = (struct recent_change){deed, plan.stages[0].opened_ms};
        if (plan.phase == PLAN_ROLLED_BACK)
            all[count++] = (struct recent_change){arena_printf(self->arena, "%s was rolled back", release),
                                                  plan.ended_ms};
    }
    qsort(all, count, sizeof *all, compare_changes);
    for (; listed < count && listed < count_max && now_ms < all[listed].at_ms + RECENT_MS; listed++)
        out[listed] = all[listed];
    return listed;
}
