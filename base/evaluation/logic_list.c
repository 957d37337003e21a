/* Operators on lists. Inside map, filter, all, some, none and reduce `var` sees the element, not the context. */
#include <string.h>

#include "base/evaluation/logic_internal.h"

static struct logic_value list_of(const struct logic_value *items, uint32_t count)
{
    return (struct logic_value){.kind = LOGIC_LIST, .list = {items, count}};
}

static struct logic_value run_with(struct evaluation *self, const struct logic_node *rule,
                                   struct logic_value data)
{
    const struct evaluation before = *self;
    self->data = data;
    self->current = self->accumulator = NULL;
    const struct logic_value value = logic_run(self, rule);
    self->data = before.data;
    self->current = before.current;
    self->accumulator = before.accumulator;
    return value;
}

struct logic_value logic_map(struct evaluation *self, const struct logic_node *node)
{
    const struct logic_value list = logic_run(self, &node->arguments[0]);
    const uint32_t count = logic_list_count(&list);
    struct logic_value *out = logic_room(self, count * sizeof *out);
    for (uint32_t i = 0; out != NULL && i < count; i++)
        out[i] = run_with(self, &node->arguments[1], logic_list_at(&list, i));
    return list_of(out, out != NULL ? count : 0);
}

struct logic_value logic_filter(struct evaluation *self, const struct logic_node *node)
{
    const struct logic_value list = logic_run(self, &node->arguments[0]);
    const uint32_t count = logic_list_count(&list);
    struct logic_value *out = logic_room(self, count * sizeof *out);
    uint32_t kept = 0;
    for (uint32_t i = 0; out != NULL && i < count; i++) {
        const struct logic_value item = logic_list_at(&list, i);
        const struct logic_value passes = run_with(self, &node->arguments[1], item);
        if (logic_truth(&passes))
            out[kept++] = item;
    }
    return list_of(out, kept);
}

struct logic_value logic_reduce(struct evaluation *self, const struct logic_node *node)
{
    const struct logic_value list = logic_run(self, &node->arguments[0]);
    struct logic_value so_far = logic_run(self, &node->arguments[2]);
    const struct evaluation before = *self;
    for (uint32_t i = 0; i < logic_list_count(&list) && !self->over; i++) {
        const struct logic_value current = logic_list_at(&list, i), accumulator = so_far;
        self->current = &current;
        self->accumulator = &accumulator;
        so_far = logic_run(self, &node->arguments[1]);
    }
    self->current = before.current;
    self->accumulator = before.accumulator;
    return so_far;
}

/* @return how many elements pass; stops at the first that does when `one` is enough */
static uint32_t count_passing(struct evaluation *self, const struct logic_node *node, bool one,
                              uint32_t *total)
{
    const struct logic_value list = logic_run(self, &node->arguments[0]);
    uint32_t passing = 0;
    *total = logic_list_count(&list);
    for (uint32_t i = 0; i < *total && !self->over && !(one && passing > 0); i++) {
        const struct logic_value passes = run_with(self, &node->arguments[1], logic_list_at(&list, i));
        passing += logic_truth(&passes) ? 1 : 0;
    }
    return passing;
}

struct logic_value logic_all(struct evaluation *self, const struct logic_node *node)
{
    uint32_t total;
    const uint32_t passing = count_passing(self, node, false, &total);
    return logic_bool(total > 0 && passing == total);
}

struct logic_value logic_some(struct evaluation *self, const struct logic_node *node)
{
    uint32_t total;
    return logic_bool(count_passing(self, node, true, &total) > 0);
}

struct logic_value logic_none(struct evaluation *self, const struct logic_node *node)
{
    uint32_t total;
    return logic_bool(count_passing(self, node, true, &total) == 0);
}

struct logic_value logic_merge(struct evaluation *self, const struct logic_node *node)
{
    struct logic_value *parts = logic_room(self, node->count * sizeof *parts);
    uint32_t count = 0, at = 0;
    for (uint32_t i = 0; parts != NULL && i < node->count; i++) {
        parts[i] = logic_run(self, &node->arguments[i]);
        count += logic_is_list(&parts[i]) ? logic_list_count(&parts[i]) : 1;
    }
    struct logic_value *out = parts != NULL ? logic_room(self, count * sizeof *out) : NULL;
    for (uint32_t i = 0; out != NULL && i < node->count; i++) {
        if (!logic_is_list(&parts[i]))
            out[at++] = parts[i];
        else
            for (uint32_t j = 0; j < logic_list_count(&parts[i]); j++)
                out[at++] = logic_list_at(&parts[i], j);
    }
    return list_of(out, at);
}

static bool text_has(struct span text, struct span part)
{
    if (part.bytes == 0)
        return true;
    return text.bytes >= part.bytes && memmem(text.data, text.bytes, part.data, part.bytes) != NULL;
}

struct logic_value logic_in(struct evaluation *self, const struct logic_node *node)
{
    const struct logic_value wanted = logic_run(self, &node->arguments[0]);
    const struct logic_value place = logic_run(self, &node->arguments[1]);
    if (place.kind == LOGIC_TEXT)
        return logic_bool(wanted.kind != LOGIC_NULL && text_has(place.text, logic_to_text(self, &wanted)));
    for (uint32_t i = 0; i < logic_list_count(&place); i++) {
        const struct logic_value item = logic_list_at(&place, i);
        if (logic_same(&item, &wanted))
            return logic_bool(true);
    }
    return logic_bool(false);
}

/* --- what a context lacks --- */

static void add_missing(struct evaluation *self, const struct logic_value *keys, struct logic_value *out,
                        uint32_t *count)
{
    for (uint32_t i = 0; i < logic_list_count(keys); i++) {
        const struct logic_value key = logic_list_at(keys, i);
        const struct logic_value value = logic_find(&self->data, logic_to_text(self, &key));
        if (value.kind == LOGIC_NULL || (value.kind == LOGIC_TEXT && value.text.bytes == 0))
            out[(*count)++] = key;
    }
}

struct logic_value logic_missing(struct evaluation *self, const struct logic_node *node)
{
    struct logic_value keys = logic_merge(self, node),
                       *out = logic_room(self, logic_list_count(&keys) * sizeof *out);
    uint32_t count = 0;
    if (out != NULL)
        add_missing(self, &keys, out, &count);
    return list_of(out, count);
}

struct logic_value logic_missing_some(struct evaluation *self, const struct logic_node *node)
{
    const struct logic_value needed = logic_run(self, &node->arguments[0]);
    const struct logic_value keys = logic_run(self, &node->arguments[1]);
    const uint32_t total = logic_list_count(&keys);
    struct logic_value *out = logic_room(self, total * sizeof *out);
    uint32_t count = 0;
    if (out != NULL)
        add_missing(self, &keys, out, &count);
    return list_of(out, (double)(total - count) >= logic_to_number(&needed) ? 0 : count);
}
