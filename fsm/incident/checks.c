/* The table of checks, and the short ones among them. */
#include <inttypes.h>

#include "fsm/flags/kill_switch.h"
#include "fsm/incident/inquiry.h"
#include "fsm/trail/audit_store.h"

const char *const answer_names[ANSWER_COUNT] = {"none", "met", "unknown", "open"};

static void check_evidence(struct inquiry *self)
{
    const struct incident *incident = self->incident;
    const char *text = "No support bundle is attached.";
    for (size_t i = 0; i < incident->attached_count; i++) {
        const struct attachment *file = &incident->attached[i];
        if (file->bundle_ms != 0 && file->bundle_ms >= incident->since_ms) {
            inquiry_add(self, (struct finding){ANSWER_MET, SAY(self, "The support bundle is %s.", file->name),
                                               .since_ms = file->attached_ms, .seq = file->seq});
            return;
        }
        if (file->bundle_ms != 0)
            text = SAY(self, "The support bundle %s was made before the incident began.", file->name);
    }
    inquiry_add(self,
                (struct finding){ANSWER_OPEN, text,
                                 .command = SAY(self, "autonomy support-bundle generate --incident %" PRIu64,
                                                incident->id)});
}

static void find_cause_of_reset(struct inquiry *self, const char *name, void *context)
{
    const char **deleted = context;
    struct kill_switch found;
    if (!kill_switch_read(self->reader, name, self->arena, &found))
        *deleted = name;
    else if (!found.active && text_given(found.root_cause) && found.reset_ms >= self->incident->since_ms)
        inquiry_add(self, (struct finding){ANSWER_MET,
                                           SAY(self, "The reset of %s says: %s", name, found.root_cause),
                                           .since_ms = found.reset_ms,
                                           .seq = inquiry_last_seq(self, name, EVENT_KILLSWITCH_RESET)});
}

static void check_cause(struct inquiry *self)
{
    const struct incident *incident = self->incident;
    const char *deleted = NULL;
    if (inquiry_reference(self, "cause", "The root cause"))
        return;
    if (incident->cause != NULL) {
        inquiry_add(self, (struct finding){ANSWER_MET, SAY(self, "The root cause: %s", incident->cause),
                                           .since_ms = incident->closed_ms, .seq = incident->closed_seq});
        return;
    }
    inquiry_each(self, THING_SWITCH, find_cause_of_reset, (void *)&deleted);
    if (self->sum.answer == ANSWER_MET)
        return;
    struct finding missing = {ANSWER_OPEN, "The root cause isn't written down.",
                              .command = inquiry_attach_command(self, "cause=TEXT")};
    if (deleted != NULL) {
        missing.answer = ANSWER_UNKNOWN;
        missing.text =
            SAY(self, "Kill switch %s was deleted, and with it the root cause of its reset.", deleted);
    }
    inquiry_add(self, missing);
}

static void find_switch_off(struct inquiry *self, const char *name, void *context)
{
    struct kill_switch found = {0};
    (void)context;
    (void)kill_switch_read(self->reader, name, self->arena, &found); /* one that was deleted is off */
    if (found.active && found.asked.by != NULL)
        inquiry_add(self,
                    (struct finding){ANSWER_OPEN,
                                     SAY(self, "Kill switch %s is on; its reset waits for approval.", name),
                                     .since_ms = found.activated_ms,
                                     .command = SAY(self, "autonomy kill-switch approve %s", name)});
    else if (found.active)
        inquiry_add(self, (struct finding){ANSWER_OPEN, SAY(self, "Kill switch %s is on.", name),
                                           .since_ms = found.activated_ms,
                                           .command = SAY(self,
                                                          "autonomy kill-switch reset %s --reason REASON "
                                                          "--approver WHO --root-cause CAUSE",
                                                          name)});
    else if (self->cut_off)
        inquiry_add(self,
                    (struct finding){ANSWER_UNKNOWN,
                                     SAY(self, "This node has no majority, so %s may be on elsewhere.", name),
                                     .command = SAY(self, "autonomy kill-switch status %s", name)});
    else
        inquiry_add(self, (struct finding){ANSWER_MET, SAY(self, "Kill switch %s is off.", name),
                                           .since_ms = found.reset_ms,
                                           .seq = inquiry_last_seq(self, name, EVENT_KILLSWITCH_RESET)});
}

static void check_back(struct inquiry *self)
{
    inquiry_each(self, THING_SWITCH, find_switch_off, NULL);
}

static void check_review(struct inquiry *self)
{
    if (!inquiry_reference(self, "review", "The report"))
        inquiry_add(self, (struct finding){ANSWER_OPEN, "No report is attached.",
                                           .command = inquiry_attach_command(self, "review=URL")});
}

#define NOTHING_TO_STOP "No plan and no kill switch is attached."

const struct check incident_checks[CHECK_COUNT] = {
    {"stopped", check_stopped, "No host runs the bad version, and all programs have the kill switch",
     NOTHING_TO_STOP},
    {"told", check_told, "An alert target has taken an alert about it", NULL},
    {"evidence", check_evidence, "A support bundle made since it began is attached", NULL},
    {"cause", check_cause, "The root cause is written down", NULL},
    {"fixed", check_fixed, "A newer version has passed its monitor, or fix= says where it was mended",
     NOTHING_TO_STOP},
    {"back", check_back, "No attached kill switch is on", "No kill switch is attached."},
    {"quiet", check_quiet, "For 15 minutes nothing attached has failed, and the quorum has held", NULL},
    {"review", check_review, "review= leads to the report", NULL},
};

void checks_evaluate(struct reader reader, const struct incident *incident, bool cut_off, const char *sick,
                     const uint64_t tally[TALLY_COUNT], struct arena *arena, struct finding out[CHECK_COUNT])
{
    const struct store_meta *meta = reader_meta(reader);
    struct inquiry self = {.reader = reader,
                           .incident = incident,
                           .cut_off = cut_off,
                           .sick = sick,
                           .tally = tally,
                           .now_ms = store_wall_ms(meta, meta->time_ms),
                           .kept = arena};
    (void)audit_anchor_read(reader, &self.anchor);
    arena_init(&self.last_record, INCIDENT_ARENA_BYTES);
    arena_init(&self.last_plan, INCIDENT_ARENA_BYTES);
    for (size_t i = 0; i < CHECK_COUNT; i++) {
        SCOPED_ARENA(one, INCIDENT_ARENA_BYTES);
        self.arena = &one;
        incident_checks[i].evaluate(&self);
        out[i] = inquiry_take(&self);
        if (out[i].answer == ANSWER_NONE)
            out[i].text = incident_checks[i].none;
    }
    arena_done(&self.last_plan);
    arena_done(&self.last_record);
}
