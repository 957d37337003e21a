/* Hosts that act as agents of 0.6.0 do: they ask for a lease before they stop a worker, ask for a rescue, and obey a drain.
 * Unlike those of story.h, they remember what they run. Each has the worker `web`, and may have a neighbour `db`. */
#pragma once

#include <inttypes.h>

#include "base/maintenance.h"
#include "story.h"

struct lessee {
    const char *version, *served, *offer_id;
    uint32_t lease, exits; /* `lease` numbers its open request; 0: none */
    enum drain_progress drain;
    bool has_failed, is_down, is_offline, is_sick, has_broken_drain, fails_requests;
    bool has_db, is_db_down;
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
    const char *facts = TEXT_OF("{'installed': '%s', 'health': '%s', 'failure': '%s'}", self->version,
                                self->is_down ? "unhealthy" : "healthy", self->has_failed ? "start" : "none");
    const char *web = TEXT_OF(
        "{'name': 'web', '%s': '%s', 'offer_id': '%s', 'failed': %s, 'lease': %u, 'facts': %s, "
        "'worker': {'runs': true, 'exits': %u, 'recent': {'usage': {'requests': 1000, 'errors': %u}}}}",
        self->is_down ? "on" : "version", self->version, self->offer_id, self->has_failed ? "true" : "false",
        self->lease, facts, self->exits, self->fails_requests ? 900u : 0u);
    return with_double_quotes(
        TEXT_OF("{'host_id': 'h%u', 'agent_version': '0.6.0', 'incarnation': 'a', 'seen': %" PRIu64
                ", 'drain': '%s', 'labels': {'site': '%s'}, 'artifacts': [%s%s]}",
                number, seen, drain_progress_names[self->drain], number % 2 ? "shop" : "lab", web,
                self->has_db ? db : ""));
}

static inline void lessee_switch(struct lessee *self, const char *version, const char *offer_id)
{
    self->version = TEXT_OF("%s", version);
    self->offer_id = TEXT_OF("%s", offer_id);
    self->has_failed = self->is_down = !lessee_can_start(self, version);
    self->lease = 0;
}

static inline void lessee_obey(struct lessee *self, const struct host_artifact *row,
                               const struct host_orders *orders)
{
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
    else if (has_offer || wants_rescue)
        self->lease = ++lessees.requests; /* it asks again in each step */
    else
        self->lease = 0;
}

static inline void lessee_run_worker(struct lessee *self)
{
    self->is_down = !lessee_can_start(self, self->version);
    self->exits += self->is_down && self->drain != DRAIN_FINISHED;
    self->has_failed &= self->is_down;
    self->served = self->is_down ? self->served : self->version;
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
        CHECK(schema_from_json(&host_report_schema, json, arena, &report, &error) == ERROR_OK &&
                  view_host_orders(view, &report, &orders, &error) == ERROR_OK,
              "%s", error.message);
        if (orders.differs)
            propose("host.report", &(struct host_reports){&report, 1});
        struct view *after = view_open(story.fixture->fsm);
        lessee_obey(self, host_read_artifact(view_reader(after), report.host_id, "web", arena), &orders);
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
        lessees.all[i] = (struct lessee){.version = "0.1.0", .served = "0.1.0", .offer_id = ""};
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
