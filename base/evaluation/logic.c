/* Compiling rules, and evaluating them. */
#include "base/evaluation/logic.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/evaluation/logic_internal.h"

#define COMPILED_MAX    (64u * 1024u * 1024u) /* of 64 KiB of JSON: an empty list takes two bytes of it */
#define PLACE_BYTES_MAX 200u

struct logic {
    struct arena arena;
    struct logic_node root;
};

/* --- at work --- */

void logic_problem(struct evaluation *self, const char *format, ...)
{
    char text[256];
    va_list arguments;
    if (self->problem != NULL)
        return;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    utf8_mend(text);
    self->problem = arena_text(self->arena, text, strlen(text));
}

static void give_up(struct evaluation *self, const char *why)
{
    if (self->over)
        return;
    self->over = true;
    self->problem = NULL;
    logic_problem(self, "%s", why);
}

void *logic_room(struct evaluation *self, size_t bytes)
{
    if (self->over || bytes > LOGIC_BYTES_MAX - self->bytes) {
        give_up(self, "the rule makes more than a mebibyte of texts and lists of this context");
        return NULL;
    }
    self->bytes += bytes;
    return arena_new(self->arena, bytes);
}

static struct logic_value run_list(struct evaluation *self, const struct logic_node *node)
{
    struct logic_value *items = logic_room(self, node->count * sizeof *items);
    for (uint32_t i = 0; items != NULL && i < node->count; i++)
        items[i] = logic_run(self, &node->arguments[i]);
    return (struct logic_value){.kind = LOGIC_LIST, .list = {items, items != NULL ? node->count : 0}};
}

struct logic_value logic_run(struct evaluation *self, const struct logic_node *node)
{
    if (self->over || ++self->steps > self->steps_max) {
        give_up(self, "the rules take too many steps for this context");
        return logic_null();
    }
    if (node->is_constant)
        return node->constant;
    return node->operation != NULL ? node->operation->run(self, node) : run_list(self, node);
}

/* --- compiling --- */

/* Where in the rule: "if[0].==[1]". */
struct place {
    const struct place *within;
    const char *name; /* NULL: a position in a list */
    uint32_t position;
};

struct compiler {
    struct arena *arena;
    struct error *error;
};

static void write_place(const struct place *place, struct bytes *out)
{
    if (place == NULL)
        return;
    write_place(place->within, out);
    if (place->name == NULL)
        bytes_printf(out, "[%u]", place->position);
    else
        bytes_printf(out, ".%.40s", place->name);
}

static bool refuse(struct compiler *self, const struct place *place, const char *format, ...) PRINTF(3, 4);
static bool refuse(struct compiler *self, const struct place *place, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)error_setv(self->error, ERROR_INVALID, format, arguments);
    va_end(arguments);
    SCOPED_BYTES(where, 0);
    write_place(place, &where);
    if (where.length > 0) {
        const int length = (int)(where.length < PLACE_BYTES_MAX ? where.length : PLACE_BYTES_MAX) - 1;
        (void)error_prefix(self->error, "%.*s", length, (const char *)where.data + 1);
    }
    return false;
}

static bool compile(struct compiler *self, const json_t *json, const struct place *place,
                    struct logic_node *out);

/* The elements of a list, each a rule; as one constant when all of them are. */
static bool compile_items(struct compiler *self, const json_t *list, const struct place *place,
                          struct logic_node *out)
{
    const uint32_t count = (uint32_t)json_array_size(list);
    struct logic_node *items = arena_new(self->arena, count * sizeof *items);
    out->arguments = items;
    out->count = count;
    for (uint32_t i = 0; i < count; i++) {
        const struct place here = {.within = place, .position = i};
        if (!compile(self, json_array_get(list, i), &here, &items[i]))
            return false;
    }
    return true;
}

static void fold_constants(struct compiler *self, struct logic_node *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (!list->arguments[i].is_constant)
            return;
    struct logic_value *items = arena_new(self->arena, list->count * sizeof *items);
    for (uint32_t i = 0; i < list->count; i++)
        items[i] = list->arguments[i].constant;
    list->is_constant = true;
    list->constant = (struct logic_value){.kind = LOGIC_LIST, .list = {items, list->count}};
}

static struct logic_value constant_of(struct compiler *self, const json_t *json)
{
    struct logic_value value = logic_of_json(json);
    if (json_is_string(json)) /* the JSON goes */
        value.text = span_of(arena_text(self->arena, json_string_value(json), json_string_length(json)),
                             json_string_length(json));
    return value;
}

/* A list without rules and lists in it: it may be long, and each flag has a copy. */
static bool compile_plain_list(struct compiler *self, const json_t *list, struct logic_node *out)
{
    const json_t *item;
    size_t i;
    json_array_foreach(list, i, item)
    {
        if (json_is_object(item) || json_is_array(item))
            return false;
    }
    struct logic_value *items = arena_new(self->arena, json_array_size(list) * sizeof *items);
    json_array_foreach(list, i, item)
    {
        items[i] = constant_of(self, item);
    }
    out->is_constant = true;
    out->constant =
        (struct logic_value){.kind = LOGIC_LIST, .list = {items, (uint32_t)json_array_size(list)}};
    return true;
}

static bool check_count(struct compiler *self, const struct place *place, const struct logic_node *node)
{
    const uint32_t least = node->operation->arguments_min, most = node->operation->arguments_max;
    if (node->count >= least && node->count <= most)
        return true;
    const uint32_t bound = node->count < least ? least : most;
    return refuse(self, place, "it takes %s%u argument%s, not %u",
                  least == most    ? ""
                  : bound == least ? "at least "
                                   : "at most ",
                  bound, bound == 1 ? "" : "s", node->count);
}

static bool compile_operation(struct compiler *self, const json_t *json, const struct place *place,
                              struct logic_node *out)
{
    if (json_object_size(json) != 1)
        return refuse(self, place,
                      "a rule is an object with one operator, such as {\"var\": \"email\"}; this has %zu",
                      json_object_size(json));
    void *iterator = json_object_iter((json_t *)(uintptr_t)json);
    const char *name = json_object_iter_key(iterator);
    const json_t *given = json_object_iter_value(iterator);
    const struct logic_operator *operation = logic_operator_find(name);
    const struct place here = {.within = place, .name = name};
    if (operation == NULL)
        return refuse(self, place, "unknown operator \"%.64s\"", name);
    out->operation = operation;
    if (json_is_array(given)) {
        if (!compile_items(self, given, &here, out))
            return false;
    } else { /* {"!": X} is short for {"!": [X]} */
        struct logic_node *only = arena_new(self->arena, sizeof *only);
        out->arguments = only;
        out->count = 1;
        if (!compile(self, given, &here, only))
            return false;
    }
    if (!check_count(self, &here, out))
        return false;
    const char *problem = operation->check != NULL ? operation->check(out) : NULL;
    return problem == NULL || refuse(self, &here, "%s", problem);
}

static bool compile(struct compiler *self, const json_t *json, const struct place *place,
                    struct logic_node *out)
{
    if (json_is_object(json))
        return compile_operation(self, json, place, out);
    if (!json_is_array(json)) {
        out->is_constant = true;
        out->constant = constant_of(self, json);
        return true;
    }
    if (compile_plain_list(self, json, out))
        return true;
    if (!compile_items(self, json, place, out))
        return false;
    fold_constants(self, out);
    return true;
}

enum error_code logic_compile(const struct json_t *rule, struct logic **out, struct error *error)
{
    struct logic *self = memory_zero(1, sizeof *self);
    struct error own = {0};
    arena_init(&self->arena, COMPILED_MAX);
    struct compiler compiler = {.arena = &self->arena, .error = error != NULL ? error : &own};
    if (!compile(&compiler, rule, NULL, &self->root)) {
        logic_free(self);
        return compiler.error->code;
    }
    *out = self;
    return ERROR_OK;
}

void logic_free(struct logic *self)
{
    if (self == NULL)
        return;
    arena_done(&self->arena);
    free(self);
}

/* --- results --- */

/* In the arena when it has to be made. */
static const char *result_of(struct evaluation *self, const struct logic_value *value)
{
    if (value->kind == LOGIC_NULL)
        return NULL;
    if (logic_is_list(value) || value->kind == LOGIC_JSON) {
        logic_problem(self, "the rule ends with a list or an object, not with the name of a variant");
        return NULL;
    }
    const struct span text = logic_to_text(self, value);
    return arena_text(self->arena, text.data, text.bytes);
}

struct results {
    struct evaluation scratch;
    logic_result_fn *visit;
    void *context;
};

static bool visit_results(void *context, const struct logic_node *node)
{
    struct results *results = context;
    if (node->is_constant) {
        const char *result = result_of(&results->scratch, &node->constant);
        return result == NULL || results->visit(results->context, result);
    }
    return node->operation == NULL || node->operation->results == NULL ||
           node->operation->results(node, visit_results, results);
}

bool logic_results(const struct logic *self, logic_result_fn *visit, void *context)
{
    SCOPED_ARENA(arena, COMPILED_MAX);
    struct results results = {.scratch = {.arena = &arena}, .visit = visit, .context = context};
    return visit_results(&results, &self->root);
}

struct logic_outcome logic_evaluate(const struct logic *self, const struct logic_subject *subject,
                                    struct arena *arena)
{
    const uint32_t *left = subject->steps_left;
    struct evaluation evaluation = {.subject = subject,
                                    .arena = arena,
                                    .steps_max =
                                        left != NULL && *left < LOGIC_STEPS_MAX ? *left : LOGIC_STEPS_MAX,
                                    .data = logic_of_json(subject->context)};
    const struct logic_value value = logic_run(&evaluation, &self->root);
    const char *result = evaluation.over ? NULL : result_of(&evaluation, &value);
    if (left != NULL)
        *subject->steps_left -= evaluation.steps < *left ? evaluation.steps : *left;
    return (struct logic_outcome){.result = evaluation.over ? NULL : result, .problem = evaluation.problem};
}
