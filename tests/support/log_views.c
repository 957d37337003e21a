/* Applies the recorded log on standard input, and prints each field of the views whenever an entry changes it.
 * tools/fingerprint runs it, so that `diff` shows what a refactoring has done to the views. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "fsm/attention/attention.h"
#include "fsm/attention/hosts_view.h"
#include "fsm/fleet/host.h"
#include "fsm/fsm.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/view/view.h"
#include "released/recorder/frame.h"

static struct error error;
#define MUST(call) CHECK((call) == ERROR_OK, "%s", error.message)

static const struct page page = {.limit = 1000};

struct printer {
    uint64_t index;
    json_t *shown; /* the last value of each item */
};

static void print_changes(struct printer *self, const char *kind, const char *id, json_t *item)
{
    char name[2 * NAME_BYTES_MAX];
    const char *field;
    json_t *value;
    snprintf(name, sizeof name, "%s/%s", kind, id);
    json_object_foreach(item, field, value)
    {
        if (json_equal(value, json_object_get(json_object_get(self->shown, name), field)))
            continue;
        printf("%" PRIu64 " %s %s ", self->index, name, field);
        json_dumpf(value, stdout, JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
        putchar('\n');
    }
    json_object_set(self->shown, name, item);
}

/* Frees the list. */
static void print_items(struct printer *self, const char *kind, const char *key, json_t *list)
{
    const json_t *items = json_object_get(list, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *item = json_array_get(items, i);
        print_changes(self, kind, json_string_value(json_object_get(item, key)), item);
    }
    json_decref(list);
}

static void print_plans(struct printer *self, struct view *view)
{
    json_t *list, *plan;
    MUST(view_plans(view, NULL, &page, &list, &error));
    const json_t *items = json_object_get(list, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const char *id = json_string_value(json_object_get(json_array_get(items, i), "plan_id"));
        MUST(view_plan_with(view, id, 0, false, &plan, &error));
        attention_describe_plan(view, view_wall_ms(view), NULL, plan);
        print_changes(self, "plan", id, plan);
        json_decref(plan);
    }
    json_decref(list);
}

static void print_attention(struct printer *self, struct view *view)
{
    const struct attention_cluster cluster = {
        .name = "n1", .has_majority = true, .has_leader = true, .takes_changes = true};
    struct attention_time time = {view_wall_ms(view), UINT64_MAX};
    struct attention_survey *survey;
    MUST(attention_survey_new(view, &time, &survey, &error));
    json_t *json = attention_json(survey, &cluster, time.now_ms);
    print_changes(self, "attention", "counts", json_object_get(json, "counts"));
    print_items(self, "attention", "id", json);
    attention_survey_free(survey);
}

static void print_views(struct printer *self, struct fsm *fsm)
{
    struct view *view = view_open(fsm);
    json_t *list;
    print_plans(self, view);
    MUST(view_monitors(view, &page, &list, &error));
    print_items(self, "monitor", "plan_id", list);
    MUST(view_hosts(view, &page, &(struct host_filter){}, &list, &error));
    print_items(self, "host", "host_id", list);
    print_attention(self, view);
    view_close(view);
}

/* The argument N limits the views to every Nth entry. */
int main(int count, char **arguments)
{
    const uint64_t every = count > 1 ? strtoull(arguments[1], NULL, 10) : 1;
    struct printer printer = {.shown = json_object()};
    struct entry entry = {0};
    struct bytes input;
    struct fsm *fsm;
    char part[BUFSIZ];
    CHECK(every > 0, "usage: log_views [N] <LOG");
    bytes_init(&input, 0);
    for (size_t got; (got = fread(part, 1, sizeof part, stdin)) > 0;)
        bytes_append(&input, part, got);
    MUST(fsm_open("/state", true, &fsm, &error)); /* in memory */
    for (struct span log = span_of(input.data, input.length); log.bytes > 0;) {
        struct result result = {0};
        (void)frame_take(&log, &entry);
        MUST(fsm_apply(fsm, &entry, 1, &result, &error));
        printer.index = entry.index;
        if (entry.index % every == 0 || log.bytes == 0)
            print_views(&printer, fsm);
    }
    fsm_close(fsm);
    bytes_done(&input);
    json_decref(printer.shown);
    return 0;
}
