/* `told`: a target has taken an alert about the incident: of a monitor's decision, of a kill switch, or of its opening. */
#include <inttypes.h>
#include <string.h>

#include "fsm/incident/inquiry.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/trail/alert.h"
#include "fsm/trail/audit_store.h"

/* Not fuzzed. Input: numbers in records that it has written itself */

/* A target's progress also passes what it refused, or lost to a prune: records say which. */
struct losses {
    struct {
        uint64_t first, last;
    } ranges[CHECK_RECORDS_MAX];
    uint32_t count;
    uint64_t seen_seq; /* what was lost before this record isn't among them */
};

struct telling {
    struct alert_target targets[ALERT_TARGETS_MAX];
    struct losses losses[ALERT_TARGETS_MAX];
    uint32_t count;
    const char *waiting, *doubtful; /* names of targets; NULL: none */
};

static uint64_t number_field(const struct audit_record *record, const char *key)
{
    const char *text = audit_field(record, key);
    uint64_t number = 0;
    return text != NULL && parse_u64(text, INT64_MAX, &number) ? number : 0;
}

static void read_losses(struct inquiry *self, const struct alert_target *target, struct losses *out)
{
    struct audit_record record;
    uint64_t seq = UINT64_MAX;
    for (uint32_t i = 0; i < CHECK_RECORDS_MAX && out->count < target->undelivered; i++) {
        seq = audit_last_of(self->reader, target->name, seq);
        if (!inquiry_record(self, seq, &record))
            return;
        if (strcmp(record.event_name, EVENT_ALERT_UNDELIVERABLE) != 0)
            continue;
        out->ranges[out->count].first = number_field(&record, "seq");
        out->ranges[out->count++].last = number_field(&record, "last_seq");
    }
    out->seen_seq = out->count < target->undelivered ? seq : 0;
}

static bool was_lost(const struct losses *losses, uint64_t seq)
{
    for (uint32_t i = 0; i < losses->count; i++)
        if (losses->ranges[i].first <= seq && seq <= losses->ranges[i].last)
            return true;
    return false;
}

/* A target that was defined after the record began behind it, unless it is an older one that was corrected. */
static bool may_be_older(struct inquiry *self, const struct alert_target *target, uint64_t seq)
{
    return self->anchor.seq > 0 || audit_last_of(self->reader, target->name, seq) != 0;
}

static void find_taker(struct inquiry *self, struct telling *telling, const struct audit_record *record)
{
    const struct alert_kind *kind = alert_kind_of(record);
    if (kind == NULL || record->timestamp < self->incident->since_ms)
        return;
    for (uint32_t i = 0; i < telling->count && self->sum.answer != ANSWER_MET; i++) {
        const struct alert_target *target = &telling->targets[i];
        const bool is_newer = target->number > record->index;
        if (!alert_wants(self->reader, target, kind, record) || was_lost(&telling->losses[i], record->seq))
            continue;
        if (target->delivered < record->seq)
            telling->waiting = target->name;
        else if (is_newer ? may_be_older(self, target, record->seq)
                          : record->seq < telling->losses[i].seen_seq)
            telling->doubtful = target->name;
        else if (!is_newer)
            inquiry_add(self, (struct finding){ANSWER_MET,
                                               SAY(self, "Alert target %s has taken the alert %s.",
                                                   target->name, kind->type),
                                               .since_ms = record->timestamp, .seq = record->seq});
    }
}

static void find_plan_told(struct inquiry *self, const char *plan_id, void *context)
{
    struct plan plan;
    struct audit_record record;
    if (plan_read_alone(self->reader, plan_id, self->arena, &plan) &&
        inquiry_last(self, inquiry_stage_resource(self, &plan), EVENT_MONITOR_DECISION, &record))
        find_taker(self, context, &record);
}

static void find_switch_told(struct inquiry *self, const char *name, void *context)
{
    struct audit_record record;
    if (inquiry_last(self, name, EVENT_KILLSWITCH_ACTIVATED, &record))
        find_taker(self, context, &record);
}

static struct finding explain_untold(struct inquiry *self, const struct telling *telling)
{
    const char *by_hand = inquiry_attach_command(self, "told=WHERE");
    if (self->anchor.timestamp >= self->incident->since_ms)
        return (struct finding){ANSWER_UNKNOWN, "The records of that time were pruned.", .command = by_hand};
    if (telling->doubtful != NULL)
        return (struct finding){
            ANSWER_UNKNOWN,
            SAY(self,
                "Alert target %s was defined anew or has refused many alerts since, and may have missed it.",
                telling->doubtful),
            .command = by_hand};
    if (telling->waiting != NULL)
        return (struct finding){ANSWER_OPEN,
                                SAY(self, "Alert target %s hasn't taken the alert yet.", telling->waiting),
                                .command = "autonomy alerts targets list"};
    return (struct finding){ANSWER_OPEN,
                            telling->count == 0 ? "There is no alert target, so the cluster has told nobody."
                                                : "No alert target has taken an alert about it.",
                            .command = by_hand};
}

void check_told(struct inquiry *self)
{
    struct telling *telling = arena_new(self->arena, sizeof *telling);
    struct audit_record opened;
    telling->count = alert_targets(self->reader, self->arena, telling->targets);
    for (uint32_t i = 0; i < telling->count; i++)
        read_losses(self, &telling->targets[i], &telling->losses[i]);
    inquiry_each(self, THING_PLAN, find_plan_told, telling);
    inquiry_each(self, THING_SWITCH, find_switch_told, telling);
    if (inquiry_record(self, self->incident->opened_seq, &opened))
        find_taker(self, telling, &opened);
    if (self->sum.answer != ANSWER_MET && !inquiry_reference(self, "told", "People were told"))
        inquiry_add(self, explain_untold(self, telling));
}
