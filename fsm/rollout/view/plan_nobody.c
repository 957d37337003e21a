/* Why a stage has no host, in words: its labels are compared with those that hosts have. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "fsm/fleet/host.h"
#include "fsm/rollout/view/view.h"

#define HOST_ARENA_BYTES (1024u * 1024u)
#define VALUES_MAX       64u /* of a label that are told apart */
#define VALUES_NAMED     3u
#define VALUE_SHOWN_MAX  64u

struct label_value {
    const char *text;
    uint64_t count;
};

struct survey {
    struct reader reader;
    struct arena *arena;
    const struct field_pair *wanted;
    struct label_value values[VALUES_MAX];
    uint32_t value_count, looked;
};

static void count_value(struct survey *self, const char *text)
{
    for (uint32_t i = 0; i < self->value_count; i++)
        if (strcmp(self->values[i].text, text) == 0) {
            self->values[i].count++;
            return;
        }
    if (self->value_count < VALUES_MAX)
        self->values[self->value_count++] =
            (struct label_value){arena_text(self->arena, text, strlen(text)), 1};
}

static bool visit_host(void *context, struct span key, struct span value)
{
    struct survey *self = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, HOST_ARENA_BYTES);
    const bool whole = reader_unpack(self->reader, &host_schema, value, &one, &host);
    for (size_t i = 0; whole && i < host.label_count; i++)
        if (strcmp(host.labels[i].key, self->wanted->key) == 0)
            count_value(self, host.labels[i].value);
    return whole && ++self->looked < PLAN_KNOWN_MAX;
}

/* Its place among the values: the one that differs only in its case, else the most frequent. */
static struct label_value *next_value(struct survey *self)
{
    struct label_value *best = &self->values[0];
    for (uint32_t i = 0; i < self->value_count; i++) {
        struct label_value *one = &self->values[i];
        if (strcasecmp(one->text, self->wanted->value) == 0 && one->count > 0)
            return one;
        if (one->count > best->count)
            best = one;
    }
    return best;
}

static const char *say_values(struct survey *self)
{
    const char *key = self->wanted->key, *text = "";
    for (uint32_t i = 0; i < self->value_count && i < VALUES_NAMED; i++) {
        struct label_value *value = next_value(self);
        const bool is_meant = strcasecmp(value->text, self->wanted->value) == 0;
        text = arena_printf(self->arena, "%s%s%" PRIu64 " %s %.*s=%.*s", text, i == 0 ? "; " : ", ",
                            value->count, value->count == 1 ? "has" : "have",
                            (int)utf8_fit(key, VALUE_SHOWN_MAX), key,
                            (int)utf8_fit(value->text, VALUE_SHOWN_MAX), value->text);
        value->count = 0;
        if (is_meant)
            break;
    }
    return text;
}

const char *plan_nobody(struct reader reader, const struct plan_target *target, struct arena *arena)
{
    const struct store_key hosts = store_key1('h', span_of(NULL, 0));
    for (size_t i = 0; i < target->label_count; i++) {
        const struct field_pair *wanted = &target->labels[i];
        struct survey survey = {.reader = reader, .arena = arena, .wanted = wanted};
        bool found = false;
        reader_scan(reader, &hosts, false, visit_host, &survey);
        for (uint32_t j = 0; j < survey.value_count; j++)
            found |= strcmp(survey.values[j].text, wanted->value) == 0;
        const char *nobody = survey.looked < PLAN_KNOWN_MAX
                                 ? "no host"
                                 : arena_printf(arena, "none of the first %u hosts", PLAN_KNOWN_MAX);
        if (!found)
            return arena_printf(
                arena, "%s has %.*s=%.*s%s", nobody, (int)utf8_fit(wanted->key, VALUE_SHOWN_MAX), wanted->key,
                (int)utf8_fit(wanted->value, VALUE_SHOWN_MAX), wanted->value, say_values(&survey));
    }
    return target->label_count > 1 ? "no host has all of its labels" : "no host belongs to it";
}
