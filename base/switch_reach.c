#include "base/switch_reach.h"

#include <jansson.h>

static void add_keys(json_t *set, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        json_object_set_new(set, json_string_value(json_array_get(names, i)), json_true());
}

static json_t *list_first_keys(json_t *set)
{
    json_t *names = json_array();
    for (void *at = json_object_iter(set); at != NULL && json_array_size(names) < SWITCH_REACH_NAMED_MAX;
         at = json_object_iter_next(set, at))
        json_array_append_new(names, json_string(json_object_iter_key(at)));
    return names;
}

/* A host that has changed nodes is listed by both for a while. */
json_t *switch_reach_list_heard(const json_t *rows)
{
    json_t *heard = json_object();
    for (size_t i = 0; i < json_array_size(rows); i++)
        add_keys(heard, json_object_get(json_array_get(rows, i), "heard"));
    return heard;
}

/* One node is enough, since a switch can be turned on without the other nodes, but not turned off. */
static bool is_active_anywhere(const json_t *rows)
{
    bool is_active = false;
    for (size_t i = 0; i < json_array_size(rows); i++)
        is_active |= json_is_true(json_object_get(json_array_get(rows, i), "active"));
    return is_active;
}

struct sum {
    bool is_active, have_nodes_agreed;
    json_t *lagging;    /* a set of hosts */
    json_int_t unnamed; /* further hosts that lag */
    json_int_t clients, clients_behind;
};

/* What a node that lacks the switch has told its hosts and programs is out of date, however recent it is. */
static void add_row(struct sum *self, json_t *row)
{
    const json_t *lagging = json_object_get(row, "lagging");
    const json_int_t clients = json_integer_value(json_object_get(row, "clients"));
    const bool agrees = json_object_get(row, "problem") == NULL &&
                        json_is_true(json_object_get(row, "active")) == self->is_active;
    self->have_nodes_agreed &= agrees;
    self->clients += clients;
    self->clients_behind += agrees ? json_integer_value(json_object_get(row, "behind")) : clients;
    add_keys(self->lagging, agrees ? lagging : json_object_get(row, "heard"));
    if (agrees)
        self->unnamed +=
            json_integer_value(json_object_get(row, "hosts_behind")) - (json_int_t)json_array_size(lagging);
    json_array_clear(json_object_get(row, "heard"));
}

json_t *switch_reach_sum(json_t *rows, json_t *unheard)
{
    struct sum sum = {
        .is_active = is_active_anywhere(rows), .have_nodes_agreed = true, .lagging = json_object()};
    json_t *heard = switch_reach_list_heard(rows), *missing = json_object(), *silent = json_array();
    for (size_t i = 0; i < json_array_size(rows); i++)
        add_row(&sum, json_array_get(rows, i));
    for (void *at = json_object_iter(unheard); at != NULL; at = json_object_iter_next(unheard, at))
        if (json_is_true(json_object_iter_value(at)))
            json_array_append_new(silent, json_string(json_object_iter_key(at)));
        else
            json_object_set_new(missing, json_object_iter_key(at), json_true());
    const json_int_t heard_count = (json_int_t)json_object_size(heard),
                     told_behind = (json_int_t)json_object_size(sum.lagging) + sum.unnamed,
                     behind = told_behind < heard_count ? told_behind : heard_count;
    const bool has_arrived =
        sum.have_nodes_agreed && told_behind + sum.clients_behind == 0 && json_object_size(missing) == 0;
    json_t *answer = json_pack(
        "{s:b, s:b, s:b, s:I, s:I, s:I, s:o, s:o, s:I, s:o, s:I, s:I, s:O}", "active", sum.is_active,
        "everywhere", has_arrived && json_array_size(silent) == 0, "has_arrived", has_arrived, "hosts",
        heard_count + (json_int_t)json_object_size(unheard), "hosts_reached", heard_count - behind,
        "hosts_behind", behind, "lagging", list_first_keys(sum.lagging), "missing_hosts",
        list_first_keys(missing), "silent_hosts", (json_int_t)json_array_size(silent), "silent_host_ids",
        silent, "clients", sum.clients, "clients_behind", sum.clients_behind, "nodes", rows);
    json_decref(sum.lagging);
    json_decref(missing);
    json_decref(heard);
    return answer;
}
