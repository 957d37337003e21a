#include "agent/core/one_off.h"

#include "agent/core/steps.h"

void one_off_take_answer(struct one_off_wish *self, const char *artifact, const struct one_off_order *orders,
                         size_t count)
{
    self->id[0] = '\0';
    for (const struct one_off_order *order = orders; order < orders + count; order++) {
        if (strcmp(order->artifact, artifact) != 0 ||
            one_off_count_bytes(order->arguments, order->argument_count) > ONE_OFF_ARGUMENT_BYTES_MAX)
            continue;
        *self = (struct one_off_wish){.verb = order->verb,
                                      .argument_count = (uint32_t)order->argument_count,
                                      .seconds = order->seconds};
        SET_TEXT(self->id, "%s", order->id);
        SET_TEXT(self->command, "%s", order->command != NULL ? order->command : "");
        SET_TEXT(self->version, "%s", order->version != NULL ? order->version : "");
        char *end = self->arguments;
        for (size_t i = 0; i < order->argument_count; i++)
            end = stpcpy(end, order->arguments[i]) + 1;
    }
}

void one_off_end(struct unit_core *self, enum one_off_state state, const char *detail)
{
    struct one_off_report *own = &self->report.one_off;
    own->state = state;
    SET_TEXT(own->detail, "%s", detail);
    utf8_mend(own->detail);
    self->has_news = true;
}

/** @return why the command can't start, or NULL if it can */
static const char *find_obstacle(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct unit_report *report = &self->report;
    if (wishes->one_off.verb != ONE_OFF_START)
        return "its order came too late, or was cancelled";
    if (wishes_first(wishes) != NULL || report->doing != UNIT_RESTING || self->journal.step != STEP_RESTING ||
        strcmp(self->journal.now.version, wishes->one_off.version) != 0)
        return "the host is changing its version, or restarting the worker";
    if (!self->is_recorded) /* the next agent might resume the last switch */
        return "the agent can't write the artifact's journal; see edgectl doctor there";
    return report->absence == (wishes->leave == LEAVE_NONE ? ABSENCE_NONE : ABSENCE_OUT)
               ? NULL
               : "the worker is being stopped or started";
}

/** Updates wait for the command, so only a rollback, a removal or a person on the host gets this far. */
static bool leaves_version(const struct journal *journal, const char *sha256)
{
    return strcmp(journal->now.sha256, sha256) != 0 ||
           (journal->step != STEP_RESTING && strcmp(journal->next.sha256, sha256) != 0);
}

enum one_off_step one_off_decide(struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct one_off_wish *wish = &wishes->one_off;
    struct one_off_report *own = &self->report.one_off;
    const bool is_known = strcmp(wish->id, own->id) == 0;
    if (own->state == ONE_OFF_RUNNING &&
        ((is_known && wish->verb == ONE_OFF_STOP) || leaves_version(&self->journal, own->sha256))) {
        own->state = ONE_OFF_STOPPING;
        self->has_news = true;
    }
    if (one_off_is_open(own->state) || is_known || !wish->id[0])
        return own->state == ONE_OFF_STOPPING ? ONE_OFF_SIGNAL : ONE_OFF_REST;
    *own = (struct one_off_report){.state = ONE_OFF_RUNNING};
    SET_TEXT(own->id, "%s", wish->id);
    SET_TEXT(own->sha256, "%s", self->journal.now.sha256);
    self->has_news = true;
    const char *obstacle = find_obstacle(self, wishes);
    if (obstacle != NULL)
        one_off_end(self, ONE_OFF_NOT_STARTED, obstacle);
    return obstacle == NULL ? ONE_OFF_SPAWN : ONE_OFF_REST;
}
