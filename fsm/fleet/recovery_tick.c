#include "fsm/fleet/recovery_tick.h"

#include <string.h>

#include "fsm/fleet/host.h"
#include "fsm/fleet/unheard.h"
#include "fsm/recovered.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/commands/start_plans.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/storage/storage.h"

#define TICK_PLANS_MAX 64u
#define TICK_HOSTS_MAX 4096u
#define ARENA_BYTES    4096u

struct name_page {
    struct arena *arena;
    size_t prefix_bytes;
    const char **names;
    uint32_t count, count_max;
};

static bool add_name(void *context, struct span key, struct span value)
{
    struct name_page *page = context;
    (void)value;
    page->names[page->count++] =
        arena_text(page->arena, (const char *)key.data + page->prefix_bytes, key.bytes - page->prefix_bytes);
    return page->count < page->count_max;
}

/* Visits the next names under the prefix. @return the last one; NULL: there are no more */
static const char *visit_page(struct apply *apply, struct store_key prefix, const char *after,
                              uint32_t count_max, void (*visit)(struct apply *apply, const char *name))
{
    struct name_page page = {apply->arena, prefix.length,
                             arena_new(apply->arena, count_max * sizeof *page.names), 0, count_max};
    struct store_key first = prefix, limit = prefix;
    store_key_append(&first, span_of(after, strlen(after) + 1));
    limit.data[limit.length - 1]++;
    reader_scan_range(apply_reader(apply), &first, &limit, add_name, &page);
    for (uint32_t i = 0; i < page.count; i++)
        visit(apply, page.names[i]);
    return page.count == count_max ? page.names[count_max - 1] : NULL;
}

static void pause_plan(struct apply *apply, const char *plan_id)
{
    struct apply_part part;
    struct plan plan;
    struct plan_verdict verdict;
    char why[PLAN_WHY_BYTES];
    apply_part_begin(apply, &part);
    if (plan_read(apply_reader(apply), plan_id, apply->arena, &plan) && plan.phase == PLAN_ACTIVE &&
        plan.published_ms <= recovered_read(apply_reader(apply), apply->arena).time_ms &&
        plan_allows(&plan, PLAN_EVENT_PAUSE, why) == RESULT_OK)
        (void)plan_pause(apply, &plan, RECOVERED_PAUSE, &verdict);
    apply_part_end(apply, &part);
}

bool recovery_wants_tick(struct reader reader)
{
    SCOPED_ARENA(arena, ARENA_BYTES);
    const struct recovered last = recovered_read(reader, &arena);
    return last.after_plan != NULL || last.after_host != NULL;
}

bool recovery_tick(struct apply *apply)
{
    struct recovered last = recovered_read(apply_reader(apply), apply->arena);
    if (last.after_plan == NULL && last.after_host == NULL)
        return false;
    if (last.after_plan != NULL && last.after_plan[0] == '\0')
        start_plans_pause_all(apply, "the cluster was restored from a backup or lost its quorum, and may "
                                     "have lost an order to stop it");
    if (last.after_plan != NULL)
        last.after_plan =
            visit_page(apply, plan_phase_key(PLAN_ACTIVE, ""), last.after_plan, TICK_PLANS_MAX, pause_plan);
    if (last.after_host != NULL)
        last.after_host = visit_page(apply, host_key(""), last.after_host, TICK_HOSTS_MAX, unheard_mark);
    recovered_write(apply, &last);
    return true;
}
