#include "node/fleet/reach.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "fsm/incident/incident.h"
#include "node/client/canvass.h"
#include "node/requests/change.h"
#include "node/requests/status.h"

#define ROUND_MS         1000u /* from the end of one round to the next */
#define ASK_MS           3000u
#define ANSWER_BYTES_MAX (16u << 20)

struct reach {
    struct service *service;
    struct arena arena;             /* of the round */
    char after[NAME_BYTES_MAX + 1]; /* the switch of the last one */
    struct switch_reach known;      /* what the state has of it */
    const char *node;               /* this one, while a round lasts; else NULL */
    json_t *fleet;                  /* its answer; NULL: there is none */
    struct canvass canvass;
    bool proposing;
    uint64_t next_ms;
    uint64_t idle_index; /* at which there was nothing to ask */
};

/* --- what the answers add up to --- */

static uint64_t count_of(const json_t *answer, const char *member)
{
    const json_int_t count = json_integer_value(json_object_get(answer, member));
    return count > 0 && count <= UINT32_MAX ? (uint64_t)count : 0;
}

static void add_name(struct arena *arena, const char **list, const char *name)
{
    if (name_valid(name))
        *list = *list == NULL ? name : arena_printf(arena, "%s, %s", *list, name);
}

static struct switch_reach sum_up(struct reach *self)
{
    const json_t *fleet = self->fleet, *nodes = json_object_get(fleet, "nodes"),
                 *lagging = json_object_get(fleet, "lagging");
    const uint64_t heard = count_of(fleet, "hosts_reached") + count_of(fleet, "hosts_behind");
    struct switch_reach sum = {.name = self->known.name,
                               .activated_ms = self->known.activated_ms,
                               .found_ms = self->known.found_ms,
                               .hosts = heard,
                               .programs = count_of(fleet, "clients"),
                               .behind = count_of(fleet, "hosts_behind") + count_of(fleet, "clients_behind"),
                               .unheard = amount_above(count_of(fleet, "hosts"), heard),
                               .no_answer = fleet == NULL ? self->node : NULL};
    uint32_t named = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *row = json_array_get(nodes, i);
        const char *node = json_string_value(json_object_get(row, "node"));
        if (json_object_get(row, "problem") != NULL) {
            add_name(&self->arena, &sum.no_answer, node);
        } else if (!json_is_true(json_object_get(row, "active"))) {
            sum.behind++;
            if (named++ < REACH_NAMED_MAX)
                add_name(&self->arena, &sum.lagging, node);
        }
    }
    for (size_t i = 0; i < json_array_size(lagging) && named++ < REACH_NAMED_MAX; i++)
        add_name(&self->arena, &sum.lagging, json_string_value(json_array_get(lagging, i)));
    return sum;
}

/* --- a round --- */

static void forget_round(struct reach *self)
{
    json_decref(self->fleet);
    self->fleet = NULL;
    self->node = NULL;
    arena_clear(&self->arena);
}

static void on_proposed(void *context, const struct outcome *outcome)
{
    struct reach *self = context;
    (void)outcome; /* what the log didn't take is found again */
    self->proposing = false;
}

static void end_round(struct reach *self)
{
    const struct switch_reach sum = sum_up(self);
    json_t *found = schema_to_json(&switch_reach_schema, &sum),
           *known = schema_to_json(&switch_reach_schema, &self->known);
    if (self->known.found_ms == 0 || !json_equal(found, known)) {
        self->proposing = true;
        change_by_node(self->service, OWN_COMMAND(incident_reach_command, sum), "", on_proposed, self);
    }
    json_decref(found);
    json_decref(known);
}

static void on_answer(void *context, uint32_t place, const struct canvass_answer *answer)
{
    struct reach *self = context;
    (void)place;
    if (answer->is_ok && text_same(json_string_value(json_object_get(answer->json, "node")), self->node))
        self->fleet = json_incref(json_object_get(answer->json, "fleet"));
    agenda_note_news(&self->service->agenda);
}

static void ask_node(struct reach *self, const struct member_row *row)
{
    struct error error = {0};
    const struct client_request request = {
        .base = row->url,
        .path = arena_printf(&self->arena, "/v1/kill-switches/%s/reach?fleet=true", self->known.name),
        .answer_bytes_max = ANSWER_BYTES_MAX,
        .timeout_ms = ASK_MS};
    self->node = arena_printf(&self->arena, "%s", row->name);
    (void)!canvass_ask(&self->canvass, self->service->client, 0, &request, &error);
}

static void begin_round(struct reach *self)
{
    struct service *service = self->service;
    struct view *view = state_view(service->state);
    const struct reader reader = view_reader(view);
    const bool found = switch_reach_next(reader, self->after, &self->arena, &self->known) ||
                       (self->after[0] != '\0' && switch_reach_next(reader, "", &self->arena, &self->known));
    self->idle_index = found ? 0 : view_index(view);
    state_view_close(service->state, view);
    text_print(self->after, sizeof self->after, "%s", found ? self->known.name : "");
    for (const struct member_row *row = NULL; found && (row = members_next(&service->members, row)) != NULL;)
        if (row->node_id == service->now.node_id)
            ask_node(self, row);
}

/* --- life --- */

void reach_turn(struct reach *self)
{
    const struct service *service = self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    if (self->proposing || (self->node == NULL && now_ms < self->next_ms) || !canvass_is_over(&self->canvass))
        return;
    const bool is_due = service->joined && !service->stopping && !service->copy && leads(service);
    const bool has_answers = self->node != NULL;
    if (is_due && has_answers)
        end_round(self);
    forget_round(self);
    if (is_due && !has_answers && service->applied_index != self->idle_index)
        begin_round(self);
    self->next_ms = now_ms + ROUND_MS;
}

struct reach *reach_open(struct service *service)
{
    struct reach *self = memory_zero(1, sizeof *self);
    self->service = service;
    canvass_init(&self->canvass, on_answer, self);
    arena_init(&self->arena, INCIDENT_ARENA_BYTES);
    return self;
}

void reach_close(struct reach *self)
{
    if (self == NULL)
        return;
    forget_round(self); /* the client has ended its calls */
    arena_done(&self->arena);
    free(self);
}
