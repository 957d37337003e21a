#include "node/scrub/scrub.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/files/files.h"
#include "node/scrub/compare.h"
#include "node/scrub/pass.h"

#define LOG_REPAIR_MS 60000u /* after which a person is told, while the node keeps trying */

struct scrub {
    struct scrub_options options;
    struct pace pace;
    struct compare *compare;
    struct pass *pass;
    struct node_trouble damage; /* the worst at this node */
    uint64_t log_sound_ms;      /* when the log was last seen without damage */
};

static void note_damage(struct scrub *self, enum state_trouble kind, const char *why)
{
    if (kind <= self->damage.kind)
        return;
    self->damage.kind = kind;
    (void)text_print(self->damage.why, sizeof self->damage.why, "%s", why);
}

static void find_state_damage(struct scrub *self)
{
    const struct service *service = self->options.service;
    const char *why = state_condemned(service->state),
               *advice = self->options.get_advice(self->options.context);
    if (why != NULL && advice != NULL)
        note_damage(self, TROUBLE_BEYOND_REPAIR, advice);
    else if (why != NULL)
        note_damage(self, service->now.state_diverged ? TROUBLE_DIFFERS : TROUBLE_REPAIRING, why);
}

static void find_log_damage(struct scrub *self)
{
    const struct service *service = self->options.service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    if (!service->now.log_damaged || self->log_sound_ms == 0)
        self->log_sound_ms = now_ms;
    if (now_ms >= self->log_sound_ms + LOG_REPAIR_MS)
        note_damage(self, TROUBLE_BEYOND_REPAIR,
                    "its log stays damaged: replace this member, on another disk");
    else if (service->now.log_damaged)
        note_damage(self, TROUBLE_REPAIRING, "its log is damaged");
}

static void find_archive_damage(struct scrub *self)
{
    const struct files_damage damage = files_get_damage(self->options.files);
    char why[TROUBLE_BYTES];
    if (!damage.is_found)
        return;
    (void)text_print(
        why, sizeof why, "an archive of %s (sha256 %.12s) is damaged%s", damage.first.artifact,
        damage.first.sha256,
        damage.is_stuck
            ? ", and no other node delivers it: upload it again with `autonomy artifact upload FILE`"
            : "");
    note_damage(self, damage.is_stuck ? TROUBLE_BEYOND_REPAIR : TROUBLE_REPAIRING, why);
}

void scrub_turn(struct scrub *self)
{
    const struct service *service = self->options.service;
    if (!service->joined || service->stopping || service->failed)
        return;
    self->damage = (struct node_trouble){0};
    find_state_damage(self);
    find_log_damage(self);
    find_archive_damage(self);
    compare_turn(self->compare); /* first, so that it gets the next slice; it rests between rounds */
    pass_turn(self->pass);
}

void scrub_describe(const struct scrub *self, struct scrub_status *out)
{
    if (self == NULL)
        return;
    compare_describe(self->compare, out);
    pass_describe(self->pass, out);
}

void scrub_report_run(struct operation *operation)
{
    const struct scrub *self = operation_room(operation);
    operation_answer(operation, 200, compare_answer(self->compare, operation->body));
}

enum error_code scrub_open(const struct scrub_options *options, struct scrub **out, struct error *error)
{
    struct worker *worker = NULL;
    if (worker_open(options->service->loop, "scrub", &worker, error) != ERROR_OK)
        return error->code;
    struct scrub *self = memory_zero(1, sizeof *self);
    self->options = *options;
    self->pace = (struct pace){.service = options->service, .worker = worker};
    self->compare = compare_open(&self->options, &self->pace, &self->damage);
    self->pass = pass_open(&self->options, &self->pace);
    *out = self;
    return ERROR_OK;
}

void scrub_close(struct scrub *self)
{
    if (self == NULL)
        return;
    compare_close(self->compare);
    pass_stop(self->pass);
    worker_close(self->pace.worker);
    pass_free(self->pass);
    free(self);
}
