#include "node/monitor/prometheus_memory.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"

#define KEEP_MS        3600000u
#define QUERY_SERIES   7500u /* about a second of Prometheus' time */
#define SERIES_ASSUMED 50u
#define HOSTS_MIN      30u
#define HOSTS_MAX      1500u
#define SPREAD         UINT64_C(0x9e3779b97f4a7c15) /* a factor that separates the hashes of similar names */

static struct prometheus_memory *free_first(struct prometheus_memory *list)
{
    struct prometheus_memory *rest = list->next;
    json_decref(list->labels);
    json_decref(list->baselines);
    json_decref(list->fetched);
    free(list);
    return rest;
}

struct prometheus_memory *prometheus_memory_find(struct prometheus_memory **list, const char *plan_id,
                                                 uint64_t now_ms)
{
    while (*list != NULL && strcmp((*list)->plan_id, plan_id) != 0)
        if ((*list)->used_ms + KEEP_MS < now_ms)
            *list = free_first(*list);
        else
            list = &(*list)->next;
    if (*list == NULL) {
        *list = memory_new(sizeof **list);
        **list = (struct prometheus_memory){.baselines = json_object(), .fetched = json_object()};
        (void)text_print((*list)->plan_id, sizeof(*list)->plan_id, "%s", plan_id);
    }
    (*list)->used_ms = now_ms;
    return *list;
}

void prometheus_memory_free(struct prometheus_memory *list)
{
    while (list != NULL)
        list = free_first(list);
}

void prometheus_memory_forget_baselines(struct prometheus_memory *self)
{
    json_object_clear(self->baselines);
    json_object_clear(self->fetched);
}

size_t prometheus_count_affordable(uint64_t series)
{
    const size_t count = QUERY_SERIES / (series != 0 ? series : SERIES_ASSUMED);
    return count < HOSTS_MIN ? HOSTS_MIN : count > HOSTS_MAX ? HOSTS_MAX : count;
}

static uint32_t rank_host(const char *host)
{
    return (uint32_t)(span_hash(span_text(host)) * SPREAD >> 32);
}

static int compare_ranks(const void *a, const void *b)
{
    const uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;
    return (left > right) - (left < right);
}

void prometheus_keep_sample(json_t *hosts, size_t count)
{
    const char *host;
    json_t *unused;
    void *next;
    size_t ranked = 0;
    if (json_object_size(hosts) <= count)
        return;
    uint32_t *ranks = memory_zero(json_object_size(hosts), sizeof *ranks);
    json_object_foreach(hosts, host, unused) ranks[ranked++] = rank_host(host);
    qsort(ranks, ranked, sizeof *ranks, compare_ranks);
    json_object_foreach_safe(hosts, next, host, unused)
    {
        if (rank_host(host) > ranks[count - 1])
            json_object_del(hosts, host);
    }
    free(ranks);
}
