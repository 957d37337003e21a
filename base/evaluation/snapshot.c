#include "base/evaluation/snapshot.h"

#include <jansson.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/evaluation/logic.h"
#include "base/evaluation/rule.h"
#include "base/limits.h"
#include "base/schema/json_text.h"

#define FLAG_BYTES_MAX (16u * 1024u * 1024u) /* one flag compiled */

/* A value as it stands in an answer. */
struct choice {
    const char *variant; /* every value has one */
    const char *value;   /* JSON; NULL: none */
};

/* One flag, compiled: the same one in each snapshot until it changes. */
struct compiled {
    atomic_uint holders;
    char key[NAME_BYTES_MAX + 1];
    struct span source; /* what a change is told by */
    struct arena arena;
    bool off, has_needs, has_fractions;
    struct choice set, fallback, safe;
    struct choice *variants;
    size_t variant_count;
    struct logic *logic;
    const char *metadata; /* members, without braces; "": none */
};

struct held {
    struct compiled *flag;
    char switch_name[NAME_BYTES_MAX + 1]; /* that covers it; "": none */
    char *more_switches;
};

struct flag_snapshot {
    atomic_uint holders;
    size_t count, room;
    struct held *flags; /* in the order of their keys */
};

/* --- one flag --- */

static void compiled_release(struct compiled *self)
{
    if (atomic_fetch_sub(&self->holders, 1) > 1)
        return;
    logic_free(self->logic);
    arena_done(&self->arena);
    free(self);
}

static const char *keep_json(struct compiled *self, const json_t *json)
{
    if (json == NULL || json_is_null(json))
        return NULL;
    SCOPED_BYTES(text, 0);
    CHECK(json_text(json, JSON_COMPACT | JSON_ENCODE_ANY, &text), "a value of flag %s has no text",
          self->key);
    return arena_text(&self->arena, (const char *)text.data, text.length);
}

/* Python and Java refuse a whole number where the program asks for a float, so 0 is written as 0.0 beside 0.5. */
static const char *keep_value(struct compiled *self, const json_t *value)
{
    json_t *real = self->has_fractions && json_is_integer(value) ? json_real(json_number_value(value)) : NULL;
    const char *kept = keep_json(self, real != NULL ? real : value);
    json_decref(real);
    return kept;
}

static bool has_fractions(const struct flag_terms *terms)
{
    bool found = json_is_real(terms->set) || json_is_real(terms->fallback) || json_is_real(terms->safe);
    const char *name;
    json_t *value;
    json_object_foreach(json_object_get(terms->definition, "variants"), name, value)
    {
        found |= json_is_real(value);
    }
    return found;
}

static const struct choice *variant_of(const struct compiled *self, const char *name)
{
    for (size_t i = 0; i < self->variant_count; i++)
        if (strcmp(self->variants[i].variant, name) == 0)
            return &self->variants[i];
    return NULL;
}

/* Python and Ruby use no value that comes without a variant. One that has none gets the name that it has in the hosts' file.
 * @param spare  that name, unless a variant has it */
static const char *name_value(struct compiled *self, const char *value, const char *spare)
{
    const char *name = spare;
    if (value == NULL)
        return NULL;
    for (size_t i = 0; i < self->variant_count; i++)
        if (strcmp(self->variants[i].value, value) == 0)
            return self->variants[i].variant;
    if (self->safe.variant != NULL && strcmp(self->safe.value, value) == 0)
        return self->safe.variant;
    for (unsigned i = 2; variant_of(self, name) != NULL; i++)
        name = arena_printf(&self->arena, "%s-%u", spare, i);
    return name;
}

static void add_variant(struct compiled *self, const char *name, const char *value)
{
    if (value != NULL)
        self->variants[self->variant_count++] =
            (struct choice){arena_text(&self->arena, name, strlen(name)), value};
}

static void take_rule(struct compiled *self, const json_t *definition)
{
    struct error error = {0};
    if (rule_compile(json_object_get(definition, "targeting"), json_object_get(definition, RULE_EVALUATORS),
                     NULL, &self->logic, &error) == ERROR_OK)
        return;
    json_t *problem = json_string(error.message); /* another build has checked it */
    const char *text = keep_json(self, problem);
    self->metadata = arena_printf(&self->arena, "%s%s\"problem\":%s", self->metadata,
                                  self->metadata[0] != '\0' ? "," : "", text != NULL ? text : "\"\"");
    json_decref(problem);
}

static void take_definition(struct compiled *self, const json_t *definition)
{
    json_t *variants = json_object_get(definition, "variants"), *value;
    const char *name, *metadata = keep_json(self, json_object_get(definition, "metadata"));
    self->variants = arena_new(&self->arena, (json_object_size(variants) + 1) * sizeof *self->variants);
    json_object_foreach(variants, name, value)
    {
        add_variant(self, name, keep_value(self, value));
    }
    if (metadata != NULL && strlen(metadata) > 2)
        self->metadata = arena_text(&self->arena, metadata + 1, strlen(metadata) - 2);
    take_rule(self, definition);
}

static void take_terms(struct compiled *self, const struct flag_terms *terms)
{
    self->metadata = "";
    self->off = terms->off;
    self->has_needs = json_object_size(json_object_get(terms->definition, "needs")) > 0;
    self->has_fractions = has_fractions(terms);
    self->set.value = keep_value(self, terms->set);
    self->fallback.value = keep_value(self, terms->fallback);
    self->safe.value = keep_value(self, terms->safe);
    if (terms->definition != NULL) {
        take_definition(self, terms->definition);
    } else {
        self->variants = arena_new(&self->arena, 2 * sizeof *self->variants);
        add_variant(self, "default", self->fallback.value);
        add_variant(self, "safe", self->safe.value);
    }
    const char *named = json_string_value(json_object_get(terms->definition, "defaultVariant"));
    self->safe.variant = name_value(self, self->safe.value, "safe");
    self->set.variant = name_value(self, self->set.value, "set");
    self->fallback.variant = named != NULL ? arena_text(&self->arena, named, strlen(named))
                                           : name_value(self, self->fallback.value, "default");
}

/* --- a snapshot --- */

struct flag_snapshot *flag_snapshot_new(void)
{
    struct flag_snapshot *self = memory_zero(1, sizeof *self);
    atomic_init(&self->holders, 1);
    return self;
}

void flag_snapshot_hold(struct flag_snapshot *self)
{
    atomic_fetch_add(&self->holders, 1);
}

void flag_snapshot_release(struct flag_snapshot *self)
{
    if (self == NULL || atomic_fetch_sub(&self->holders, 1) > 1)
        return;
    for (size_t i = 0; i < self->count; i++) {
        compiled_release(self->flags[i].flag);
        free(self->flags[i].more_switches);
    }
    free(self->flags);
    free(self);
}

static int compare_key(const void *key, const void *held)
{
    return strcmp(key, ((const struct held *)held)->flag->key);
}

static int compare_held(const void *a, const void *b)
{
    return strcmp(((const struct held *)a)->flag->key, ((const struct held *)b)->flag->key);
}

static struct held *find(const struct flag_snapshot *self, const char *key)
{
    return self == NULL || self->count == 0
               ? NULL
               : bsearch(key, self->flags, self->count, sizeof *self->flags, compare_key);
}

static void add(struct flag_snapshot *self, struct compiled *flag)
{
    if (self->count == self->room) {
        self->room = self->room > 0 ? self->room * 2 : 64;
        self->flags = memory_resize(self->flags, self->room * sizeof *self->flags);
    }
    self->flags[self->count++] = (struct held){.flag = flag};
}

void flag_snapshot_add(struct flag_snapshot *self, const struct flag_terms *terms, struct span source)
{
    struct compiled *flag = memory_zero(1, sizeof *flag);
    const size_t length = strlen(terms->key);
    CHECK(length < sizeof flag->key, "a flag's key of %zu bytes", length);
    atomic_init(&flag->holders, 1);
    arena_init(&flag->arena, FLAG_BYTES_MAX);
    memcpy(flag->key, terms->key, length);
    if (source.bytes > 0)
        flag->source = span_of(arena_text(&flag->arena, source.data, source.bytes), source.bytes);
    take_terms(flag, terms);
    add(self, flag);
    if (terms->switch_name != NULL)
        snprintf(self->flags[self->count - 1].switch_name, sizeof self->flags->switch_name, "%s",
                 terms->switch_name);
}

bool flag_snapshot_share(struct flag_snapshot *self, const struct flag_snapshot *from, const char *key,
                         struct span source)
{
    const struct held *known = find(from, key);
    if (known == NULL || !span_equal(known->flag->source, source))
        return false;
    atomic_fetch_add(&known->flag->holders, 1);
    add(self, known->flag);
    return true;
}

void flag_snapshot_sort(struct flag_snapshot *self)
{
    if (self->count > 0)
        qsort(self->flags, self->count, sizeof *self->flags, compare_held);
}

static void add_switch(struct held *held, const char *name)
{
    if (held->switch_name[0] == '\0')
        memcpy(held->switch_name, name, strlen(name) + 1);
    if (strcmp(held->switch_name, name) == 0)
        return;
    const size_t length = held->more_switches != NULL ? strlen(held->more_switches) : 0,
                 room = strlen(name) + 2;
    held->more_switches = memory_resize(held->more_switches, length + room);
    snprintf(held->more_switches + length, room, "%s%s", length > 0 ? "," : "", name);
}

void flag_snapshot_cover(struct flag_snapshot *self, const char *switch_name, flag_covered_fn *covered,
                         const void *context)
{
    for (size_t i = 0; i < self->count; i++)
        if (covered(context, self->flags[i].flag->key))
            add_switch(&self->flags[i], switch_name);
}

void flag_snapshot_killed(const struct flag_snapshot *self, flag_killed_fn *visit, void *context)
{
    for (size_t i = 0; i < self->count; i++) {
        const struct held *held = &self->flags[i];
        const struct flag_killed killed = {.key = held->flag->key,
                                           .switch_name = held->switch_name,
                                           .more_switches = held->more_switches,
                                           .off = held->flag->off,
                                           .variant = held->flag->safe.variant,
                                           .value = held->flag->safe.value};
        if (held->switch_name[0] != '\0')
            visit(context, &killed);
    }
}

void flag_snapshot_each_with_needs(const struct flag_snapshot *self,
                                   void (*visit)(void *context, const char *key), void *context)
{
    for (size_t i = 0; i < self->count; i++)
        if (self->flags[i].flag->has_needs)
            visit(context, self->flags[i].flag->key);
}

const char *flag_snapshot_switch(const struct flag_snapshot *self, const char *key)
{
    const struct held *held = find(self, key);
    return held != NULL ? held->switch_name : "";
}

const char *flag_snapshot_more_switches(const struct flag_snapshot *self, const char *key)
{
    const struct held *held = find(self, key);
    return held != NULL ? held->more_switches : NULL;
}

/* --- evaluating --- */

/* OFREP has no reason for "no rule matched". STATIC would tell clients that the context doesn't matter. */
#define FLAG_REASON_FALLBACK "UNKNOWN"

struct verdict {
    struct choice choice;
    const char *reason;
    const char *problem; /* in the asker's arena */
};

static struct verdict target(const struct compiled *self, const struct flag_asker *asker)
{
    const struct logic_subject subject = {.context = asker->context,
                                          .flag_key = self->key,
                                          .wall_s = asker->wall_s,
                                          .steps_left = asker->steps_left};
    const struct logic_outcome outcome = logic_evaluate(self->logic, &subject, asker->arena);
    const struct choice *choice = outcome.result != NULL ? variant_of(self, outcome.result) : NULL;
    if (choice != NULL)
        return (struct verdict){.choice = *choice, .reason = "TARGETING_MATCH"};
    const char *problem =
        outcome.result == NULL
            ? outcome.problem
            : arena_printf(asker->arena, "targeting ended with \"%.64s\", and there is no such variant",
                           outcome.result);
    return (struct verdict){.choice = self->fallback, .reason = FLAG_REASON_FALLBACK, .problem = problem};
}

/* DISABLED never comes with a value: for that reason, Go and Ruby return the default in the program's code. */
static struct verdict judge(const struct held *held, const struct flag_asker *asker)
{
    const struct compiled *flag = held->flag;
    if (flag->off)
        return (struct verdict){.reason = "DISABLED"};
    if (held->switch_name[0] != '\0')
        return (struct verdict){.choice = flag->safe,
                                .reason = flag->safe.value != NULL ? "STATIC" : "DISABLED"};
    if (flag->set.value != NULL)
        return (struct verdict){.choice = flag->set, .reason = "STATIC"};
    if (flag->logic != NULL)
        return target(flag, asker);
    return (struct verdict){.choice = flag->fallback,
                            .reason = flag->fallback.value != NULL ? "STATIC" : FLAG_REASON_FALLBACK};
}

static void append_quoted(struct bytes *out, const char *text)
{
    json_t *json = json_string(text);
    if (json == NULL || !json_text(json, JSON_ENCODE_ANY, out))
        bytes_append_text(out, "\"\"");
    json_decref(json);
}

static void append_metadata(const struct held *held, const struct verdict *verdict, const char *more,
                            struct bytes *out)
{
    const size_t before = out->length;
    bytes_append_text(out, held->flag->metadata);
    if (more[0] != '\0')
        bytes_printf(out, "%s%s", out->length > before ? "," : "", more);
    if (held->switch_name[0] != '\0') /* a name: nothing in it has to be escaped */
        bytes_printf(out, "%s\"killSwitch\":\"%s\"", out->length > before ? "," : "", held->switch_name);
    if (verdict->problem != NULL) {
        bytes_append_text(out, out->length > before ? ",\"problem\":" : "\"problem\":");
        append_quoted(out, verdict->problem);
    }
}

static void evaluate(const struct held *held, const struct flag_asker *asker, const char *more,
                     struct bytes *out)
{
    const struct held *own = find(asker->own, held->flag->key);
    held = own != NULL ? own : held;
    const struct verdict verdict = judge(held, asker);
    bytes_append_text(out, "{\"key\":\"");
    bytes_append_text(out, held->flag->key);
    bytes_append_text(out, "\",\"reason\":\"");
    bytes_append_text(out, verdict.reason);
    bytes_append_text(out, "\"");
    if (verdict.choice.value != NULL) {
        bytes_append_text(out, ",\"value\":");
        bytes_append_text(out, verdict.choice.value);
        bytes_append_text(out, ",\"variant\":");
        append_quoted(out, verdict.choice.variant);
    }
    bytes_append_text(out, ",\"metadata\":{");
    append_metadata(held, &verdict, more, out);
    bytes_append_text(out, "}}");
    arena_clear(asker->arena);
}

bool flag_snapshot_evaluate(const struct flag_snapshot *self, const char *key, const struct flag_asker *asker,
                            const char *more, struct bytes *out)
{
    const struct held *held = find(self, key);
    if (held != NULL)
        evaluate(held, asker, more, out);
    return held != NULL;
}

void flag_snapshot_evaluate_all(const struct flag_snapshot *self, const struct flag_asker *asker,
                                struct bytes *out)
{
    const char *comma = "";
    for (size_t i = 0; i < self->count; i++) {
        if (asker->sees != NULL && !asker->sees(asker->viewer, self->flags[i].flag->key))
            continue;
        bytes_append_text(out, comma);
        comma = ",";
        evaluate(&self->flags[i], asker, "", out);
    }
}
