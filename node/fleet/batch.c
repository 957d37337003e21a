#include "node/fleet/batch.h"

#include <stdio.h>

#include "base/schema/schema.h"
#include "fsm/fleet/host.h"
#include "fsm/result.h"
#include "node/requests/service.h"

/* Fuzzed by: answer */

void batch_begin(struct batch *self)
{
    self->count = 0;
    self->bytes = 0;
}

bool batch_add(struct batch *self, size_t bytes)
{
    const uint32_t count_max = self->count_max > 0 ? self->count_max : BATCH_HOSTS_MAX;
    if (self->count == count_max || (self->count > 0 && self->bytes + bytes > HOST_REPORT_BYTES_MAX))
        return false;
    self->count++;
    self->bytes += bytes;
    return true;
}

enum batch_end batch_end(struct batch *self, const struct outcome *outcome)
{
    const bool is_taken = outcome->error == ERROR_OK && result_succeeded(outcome->code);
    if (is_taken) {
        self->count_max = self->count_max < BATCH_HOSTS_MAX / 2 ? self->count_max * 2 : 0;
        return BATCH_TAKEN;
    }
    if (outcome->error == ERROR_OK ? result_status(outcome->code) == 503
                                   : outcome->error != ERROR_INVALID && outcome->error != ERROR_TOO_BIG)
        return BATCH_UNKNOWN;
    if (self->count == 1)
        return BATCH_FAULTY;
    self->count_max = self->count / 2;
    return BATCH_REFUSED;
}

void batch_why(const struct outcome *outcome, char *out)
{
    const char *why = outcome->error == ERROR_OK ? result_name(outcome->code) : outcome->message;
    SCOPED_ARENA(arena, HOST_REPORT_BYTES_MAX);
    (void)value_get_text(outcome->body, "detail", &arena, &why);
    snprintf(out, ERROR_MESSAGE_BYTES, "%s", why);
    utf8_mend(out);
}
