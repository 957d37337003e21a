/* Runs a version's `compare` command on the canary: twice after its `check`, and once when it serves.
 *
 * The result changes nothing on the host, so the core has no state for it. The old answers are only in memory: an agent that
 * restarts in between reports that it couldn't compare.
 *
 * If both versions run at once, the core asks for the comparison before the new one gets users. */
#include <string.h>
#include <unistd.h>

#include "agent/install/masking.h"
#include "agent/install/unit_internal.h"
#include "agent/worker/keeper_answers.h"
#include "base/clock.h"
#include "base/disk/file.h"

#define APART_MS 1000u /* between the first two runs, so that a time in seconds shows as noise */

void compare_forget(struct unit *self)
{
    bytes_done(&self->baseline.runs[0]);
    bytes_done(&self->baseline.runs[1]);
    self->baseline = (struct compare_baseline){0};
}

static const char *name_run(const struct unit *self, const struct keepers *side)
{
    if (self->action.kind == ACTION_COMPARE)
        return side == self->keepers ? "on the new worker" : "on the old worker";
    return self->action.kind == ACTION_CHECK ? "before the switch" : "after the switch";
}

/** @return false: it was cancelled */
static bool wait_apart(struct unit *self)
{
    for (uint64_t slept_ms = 0; !self->baseline.fault[0] && slept_ms < APART_MS; slept_ms += UNIT_POLL_MS) {
        clock_sleep(UNIT_POLL_MS);
        if (!unit_may_continue(self))
            return false;
    }
    return true;
}

/** A failure goes into the baseline's `fault`. @return false: it was cancelled */
static bool run_command(struct unit *self, struct keepers *side, const struct release *release,
                        bool (*continues)(void *context), struct bytes *out)
{
    struct compare_baseline *baseline = &self->baseline;
    const struct keeper_command command = {
        "compare", release->sha256, baseline->seconds, baseline->from.version, release->version, "forward"};
    char path[PATH_TEXT_BYTES], said[KEEPER_REASON_BYTES] = "";
    struct error error = {0};
    if (baseline->fault[0])
        return true;
    path_join(path, side->check, KEEPER_ANSWERS);
    enum error_code code = keepers_run(side, &command, continues, self, &error);
    if (code == ERROR_OK)
        code = file_read_up_to(path, KEEPER_ANSWERS_BYTES_MAX, out, &error);
    (void)unlink(path);
    if (code == ERROR_OK || code == ERROR_CLOSED)
        return code == ERROR_OK;
    keeper_last_lines(side->check, said, sizeof said);
    masking_clean_text(self, said, sizeof said);
    for (char *at = strchr(said, '\n'); at; at = strchr(at + 1, '\n'))
        *at = at[1] ? ' ' : '\0';
    (void)text_print(baseline->fault, sizeof baseline->fault, "%s, %s%s%s", name_run(self, side),
                     error.message, said[0] ? "; " : "", said);
    utf8_mend(baseline->fault);
    return true;
}

void compare_before_switch(struct unit *self, struct unit_event *result)
{
    const struct unit_core *core = &self->core;
    const struct release *release = self->action.release, *now = &core->journal.now;
    struct compare_baseline *baseline = &self->baseline;
    char folder[PATH_TEXT_BYTES];
    if (!unit_is_canary(self) || !core->offer.offer_id[0] || offer_goes_back(&core->offer) ||
        !now->version[0] || strcmp(release->sha256, now->sha256) == 0)
        return;
    path_join(folder, self->versions, release->sha256);
    const struct version_traits traits = activate_read_traits(self, folder);
    if (!traits.has_compare)
        return;
    compare_forget(self);
    baseline->from = *now;
    baseline->seconds = traits.hooks_ms / 1000;
    if (!core->report.well) /* a fix doesn't wait for requests that time out */
        (void)text_print(baseline->fault, sizeof baseline->fault,
                         "version %s wasn't healthy before the switch", now->version);
    if (run_command(self, self->keepers, release, unit_may_continue, &baseline->runs[0]) &&
        wait_apart(self) && run_command(self, self->keepers, release, unit_may_continue, &baseline->runs[1]))
        baseline->to = *release;
    else
        (void)error_set(&result->error, ERROR_CLOSED, "the comparison was cancelled");
}

static struct answer_diff make_diff(const struct unit *self, const struct bytes *after)
{
    const struct compare_baseline *baseline = &self->baseline;
    struct answer_diff diff = {.verdict = COMPARISON_UNMEASURED};
    if (baseline->fault[0])
        memcpy(diff.detail, baseline->fault, sizeof diff.detail);
    else
        diff = answer_diff_make(bytes_span(&baseline->runs[0]), bytes_span(&baseline->runs[1]),
                                bytes_span(after));
    masking_clean_text(self, diff.text, sizeof diff.text);
    return diff;
}

/** Old, new, and old again, so that whatever changes meanwhile is noise. */
void compare_sides(struct unit *self, struct unit_event *result)
{
    const struct release *release = self->action.release;
    struct compare_baseline *baseline = &self->baseline;
    struct keepers *old = &self->sides[!self->action.is_second];
    compare_forget(self);
    if (self->artifact.compare_count == 0)
        return;
    baseline->from = *self->action.other;
    baseline->seconds = self->core.loaded.hooks_ms / 1000;
    SCOPED_BYTES(after, 0);
    if (run_command(self, old, release, unit_may_continue, &baseline->runs[0]) &&
        run_command(self, self->keepers, release, unit_may_continue, &after) && wait_apart(self) &&
        run_command(self, old, release, unit_may_continue, &baseline->runs[1]))
        baseline->beside = result->comparison = make_diff(self, &after);
    else
        (void)error_set(&result->error, ERROR_CLOSED, "the comparison was cancelled");
}

/** An order comes first, and so does whatever may make the agent revert: a sick worker, or lost contact. */
static bool is_undisturbed(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const bool is_free = self->wishes.is_canary && !self->wishes.is_stopping && !wishes_first(&self->wishes);
    pthread_mutex_unlock(&self->lock);
    return is_free && self->core.report.well && *self->owner.lost_ms == 0;
}

static bool stays_undisturbed(void *self)
{
    return unit_may_continue(self) && is_undisturbed(self);
}

/** @return COMPARISON_PENDING: it was cancelled */
static struct answer_diff judge_answers(struct unit *self)
{
    const struct journal *journal = &self->core.journal;
    const struct compare_baseline *baseline = &self->baseline;
    struct answer_diff diff = {.verdict = COMPARISON_UNMEASURED,
                               .detail =
                                   "the agent has no answers from before the switch; it may have restarted"};
    struct bytes after;
    if (journal->has_same_answers)
        return baseline->beside.verdict == COMPARISON_SAME
                   ? baseline->beside
                   : (struct answer_diff){.verdict = COMPARISON_SAME, .detail = "both versions ran at once"};
    if (strcmp(baseline->to.sha256, journal->now.sha256) != 0)
        return journal->kept[1].version[0] ? diff
                                           : (struct answer_diff){.verdict = COMPARISON_FIRST,
                                                                  .detail = "there is nothing to compare"};
    bytes_init(&after, 0);
    self->action.keeps_watch = true;
    if (!run_command(self, self->keepers, &journal->now, stays_undisturbed, &after))
        return (struct answer_diff){0};
    diff = make_diff(self, &after);
    bytes_done(&after);
    compare_forget(self);
    return diff;
}

void compare_after_switch(struct unit *self)
{
    struct answer_diff *result = &self->core.report.comparison;
    const enum comparison_verdict before = result->verdict;
    if (!unit_is_canary(self)) {
        compare_forget(self);
        result->verdict = COMPARISON_PENDING;
    } else if (before == COMPARISON_PENDING && activate_knows(self) && self->artifact.compare_count > 0 &&
               is_undisturbed(self)) {
        *result = judge_answers(self);
    }
    if (result->verdict == before)
        return;
    self->core.has_news = true;
    unit_publish(self);
}
