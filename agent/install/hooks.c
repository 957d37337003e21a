#include "agent/install/hooks.h"

#include <string.h>

#include "agent/install/unit_internal.h"
#include "base/clock.h"
#include "base/logger.h"

#define AGAIN_MS 5000u

struct hooks {
    bool has_before, has_apply, no_rollback;
};

static struct hooks read_hooks(const struct unit *self, const struct release *release)
{
    char folder[PATH_TEXT_BYTES];
    struct artifact artifact = {0};
    struct error error = {0}; /* the switch itself reports a manifest that can't be read */
    struct arena arena;
    path_join(folder, self->versions, release->sha256);
    arena_init(&arena, ARTIFACT_MEMORY);
    if (release->sha256[0])
        (void)!artifact_read(folder, &arena, &artifact, &error);
    arena_done(&arena);
    return (struct hooks){artifact.before_count > 0, artifact.apply_count > 0, artifact.no_rollback};
}

void hooks_plan(struct unit *self, const struct release *next)
{
    const struct offer *offer = &self->offer;
    const struct hooks hooks = read_hooks(self, next);
    struct journal *journal = &self->journal;
    journal->goes_back = offer->revert || offer->is_older;
    journal->is_one_way = !journal->goes_back && (offer->no_rollback || hooks.no_rollback);
    journal->owes_before = !journal->goes_back && hooks.has_before;
    journal->owes_apply = false;
}

static bool may_continue(void *context)
{
    return !unit_is_stopping(context);
}

static bool is_withdrawn(struct unit *self)
{
    const char *offer_id = self->journal.next_offer;
    pthread_mutex_lock(&self->lock);
    const bool is_gone = self->heard && strcmp(self->wanted[WISH_CONTROL_PLANE].offer_id, offer_id) != 0;
    pthread_mutex_unlock(&self->lock);
    return offer_id[0] && is_gone;
}

/* A withdrawn offer is forgotten, so that it doesn't count as failed: its plan may only be paused. */
static bool may_continue_before(void *context)
{
    struct unit *self = context;
    if (unit_is_stopping(self))
        return false;
    if (!is_withdrawn(self))
        return !unit_is_pressed(self, &self->journal.next);
    self->journal.next_offer[0] = '\0';
    self->journal.is_canary = false;
    return false;
}

enum error_code hooks_run_before(struct unit *self, struct error *error)
{
    struct journal *journal = &self->journal;
    const struct keeper_command command = {"before",
                                           journal->next.sha256,
                                           self->owner.settings->limits.check_seconds,
                                           journal->now.version,
                                           journal->next.version,
                                           "forward"};
    if (!journal->owes_before)
        return ERROR_OK;
    if (keepers_run(&self->keepers, &command, may_continue_before, self, error) != ERROR_OK)
        return error->code;
    journal->owes_before = false;
    if (unit_record(self))
        return ERROR_OK;
    journal->owes_before = true;
    return error_set(error, ERROR_IO, "the journal can't be written");
}

static enum error_code run_apply(struct unit *self, const struct release *from, const struct release *to,
                                 const char *direction, struct error *error)
{
    const struct release *owner = read_hooks(self, to).has_apply     ? to
                                  : read_hooks(self, from).has_apply ? from
                                                                     : NULL;
    if (owner == NULL)
        return ERROR_OK;
    const struct keeper_command command = {
        "apply",       owner->sha256, self->owner.settings->limits.check_seconds,
        from->version, to->version,   direction};
    return keepers_run(&self->keepers, &command, may_continue, self, error);
}

enum error_code hooks_run_apply(struct unit *self, struct error *error)
{
    const struct journal *journal = &self->journal;
    return run_apply(self, &journal->now, &journal->next, journal->goes_back ? "back" : "forward", error);
}

bool hooks_settle_debt(struct unit *self)
{
    struct journal *journal = &self->journal;
    struct keeper_status status;
    struct error error = {0};
    if (!journal->owes_apply || clock_monotonic_ms() < self->apply_at_ms)
        return !journal->owes_apply;
    const bool has_stayed =
        journal->owes_before || keepers_look(&self->keepers, journal->now.sha256, &status);
    if (run_apply(self, &journal->next, &journal->now,
                  has_stayed           ? "stay"
                  : journal->goes_back ? "forward"
                                       : "back",
                  &error) != ERROR_OK) {
        log_error("unit", "the version in use can't be applied", "artifact=%s why=\"%s\"", self->name,
                  error.message);
        self->apply_at_ms = clock_monotonic_ms() + AGAIN_MS;
        return false;
    }
    journal->owes_apply = false;
    if (journal->step == STEP_RESTING)
        (void)unit_record(self);
    return true;
}
