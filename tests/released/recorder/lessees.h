/* Hosts that act as agents of 0.7.0 do: they ask for a lease before they stop a worker, ask for a rescue, obey a drain, and take settings.
 * Unlike those of story.h, they remember what they run. Each has the worker `web`, and may have a neighbour `db`. */
#pragma once

#include <inttypes.h>

#include "base/maintenance.h"
#include "fsm/fleet/host_labels.h"
#include "fsm/fleet/settings/settings.h"
#include "story.h"

struct lessee {
    const char *version, *served, *offer_id;
    const char *agent_version, *environment, *followed, *revision; /* the last two may be NULL */
    const char *fails_on;                                          /* the version whose requests fail */
    struct host_restart_end restart;
    enum host_proof proof;
    uint32_t lease, exits; /* `lease` numbers its open request; 0: none */
    enum drain_progress drain;
    bool has_failed, is_down, is_offline, is_sick, has_broken_drain, fails_requests;
    bool has_db, is_db_down, is_behind, rejects_settings;
};

static struct {
    struct lessee all[STORY_HOSTS_MAX];
    const char *dead_versions; /* which start nowhere, with spaces between */
    uint32_t requests;
} lessees;

static inline bool lessee_can_start(const struct lessee *self, const char *version)
{
    return !self->is_sick && self->drain != DRAIN_FINISHED && strstr(lessees.dead_versions, version) == NULL;
}

static inline const char *lessee_describe(const struct lessee *self, uint32_t number, uint64_t seen)
{
    const char *db =
        TEXT_OF(", {'name': 'db', '%s': '1', 'worker': {'runs': true}}", self->is_db_down ? "on" : "version");
    const bool fails = !self->is_down && (self->fails_requests || text_same(self->fails_on, self->version));
    const char *facts = TEXT_OF("{'installed': '%s', 'health': '%s', 'failure': '%s', 'failing': %u}",
                                self->version, self->is_down ? "unhealthy" : "healthy",
                                self->has_failed ? "start" : "none", fails ? 2u : 0u);
    const char *web = TEXT_OF(
        "{'name': 'web', '%s': '%s', 'offer_id': '%s', 'failed': %s, 'lease': %u, 'facts': %s, "
        "'worker': {'runs': true, 'exits': %u, 'recent': {'usage': {'requests': 1000, 'errors': %u}}}}",
        self->is_down ? "on" : "version", self->version, self->offer_id, self->has_failed ? "true" : "false",
        self->lease, facts, self->exits, fails ? 900u : 0u);
    return with_double_quotes(
        TEXT_OF("{'host_id': 'h%u', 'agent_version': '%s', 'incarnation': 'a', 'seen': %" PRIu64
                ", 'drain': '%s', 'labels': {'env': '%s', 'site': '%s'}, 'artifacts': [%s%s]}",
                number, self->agent_version, seen, drain_progress_names[self->drain], self->environment,
                number % 2 ? "shop" : "lab", web, self->has_db ? db : ""));
}

static inline void lessee_switch(struct lessee *self, const char *version, const char *offer_id)
{
    self->version = TEXT_OF("%s", version);
    self->offer_id = TEXT_OF("%s", offer_id);
    self->has_failed = self->is_down = !lessee_can_start(self, version);
    self->lease = 0;
}

static inline void lessee_restart(struct lessee *self, const struct restart *restart)
{
    const bool fails = restart->request.revision != NULL && self->rejects_settings;
    self->restart = (struct host_restart_end){.restart_id = TEXT_OF("%s", restart->restart_id),
                                              .outcome = fails ? HOST_RESTART_FAILED : HOST_RESTARTED};
    if (restart->request.revision != NULL && !fails)
        self->revision = TEXT_OF("%s", restart->request.revision);
    self->is_behind &= fails;
    self->lease = 0;
}

/* Outside a turn, only the worker's next start gets them. */
static inline void lessee_take_settings(struct lessee *self, struct reader reader, const struct host *host,
                                        struct arena *arena)
{
    const char *revision = settings_find_need(reader, host, "web", self->revision, arena).revision;
    if (revision == NULL)
        return;
    self->revision = TEXT_OF("%s", revision);
    self->is_behind = !self->is_down;
}

static inline bool lessee_find_turn(struct reader reader, const struct host_artifact *row,
                                    struct arena *arena, struct restart *out)
{
    const struct restarts found = restart_read_all(reader, row->told.name, arena);
    for (uint32_t i = 0; i < found.count; i++)
        if (text_same(found.all[i].restart_id, row->restart_id)) {
            *out = found.all[i];
            return out->phase == RESTART_RUNNING;
        }
    return false;
}

static inline void lessee_obey(struct lessee *self, struct reader reader, const char *host_id,
                               const struct host_orders *orders, struct arena *arena)
{
    struct host host;
    struct restart restart;
    const struct host_artifact *row =
        host_read(reader, host_id, arena, &host) ? host_artifact(&host, "web") : NULL;
    const bool has_turn = row != NULL && row->restart_id != NULL && !row->holds_restart &&
                          !text_same(row->restart_id, self->restart.restart_id) &&
                          lessee_find_turn(reader, row, arena, &restart);
    const json_t *offer = json_array_get(orders->offers, 0);
    const char *offer_id = json_string_value(json_object_get(offer, "offer_id"));
    const bool has_offer = offer_id != NULL && strcmp(offer_id, self->offer_id) != 0,
               wants_rescue = self->is_down && self->has_failed && strcmp(self->served, self->version) != 0,
               has_lease = self->lease != 0 && row != NULL && row->told.lease == self->lease &&
                           row->lease == LEASE_HELD;
    if (orders->maintenance != ORDER_NOTHING)
        self->drain = orders->maintenance == ORDER_UNDRAIN                           ? DRAIN_UNORDERED
                      : orders->maintenance == ORDER_DRAIN && self->has_broken_drain ? DRAIN_FAILING
                                                                                     : DRAIN_FINISHED;
    else if (has_offer && (has_lease || self->is_down))
        lessee_switch(self, json_string_value(json_object_get(offer, "version")), offer_id);
    else if (wants_rescue && has_lease)
        lessee_switch(self, self->served, "retry");
    else if (has_turn && (has_lease || self->is_down))
        lessee_restart(self, &restart);
    else if (has_offer || wants_rescue || has_turn)
        self->lease = ++lessees.requests; /* it asks again in each step */
    else
        self->lease = 0;
    if (row != NULL && row->restart_id == NULL)
        lessee_take_settings(self, reader, &host, arena);
}

static inline void lessee_run_worker(struct lessee *self)
{
    self->is_down = !lessee_can_start(self, self->version);
    self->exits += self->is_down && self->drain != DRAIN_FINISHED;
    self->has_failed &= self->is_down;
    self->served = self->is_down ? self->served : self->version;
}

/* With what it has done, and what its node adds. */
static inline void lessee_complete(const struct lessee *self, struct reader reader,
                                   struct host_report *report, struct arena *arena)
{
    report->artifacts[0].restart = self->restart;
    report->followed = self->followed;
    if (reader_meta(reader)->level < LEVEL_7) {
        report->artifacts[0].facts.failing = 0;
        return;
    }
    report->artifacts[0].revision = self->revision;
    report->artifacts[0].is_behind = self->is_behind;
    report->proof = self->proof;
    host_labels_impose(reader, report, arena);
}

static inline void report_lessees(struct view *view, struct arena *arena)
{
    for (uint32_t i = 0; i < story.host_count; i++) {
        struct lessee *self = &lessees.all[i];
        struct host_report report;
        struct host_orders orders;
        struct error error = {0};
        if (self->is_offline)
            continue;
        lessee_run_worker(self);
        json_t *json = json_loads(lessee_describe(self, i, view_index(view)), 0, NULL);
        CHECK(schema_from_json(&host_report_schema, json, arena, &report, &error) == ERROR_OK, "%s",
              error.message);
        lessee_complete(self, view_reader(view), &report, arena);
        CHECK(view_host_orders(view, &report, &orders, &error) == ERROR_OK, "%s", error.message);
        if (orders.differs)
            propose("host.report", &(struct host_reports){&report, 1});
        struct view *after = view_open(story.fixture->fsm);
        lessee_obey(self, view_reader(after), report.host_id, &orders, arena);
        view_close(after);
        host_orders_done(&orders);
        json_decref(json);
    }
}

/** From now on, the story's hosts are these. They run web 0.1.0. */
static inline void lessees_begin(void)
{
    lessees.dead_versions = "";
    for (uint32_t i = 0; i < story.host_count; i++)
        lessees.all[i] = (struct lessee){.version = "0.1.0",
                                         .served = "0.1.0",
                                         .offer_id = "",
                                         .agent_version = AUTONOMY_VERSION,
                                         .environment = "prod",
                                         .proof = HOST_PROOF_INVITED};
    story.report = report_lessees;
    pass_steps(2);
}

static inline uint32_t count_lessees_serving(const char *version)
{
    uint32_t count = 0;
    for (const struct lessee *each = lessees.all; each < lessees.all + story.host_count; each++)
        count += !each->is_down && strcmp(each->version, version) == 0;
    return count;
}
