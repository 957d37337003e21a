#include "fsm/incident/inquiry.h"

#include <inttypes.h>
#include <string.h>

#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/trail/audit_store.h"

#define FINDINGS_TOLD_MAX 3u /* of one check; the others are counted */

/* --- findings --- */

void inquiry_add(struct inquiry *self, struct finding finding)
{
    struct finding *sum = &self->sum;
    if (finding.answer < sum->answer)
        return;
    if (finding.answer > sum->answer) {
        *sum = (struct finding){.answer = finding.answer};
        self->count = 0;
    }
    if (++self->count <= FINDINGS_TOLD_MAX)
        sum->text = sum->text != NULL ? arena_printf(self->kept, "%s %s", sum->text, finding.text)
                                      : arena_printf(self->kept, "%s", finding.text);
    if (sum->command == NULL && finding.command != NULL)
        sum->command = arena_printf(self->kept, "%s", finding.command);
    if (finding.since_ms > sum->since_ms) {
        sum->since_ms = finding.since_ms;
        sum->seq = finding.seq;
    }
}

struct finding inquiry_take(struct inquiry *self)
{
    struct finding sum = self->sum;
    if (self->count > FINDINGS_TOLD_MAX)
        sum.text =
            arena_printf(self->kept, "%s Likewise %u more.", sum.text, self->count - FINDINGS_TOLD_MAX);
    self->sum = (struct finding){0};
    self->count = 0;
    return sum;
}

/* --- attachments --- */

void inquiry_each(struct inquiry *self, enum thing kind, inquiry_thing_fn *visit, void *context)
{
    struct arena *outer = self->arena, one;
    for (size_t i = 0; i < self->incident->attached_count; i++) {
        const char *name = attachment_thing(&self->incident->attached[i], kind);
        if (name == NULL)
            continue;
        arena_init(&one, INCIDENT_ARENA_BYTES);
        self->arena = &one;
        visit(self, name, context);
        self->arena = outer;
        arena_done(&one);
    }
}

bool inquiry_reference(struct inquiry *self, const char *name, const char *lead)
{
    const struct attachment *found = incident_attachment(self->incident, name);
    if (found != NULL)
        inquiry_add(self, (struct finding){ANSWER_MET, SAY(self, "%s: %s", lead, found->value),
                                           .since_ms = found->attached_ms, .seq = found->seq});
    return found != NULL;
}

const char *inquiry_attach_command(struct inquiry *self, const char *what)
{
    return SAY(self, "autonomy incident attach --incident %" PRIu64 " %s", self->incident->id, what);
}

/* --- plans and their hosts --- */

bool inquiry_plan(struct inquiry *self, const char *plan_id, struct plan *out)
{
    if (plan_read_alone(self->reader, plan_id, self->arena, out))
        return true;
    inquiry_add(self, (struct finding){ANSWER_UNKNOWN, SAY(self, "Plan %s was deleted.", plan_id),
                                       .command = SAY(self, "autonomy audit query --resource %s", plan_id)});
    return false;
}

bool inquiry_other_plan(struct inquiry *self, const char *plan_id, struct plan *out)
{
    arena_clear(&self->last_plan);
    return plan_read_alone(self->reader, plan_id, &self->last_plan, out);
}

uint64_t inquiry_plan_time(const struct inquiry *self, uint64_t time_ms)
{
    return self->reader.view != NULL ? time_ms : store_wall_ms(reader_meta(self->reader), time_ms);
}

const char *inquiry_stage_resource(struct inquiry *self, const struct plan *plan)
{
    return SAY(self, "%s/%s", plan->plan_id, plan->stages[plan->current].spec.stage_id);
}

struct host_walk {
    struct reader reader;
    const struct plan *plan;
    size_t head; /* of a key, before the node's name */
    uint64_t count, count_max;
    inquiry_host_fn *visit;
    void *context;
};

static bool visit_node(void *context, struct span key, struct span value)
{
    struct host_walk *walk = context;
    struct plan_node node;
    struct host host;
    (void)value;
    if (key.bytes <= walk->head || key.bytes > walk->head + NAME_BYTES_MAX) {
        reader_damaged(walk->reader, "a plan's index of nodes has a key without a name");
        return false;
    }
    SCOPED_ARENA(one, INCIDENT_ARENA_BYTES);
    const char *name = arena_text(&one, (const char *)key.data + walk->head, key.bytes - walk->head);
    if (plan_node_read(walk->reader, walk->plan, name, &one, &node))
        walk->visit(walk->context, &node, host_read(walk->reader, name, &one, &host) ? &host : NULL);
    return ++walk->count < walk->count_max;
}

uint64_t inquiry_hosts(struct inquiry *self, const struct plan *plan, enum node_state state,
                       inquiry_host_fn *visit, void *context)
{
    const struct store_key prefix = plan_state_prefix(plan->plan_id, state);
    const uint64_t total = plan_sum(plan, state);
    const uint32_t plans = incident_count_things(self->incident, THING_PLAN);
    struct host_walk walk = {.reader = self->reader,
                             .plan = plan,
                             .head = plan_state_key(plan->plan_id, state, 0, "").length,
                             .count_max = CHECK_HOSTS_MAX / (plans > 0 ? plans : 1),
                             .visit = visit,
                             .context = context};
    if (total > 0)
        reader_scan(self->reader, &prefix, false, visit_node, &walk);
    return total > walk.count ? total - walk.count : 0;
}

bool inquiry_fleet_has(const struct inquiry *self, enum host_health health)
{
    return self->tally[TALLY_HOSTS + health] > 0;
}

/* --- the trail --- */

bool inquiry_record(struct inquiry *self, uint64_t seq, struct audit_record *out)
{
    const struct store_key key = store_key_u64('a', seq);
    arena_clear(&self->last_record);
    return seq > self->anchor.seq &&
           reader_get_record(self->reader, &key, &audit_schema, &self->last_record, out);
}

bool inquiry_last(struct inquiry *self, const char *resource, const char *event_name,
                  struct audit_record *out)
{
    uint64_t seq = UINT64_MAX;
    for (uint32_t i = 0; i < CHECK_RECORDS_MAX; i++) {
        seq = audit_last_of(self->reader, resource, seq);
        if (!inquiry_record(self, seq, out))
            return false;
        if (out->outcome == AUDIT_SUCCESS && strcmp(out->event_name, event_name) == 0)
            return true;
    }
    return false;
}

uint64_t inquiry_last_seq(struct inquiry *self, const char *resource, const char *event_name)
{
    struct audit_record record;
    return inquiry_last(self, resource, event_name, &record) ? record.seq : 0;
}

/* --- names --- */

void names_add(struct name_list *self, const char *name)
{
    const size_t used = strlen(self->text);
    self->count++;
    if (self->shown < NAMES_SHOWN_MAX)
        text_print(self->text + used, sizeof self->text - used, "%s%s", self->shown++ > 0 ? ", " : "", name);
}

const char *names_text(const struct name_list *self, struct arena *arena)
{
    return self->count == self->shown
               ? arena_printf(arena, "%s", self->text)
               : arena_printf(arena, "%s and %" PRIu64 " more", self->text, self->count - self->shown);
}
