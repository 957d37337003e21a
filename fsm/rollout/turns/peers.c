#include "fsm/rollout/turns/peers.h"

#include <string.h>

#include "fsm/environment.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"

#define WITNESS_MS                                                                                           \
    10000u /* after which a host that owes an answer has no rate: less than a new worker's warm-up */

#define RUN_HOSTS   32u  /* of one range of keys */
#define RUN_FOREIGN 256u /* hosts of other environments, after which a run gives up */
#define RUN_FIRST   4u   /* names that are read ahead of the others; most searches end among them */
#define RUNS        4u

struct sample {
    const struct peers *peers;
    peer_fn *visit;
    void *context;
    struct environments environments; /* none: peers may be in any */
    uint32_t environment;
    const struct plan *scope; /* whose hosts are the peers, unless they are a restart's */
    bool has_found;
    char names[RUNS * RUN_HOSTS][NAME_BYTES_MAX + 1];
    char last[NAME_BYTES_MAX + 1]; /* that was scanned */
    uint32_t count, scanned, scanned_max;
    size_t head;
};

const char *peers_artifact(const struct peers *self)
{
    return self->restart != NULL ? self->restart->artifact : self->plan->artifact.name;
}

static void find_environment(struct sample *self, struct arena *arena)
{
    const struct reader reader = self->peers->reader;
    struct host host;
    if (reader_meta(reader)->level < LEVEL_8 || !text_given(self->peers->host_id))
        return;
    const struct environments all = environments_read(reader, arena);
    if (all.count < 2 || !host_read(reader, self->peers->host_id, arena, &host))
        return;
    self->environments = all;
    self->environment = environment_of_labels(&all, host.labels, host.label_count);
}

static bool is_in_scope(const struct sample *self, const struct host *host)
{
    const struct candidate who = {
        .node_id = host->host_id, .labels = host->labels, .label_count = host->label_count};
    if (self->peers->restart != NULL)
        return restart_reaches(self->peers->reader, self->peers->restart, host);
    for (size_t stage = 0; stage < self->scope->stage_count; stage++)
        if (stage_may_have(self->scope, stage, &who))
            return true;
    return false;
}

static bool add_name(void *context, struct span key, struct span value)
{
    struct sample *self = context;
    char *name = self->last;
    (void)value;
    (void)text_print(name, sizeof self->last, "%.*s", (int)(key.bytes - self->head),
                     (const char *)key.data + self->head);
    bool is_new = strcmp(name, self->peers->host_id) != 0;
    for (uint32_t i = 0; is_new && i < self->count; i++)
        is_new = strcmp(name, self->names[i]) != 0;
    if (is_new)
        memcpy(self->names[self->count++], name, sizeof self->last);
    return ++self->scanned < self->scanned_max;
}

/* A new machine that has failed to install is down like any other, unless a rollback has no version for it. */
static bool should_serve(const struct peers *self, const struct host_artifact *row)
{
    if (!host_row_has_nothing(row))
        return strcmp(host_last_status(row).version, HOST_NO_VERSION) != 0;
    if (row->evidence.down_ms == 0)
        return false;
    return row->version != NULL ? strcmp(row->version, HOST_NO_VERSION) != 0
                                : self->restart != NULL || !plan_is_withdrawn(self->plan);
}

enum visit { VISIT_CONTINUES, VISIT_ENDS, VISIT_FOREIGN };

static enum visit visit_host(struct sample *self, const char *host_id)
{
    struct host host;
    enum visit result = VISIT_CONTINUES;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (host_read(self->peers->reader, host_id, &one, &host)) {
        const struct host_artifact *row = host_artifact(&host, peers_artifact(self->peers));
        if (environment_of_labels(&self->environments, host.labels, host.label_count) != self->environment) {
            result = VISIT_FOREIGN;
        } else if (row != NULL && should_serve(self->peers, row) && is_in_scope(self, &host)) {
            self->has_found = true;
            result = self->visit(self->context, &host, row) ? VISIT_CONTINUES : VISIT_ENDS;
        }
    }
    return result;
}

/* Hosts of other environments give their places in the run to later ones, or they could crowd out every peer.
 * @return whether to continue */
static bool visit_run(struct sample *self, struct store_key prefix, const char *first_name)
{
    const struct store_key limit = store_key_after(&prefix);
    struct store_key first = prefix;
    self->head = prefix.length;
    self->scanned = 0;
    self->scanned_max = RUN_FIRST;
    store_key_append(&first, span_text(first_name));
    for (uint32_t foreign = 0; self->scanned < RUN_HOSTS && foreign < RUN_FOREIGN;) {
        const uint32_t known = self->count;
        reader_scan_range(self->peers->reader, &first, &limit, add_name, self);
        const uint32_t found = self->count;
        const bool has_more = self->scanned == self->scanned_max;
        self->count = known;
        for (uint32_t i = known; i < found; i++) {
            const enum visit result = visit_host(self, self->names[i]);
            if (result == VISIT_ENDS)
                return false;
            if (result == VISIT_CONTINUES)
                memmove(self->names[self->count++], self->names[i], sizeof self->names[0]);
        }
        if (!has_more)
            break;
        foreign += found - self->count;
        self->scanned -= found - self->count;
        self->scanned_max = RUN_HOSTS;
        first = prefix;
        store_key_append(&first, span_text(self->last));
        store_key_append_u8(&first, 0);
    }
    return true;
}

/* @return NULL: there is none, or the plan was read alone */
static const struct plan *find_predecessor(const struct plan *plan)
{
    const struct budget_pool *pool = plan == NULL ? NULL : plan->pool;
    for (size_t i = 0; pool != NULL && i < pool->count; i++) {
        const struct plan *other = &pool->plans[i];
        if (other != plan && other->phase == PLAN_COMPLETED && plans_overlap(plan, other))
            return other;
    }
    return NULL;
}

static bool visit_plan(struct sample *self, const struct plan *plan)
{
    return plan == NULL || visit_run(self, plan_node_key(plan->plan_id, ""), "");
}

/* A plan may have no record yet of hosts in its later stages. So those of an earlier plan follow, and hosts with similar names. */
static void visit_scope(struct sample *self, const struct plan *scope)
{
    const struct peers *peers = self->peers;
    self->scope = scope;
    self->count = 0;
    if (visit_plan(self, peers->plan) && visit_plan(self, find_predecessor(peers->plan)) &&
        visit_run(self, host_key(""), peers->host_id))
        (void)visit_run(self, host_key(""), "");
}

/* A host that is alone in its scope of settings still serves beside the other hosts of its release. */
void peers_visit(const struct peers *self, peer_fn *visit, void *context)
{
    struct sample sample = {.peers = self, .visit = visit, .context = context};
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    find_environment(&sample, &arena);
    visit_scope(&sample, self->plan);
    if (!sample.has_found && find_predecessor(self->plan) != NULL && plan_orders_starts(self->plan))
        visit_scope(&sample, find_predecessor(self->plan));
}

static bool count_serving(void *context, const struct host *host, const struct host_artifact *row)
{
    uint32_t *count = context;
    *count += !standing_is_down(host, row);
    return *count < 2;
}

bool peers_have_one_left(const struct peers *self)
{
    uint32_t count = 0;
    peers_visit(self, count_serving, &count);
    return count == 1;
}

struct rate_search {
    const struct store_meta *meta;
    const char *version;
    enum failing failing;
    struct peer_rates rates;
    struct arena *arena;     /* NULL: nobody wants the two below */
    const char *better_host; /* NULL: none */
    uint64_t asked_ms;       /* when that host was last asked */
};

static bool note_rate(void *context, const struct host *host, const struct host_artifact *row)
{
    struct rate_search *self = context;
    if (standing_of(host, row) != STANDING_UP ||
        (self->version != NULL && !text_same(row->told.version, self->version)) ||
        (self->meta->level >= LEVEL_8 && evidence_is_overdue(host, row, self->meta->time_ms, WITNESS_MS)))
        return true;
    self->rates = (struct peer_rates){true, standing_failing(host, row) < self->failing};
    if (self->rates.any_does_better && self->arena != NULL) {
        self->better_host = arena_printf(self->arena, "%s", host->host_id);
        self->asked_ms = row->evidence.asked_ms;
    }
    return !self->rates.any_does_better;
}

struct peer_rates peers_find_rates(const struct peers *self, const char *version, enum failing failing)
{
    struct rate_search search = {.meta = reader_meta(self->reader), .version = version, .failing = failing};
    peers_visit(self, note_rate, &search);
    return search.rates;
}

bool peers_confirm_better(struct apply *apply, const struct peers *self, enum failing failing)
{
    struct rate_search search = {
        .meta = reader_meta(self->reader), .failing = failing, .arena = apply->arena};
    peers_visit(self, note_rate, &search);
    if (search.better_host != NULL && search.asked_ms < self->plan->created_ms)
        evidence_ask(apply, search.better_host, peers_artifact(self));
    return search.rates.any_does_better;
}

/* --- partners --- */

static bool ask_partner(struct apply *apply, const struct plan *plan, const char *host_id, uint64_t group,
                        uint64_t fresh_ms)
{
    const char *artifact = plan->artifact.name;
    struct apply_part part;
    struct host host;
    apply_part_begin(apply, &part);
    const struct host_artifact *row =
        host_read(apply_reader(apply), host_id, apply->arena, &host) ? host_artifact(&host, artifact) : NULL;
    const bool is_stale =
        row != NULL && group_of(&host, plan->one_per) == group && row->evidence.asked_ms < fresh_ms;
    if (is_stale) {
        evidence_ask(apply, host_id, artifact);
        (void)group_set_busy(apply, artifact, plan->one_per, host_id, group);
    }
    apply_part_end(apply, &part);
    return is_stale;
}

bool peers_ask_partners(struct apply *apply, struct plan *plan, const struct host *host, uint64_t fresh_ms)
{
    const uint64_t group = group_of(host, plan->one_per);
    const struct slot_hosts members =
        group_find_members(apply_reader(apply), plan->artifact.name, group, apply->arena);
    bool has_asked = false;
    for (uint32_t i = 0; i < members.count; i++)
        has_asked |= strcmp(members.ids[i], host->host_id) != 0 &&
                     ask_partner(apply, plan, members.ids[i], group, fresh_ms);
    if (has_asked)
        plan->budget.changed_ms = apply->time_ms;
    return has_asked;
}
