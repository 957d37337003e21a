#include "chaos/model/rest.h"

#include <stdlib.h>

#include "base/check.h"
#include "chaos/model/promises.h"

struct mark {
    uint32_t group;      /* states that are being searched together have the same */
    uint32_t order, low; /* of Tarjan's algorithm; order 0: not met yet */
    uint32_t edges_done;
    uint32_t place; /* in its component */
};

/** Some states, in a list of those that are still to be searched. */
struct part {
    uint32_t *states, count;
    struct part *next;
};

struct search {
    struct graph *graph;
    bool has_operator;
    struct mark *marks;
    uint32_t *open, *path; /* two stacks: states whose component isn't finished, and those being visited */
    uint32_t open_count, depth, met_count, group_count;
    struct part *parts;
    uint64_t resting_count;
};

static bool is_used(const struct search *self, const struct edge *edge)
{
    return self->has_operator || (BIT(edge->class) & OPERATOR_CLASSES) == 0;
}

/** @param edge  NULL: the first one is wanted @return the state's next edge that is used; NULL: there is none */
static const struct edge *next_edge(const struct search *self, uint32_t state, const struct edge *edge)
{
    const struct graph *graph = self->graph;
    size_t at = edge == NULL ? graph->first_edges[state] : (size_t)(edge - graph->edges) + 1;
    while (at < graph->first_edges[state + 1] && !is_used(self, &graph->edges[at]))
        at++;
    return at < graph->first_edges[state + 1] ? &graph->edges[at] : NULL;
}

#define EACH_EDGE(edge, self, state)                                                                         \
    for (const struct edge *(edge) = NULL; ((edge) = next_edge(self, state, edge)) != NULL;)

static void note_failure(const struct search *self, const char *promise, uint32_t state)
{
    struct failure *failure = &self->graph->failure;
    if (promise != NULL && (failure->promise == NULL || state < failure->state))
        *failure = (struct failure){.promise = promise, .state = state};
}

static void judge_state(struct search *self, uint32_t number)
{
    const struct state state = graph_read_state(self->graph, number);
    self->resting_count++;
    note_failure(self, promises_judge_rest(&state, self->has_operator), number);
}

static void add_part(struct search *self, uint32_t *states, uint32_t count)
{
    struct part *part = memory_new(sizeof *part);
    *part = (struct part){.count = count, .next = self->parts};
    part->states = states;
    self->parts = part;
}

/* --- one component --- */

/** One host in one state; the last of a state is the cluster. Sorting renames hosts, so those that a step connects are joined. */
struct actor {
    uint32_t root;
    uint32_t enabled;              /* classes of its steps in this state */
    uint32_t taken, ever_disabled; /* of a root: anywhere in the component */
};

struct component {
    const uint32_t *states;
    uint32_t count, group, width; /* width: actors in each state */
    struct actor *actors;
};

static struct actor *find_root(const struct component *self, uint32_t actor)
{
    struct actor *actors = self->actors;
    while (actors[actor].root != actor) {
        actors[actor].root = actors[actors[actor].root].root;
        actor = actors[actor].root;
    }
    return &actors[actor];
}

static void join_actors(const struct search *search, const struct component *self, uint32_t place,
                        const struct edge *edge)
{
    for (uint32_t i = 0; i < self->width; i++) {
        const uint32_t renamed = i == setup.hosts ? i : (uint32_t)edge->places >> 2 * i & 3u;
        const uint32_t other = find_root(self, search->marks[edge->to].place * self->width + renamed)->root;
        find_root(self, place * self->width + i)->root = other;
    }
}

static void follow_actors(const struct search *search, const struct component *self)
{
    const uint32_t actor_count = self->count * self->width;
    for (uint32_t i = 0; i < actor_count; i++)
        self->actors[i].root = i;
    for (uint32_t place = 0; place < self->count; place++)
        EACH_EDGE (edge, search, self->states[place]) {
            struct actor *actor = &self->actors[place * self->width + edge->host];
            actor->enabled |= BIT(edge->class);
            if (search->marks[edge->to].group != self->group)
                continue;
            actor->taken |= BIT(edge->class);
            join_actors(search, self, place, edge);
        }
    for (uint32_t i = 0; i < actor_count; i++) {
        struct actor *root = find_root(self, i);
        root->taken |= self->actors[i].taken;
        root->ever_disabled |= ~self->actors[i].enabled;
    }
}

/** Could a run stay in the component although some step is always possible, and never taken? */
static bool is_weakly_fair(const struct component *self)
{
    for (uint32_t i = 0; i < self->count * self->width; i++) {
        const struct actor *root = find_root(self, i);
        if ((root->taken | root->ever_disabled) != UINT32_MAX)
            return false;
    }
    return true;
}

/** A fair run can't return to this state for ever, since it offers a strongly fair step that leaves the component. */
static bool starves_step(const struct component *self, uint32_t place)
{
    for (uint32_t i = place * self->width; i < (place + 1) * self->width; i++)
        if ((self->actors[i].enabled & ~find_root(self, i)->taken & STRONG_CLASSES) != 0)
            return true;
    return false;
}

static void judge_cycle(struct search *search, const struct component *self)
{
    for (const uint32_t *state = self->states; state < self->states + self->count; state++) {
        judge_state(search, *state);
        EACH_EDGE (edge, search, *state)
            if (!search->has_operator && search->marks[edge->to].group == self->group && edge->stops_worker)
                note_failure(search, "2-rest: serving workers are stopped again and again", *state);
    }
}

static void judge_fairness(struct search *search, const struct component *self)
{
    uint32_t *kept = memory_new(self->count * sizeof *kept), kept_count = 0;
    for (uint32_t place = 0; place < self->count; place++)
        if (!starves_step(self, place))
            kept[kept_count++] = self->states[place];
    if (kept_count == self->count)
        judge_cycle(search, self);
    if (kept_count > 0 && kept_count < self->count) /* the others may still have a cycle */
        add_part(search, kept, kept_count);
    else
        free(kept);
}

static void judge_component(struct search *self, const uint32_t *states, uint32_t count)
{
    bool has_cycle = count > 1;
    EACH_EDGE (edge, self, states[0])
        has_cycle |= edge->to == states[0];
    if (next_edge(self, states[0], NULL) == NULL)
        judge_state(self, states[0]);
    if (!has_cycle)
        return;
    const struct component component = {
        .states = states,
        .count = count,
        .group = ++self->group_count,
        .width = setup.hosts + 1,
        .actors = memory_zero((size_t)count * (setup.hosts + 1), sizeof(struct actor))};
    for (uint32_t place = 0; place < count; place++) {
        self->marks[states[place]].group = component.group;
        self->marks[states[place]].place = place;
    }
    follow_actors(self, &component);
    if (is_weakly_fair(&component))
        judge_fairness(self, &component);
    free(component.actors);
}

/* --- Tarjan's algorithm, without recursion. A finished component leaves its group. --- */

static void enter_state(struct search *self, uint32_t state)
{
    self->marks[state].order = self->marks[state].low = ++self->met_count;
    self->open[self->open_count++] = self->path[self->depth++] = state;
}

static void lower_mark(struct mark *mark, uint32_t order)
{
    mark->low = order < mark->low ? order : mark->low;
}

static void leave_state(struct search *self, uint32_t state)
{
    const uint32_t end = self->open_count;
    if (--self->depth > 0)
        lower_mark(&self->marks[self->path[self->depth - 1]], self->marks[state].low);
    if (self->marks[state].low != self->marks[state].order)
        return;
    do
        self->marks[self->open[--self->open_count]].group = 0;
    while (self->open[self->open_count] != state);
    judge_component(self, self->open + self->open_count, end - self->open_count);
}

static void take_step(struct search *self, uint32_t group)
{
    const uint32_t state = self->path[self->depth - 1];
    const size_t at = self->graph->first_edges[state] + self->marks[state].edges_done++;
    if (at == self->graph->first_edges[state + 1]) {
        leave_state(self, state);
        return;
    }
    const struct edge *edge = &self->graph->edges[at];
    if (!is_used(self, edge) || self->marks[edge->to].group != group)
        return;
    if (self->marks[edge->to].order == 0)
        enter_state(self, edge->to);
    else
        lower_mark(&self->marks[state], self->marks[edge->to].order);
}

static void search_part(struct search *self, const struct part *part)
{
    const uint32_t group = ++self->group_count;
    self->met_count = 0;
    for (uint32_t i = 0; i < part->count; i++)
        self->marks[part->states[i]] = (struct mark){.group = group};
    for (uint32_t i = 0; i < part->count; i++) {
        if (self->marks[part->states[i]].order == 0)
            enter_state(self, part->states[i]);
        while (self->depth > 0)
            take_step(self, group);
    }
}

static void search_all(struct search *self, bool has_operator)
{
    uint32_t *all = memory_new(self->graph->count * sizeof *all);
    for (uint32_t state = 0; state < self->graph->count; state++)
        all[state] = state;
    self->has_operator = has_operator;
    add_part(self, all, self->graph->count);
    while (self->parts != NULL) {
        struct part *part = self->parts;
        self->parts = part->next;
        search_part(self, part);
        free(part->states);
        free(part);
    }
}

uint64_t rest_check(struct graph *graph)
{
    struct search self = {.graph = graph,
                          .marks = memory_zero(graph->count, sizeof *self.marks),
                          .open = memory_new(graph->count * sizeof *self.open),
                          .path = memory_new(graph->count * sizeof *self.path)};
    if (graph->failure.promise == NULL)
        search_all(&self, false);
    if (graph->failure.promise == NULL)
        search_all(&self, true);
    free(self.marks);
    free(self.open);
    free(self.path);
    return self.resting_count;
}
