/* Whatever Prometheus answers is either refused as a whole, or gives counts that a check may carry. */
#include <jansson.h>

#include "fuzz/fuzz.h"
#include "node/monitor/prometheus_query.h"

static void check_host(void *context, const struct prometheus_host *host)
{
    CHECK(host->now.errors <= host->now.requests && host->now.requests <= MONITOR_COUNT_MAX,
          "bad counts of %s", host->name);
    *(bool *)context = true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    struct error error = {0};
    bool has_hosts = false;
    const enum error_code code =
        prometheus_query_read(span_of(data, length), "instance", NULL, check_host, &has_hosts, &error);
    CHECK(has_hosts == (code == ERROR_OK), "an empty answer counts, or a refused one has hosts");
    struct prometheus_newest newest = {0};
    if (prometheus_newest_read(span_of(data, length), "instance", &newest, &error) == ERROR_OK)
        CHECK(json_object_size(newest.by_label) > 0, "an empty answer has a newest sample");
    json_decref(newest.by_label);
    return 0;
}
