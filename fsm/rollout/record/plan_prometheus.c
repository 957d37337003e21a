/* The counters that a plan names in Prometheus. */
#include "base/archive/selector.h"
#include "base/limits.h"
#include "fsm/rollout/record/plan.h"

static const struct field fields[] = {
    ROW(plan_prometheus, errors, FIELD_TEXT, .required = true, .max = SELECTOR_BYTES_MAX,
        .help = "selects the counters of failed requests"),
    ROW(plan_prometheus, requests, FIELD_TEXT, .required = true, .max = SELECTOR_BYTES_MAX,
        .help = "and those of all requests"),
    ROW(plan_prometheus, host_label, FIELD_TEXT, .required = true, .max = NAME_BYTES_MAX,
        .help = "the label with the host's name, such as instance"),
};
const struct schema plan_prometheus_schema = SCHEMA("prometheus counters", struct plan_prometheus, fields);

static enum error_code check_selector(const char *name, const char *text, struct error *error)
{
    struct selector selector;
    if (selector_init(&selector, text, error) != ERROR_OK)
        return error_prefix(error, "prometheus.%s", name);
    selector_done(&selector);
    return ERROR_OK;
}

enum error_code plan_prometheus_check(const struct plan_prometheus *self, struct error *error)
{
    if (!text_given(self->host_label) || self->host_label[selector_label_length(self->host_label)] != '\0')
        return error_set(error, ERROR_INVALID, "prometheus.host_label isn't the name of a label");
    return check_selector("errors", self->errors, error) != ERROR_OK
               ? error->code
               : check_selector("requests", self->requests, error);
}
