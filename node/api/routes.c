/* Joins the subjects' tables into the one that the router searches. */
#include "node/api/routes.h"

#include <pthread.h>

#include "base/check.h"
#include "node/http/metrics.h"

#define TABLE_ADDRESS(name) name,
static const struct route *const tables[] = {ROUTE_TABLES(TABLE_ADDRESS)};

static struct route routes[METRICS_ROUTES_MAX];
static uint32_t route_count;

static void join_tables(void)
{
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++) {
        for (const struct route *row = tables[i]; row->path != NULL; row++) {
            CHECK(route_count < METRICS_ROUTES_MAX, "too many routes; raise METRICS_ROUTES_MAX");
            struct route *route = &routes[route_count++];
            *route = *row;
            if (route->kind == ROUTE_CHANGE)
                route->answers[0] = route->command->answer;
        }
    }
}

const struct route *route_all(uint32_t *count)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, join_tables);
    *count = route_count;
    return routes;
}
