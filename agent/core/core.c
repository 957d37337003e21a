#include "agent/core/core.h"

#include "agent/core/steps.h"
#include "base/check.h"

#define STALLED_MS 5000u /* before a disk or a worker that has refused is tried again */

const char *const unit_action_names[UNIT_ACTION_COUNT] = {"rest",
                                                          "pause",
                                                          "look",
                                                          "write the journal",
                                                          "write the restart",
                                                          "write the settings",
                                                          "sweep",
                                                          "fetch",
                                                          "fetch ahead",
                                                          "check",
                                                          "ask `hold`",
                                                          "run a hook",
                                                          "load",
                                                          "claim",
                                                          "stop",
                                                          "link",
                                                          "read the link",
                                                          "start",
                                                          "compare",
                                                          "exit"};
const char *const unit_interrupt_names[UNIT_INTERRUPT_COUNT] = {"stop", "unwanted", "withdrawn", "overruled",
                                                                "hurried"};

#define TO(state)  ((unit_state_set)1 << STATE_##state)
#define TO_WATCH   (TO(WATCHING) | TO(LOADING_DEBT))
#define TO_ASIDE   (TO_WATCH | TO(YIELDING))
#define TO_TURN    (TO(ASKING_LEASE) | TO(INSPECTING))
#define TO_CONFIRM (TO_ASIDE | TO(CONFIRMING) | TO(ASKING_HOLD) | TO_TURN)
#define TO_FAIL    (TO(BEGINNING_BACK) | TO(READING_LINK) | TO(EXITED))
#define TO_FINISH  (TO_WATCH | TO(RESTART_ENDING) | TO(RESTART_RETURNING) | TO(NOTING_SETTINGS) | TO(EXITED))
#define TO_RESTART (TO(RESTART_PREPARING) | TO(RESTART_BEGINNING))

#define IF_STOP      INTERRUPT_STOP
#define IF_UNWANTED  (IF_STOP | INTERRUPT_UNWANTED)
#define IF_OVERRULED (IF_STOP | INTERRUPT_OVERRULED)
#define IF_WITHDRAWN (IF_OVERRULED | INTERRUPT_WITHDRAWN)

/* clang-format off */
const struct unit_state_row unit_states[UNIT_STATE_COUNT] = {
    [STATE_RESTING] = {"resting", after_resting, ACTION_REST, STEP_COUNT, 0,
        TO_WATCH | TO(SWEEPING) | TO(NOTING) | TO(CLEARING) | TO(FETCHING) |
        TO(CONFIRMING) | TO(ASKING_HOLD) | TO_TURN | TO(BEGINNING) | TO_FAIL |
        TO(LOADING_BACK) | TO(RESTART_ASKING) | TO_RESTART | TO(RESTART_LOADING) | TO(RESTART_ENDING) |
        TO(LEAVE_LOADING) | TO(TAKING_SETTINGS) | TO(PREFETCHING)},
    [STATE_WATCHING] = {"watching", after_watching, ACTION_LOOK, STEP_RESTING, 0,
        TO(RESTING) | TO(NOTING) | TO(RECORDING) | TO(LOADING_PREVIOUS) | TO(BEGINNING_BACK) |
        TO(LOADING_DRAINER) | TO(RESTART_LOADING) | TO(RESTART_STARTING) | TO(RESTART_RETURNING) |
        TO(RESTART_ENDING) | TO(NOTING_SETTINGS) | TO(RETIRING)},
    [STATE_NOTING] = {"noting", watch_begin, ACTION_WRITE_JOURNAL, STEP_RESTING, 0,
        TO_WATCH},
    [STATE_RECORDING] = {"recording", watch_sweep, ACTION_WRITE_JOURNAL, STEP_RESTING, 0,
        TO_WATCH | TO(SWEEPING)},
    [STATE_SWEEPING] = {"sweeping", watch_begin, ACTION_SWEEP, STEP_RESTING, 0,
        TO_WATCH},
    [STATE_LOADING_DEBT] = {"loading debt", after_loading_debt, ACTION_LOAD, STEP_RESTING, 0,
        TO(REPAYING) | TO(NOTING) | TO(WATCHING)},
    [STATE_REPAYING] = {"repaying", after_repaying, ACTION_HOOK, STEP_RESTING, IF_STOP,
        TO(NOTING) | TO(WATCHING)},
    [STATE_LOADING_DRAINER] = {"loading drainer", after_loading_drainer, ACTION_LOAD, STEP_RESTING, 0,
        TO(UNDRAINING) | TO(NOTING) | TO(WATCHING)},
    [STATE_UNDRAINING] = {"undraining", after_undraining, ACTION_HOOK, STEP_RESTING, IF_OVERRULED,
        TO(NOTING) | TO(WATCHING)},
    [STATE_LOADING_PREVIOUS] = {"loading previous", after_loading_previous, ACTION_LOAD, STEP_RESTING, 0,
        TO(BEGINNING_BACK) | TO(RECORDING)},
    [STATE_TAKING_SETTINGS] = {"taking settings", after_taking_settings, ACTION_WRITE_SETTINGS, STEP_RESTING, 0,
        TO(RESTING) | TO(AWAY)},
    [STATE_NOTING_SETTINGS] = {"noting settings", watch_begin, ACTION_WRITE_SETTINGS, STEP_RESTING, 0,
        TO_WATCH},
    [STATE_PREFETCHING] = {"prefetching", after_prefetching, ACTION_PREFETCH, STEP_RESTING, IF_UNWANTED,
        TO_WATCH},
    [STATE_RETIRING] = {"retiring", after_retiring, ACTION_STOP, STEP_RESTING, 0,
        TO(RESTING)},

    [STATE_CLEARING] = {"clearing", offer_fetch, ACTION_SWEEP, STEP_RESTING, 0,
        TO(FETCHING) | TO_CONFIRM},
    [STATE_FETCHING] = {"fetching", after_fetching, ACTION_FETCH, STEP_RESTING, IF_UNWANTED,
        TO(CHECKING) | TO_TURN | TO(RECORDING) | TO_ASIDE},
    [STATE_CHECKING] = {"checking", after_checking, ACTION_CHECK, STEP_RESTING, IF_UNWANTED,
        TO_CONFIRM | TO(RECORDING)},
    [STATE_CONFIRMING] = {"confirming", offer_confirm, ACTION_PAUSE, STEP_RESTING, IF_UNWANTED,
        TO_CONFIRM},
    [STATE_ASKING_HOLD] = {"asking hold", after_asking_hold, ACTION_HOLD, STEP_RESTING, IF_UNWANTED,
        TO_TURN | TO_ASIDE},
    [STATE_ASKING_LEASE] = {"asking lease", after_asking_lease, ACTION_PAUSE, STEP_RESTING, IF_UNWANTED,
        TO_TURN | TO_RESTART | TO_WATCH},
    [STATE_YIELDING] = {"yielding", watch_begin, ACTION_PAUSE, STEP_RESTING, 0,
        TO_WATCH},
    [STATE_INSPECTING] = {"inspecting", after_inspecting, ACTION_LOAD, STEP_RESTING, 0,
        TO(BEGINNING) | TO(BEGINNING_BACK) | TO(NOTING) | TO(RECORDING) | TO(REFUSING) | TO_WATCH | TO(EXITED)},

    [STATE_BEGINNING] = {"beginning", after_beginning, ACTION_WRITE_JOURNAL, STEP_SWITCHING, 0,
        TO(RUNNING_BEFORE) | TO(CLAIMING) | TO(STALLED) | TO(REFUSING)},
    [STATE_STALLED] = {"stalled", switch_resume, ACTION_PAUSE, STEP_SWITCHING, IF_STOP,
        TO(BEGINNING) | TO(EXITED)},
    [STATE_RUNNING_BEFORE] = {"running before", after_running_before, ACTION_HOOK, STEP_SWITCHING, IF_WITHDRAWN,
        TO(NOTING_BEFORE) | TO_FAIL},
    [STATE_NOTING_BEFORE] = {"noting before", after_noting_before, ACTION_WRITE_JOURNAL, STEP_SWITCHING, 0,
        TO(CLAIMING) | TO_FAIL},
    [STATE_CLAIMING] = {"claiming", after_claiming, ACTION_CLAIM, STEP_SWITCHING, 0,
        TO(NOTING_DRAIN) | TO(STOPPING) | TO(LINKING) | TO(STARTING) | TO(BEGINNING) | TO_FAIL},
    [STATE_NOTING_DRAIN] = {"noting drain", after_noting_drain, ACTION_WRITE_JOURNAL, STEP_SWITCHING, 0,
        TO(DRAINING) | TO_FAIL},
    [STATE_DRAINING] = {"draining", after_draining, ACTION_HOOK, STEP_SWITCHING, IF_OVERRULED | INTERRUPT_HURRIED,
        TO(STOPPING) | TO_FAIL},
    [STATE_STOPPING] = {"stopping", after_stopping, ACTION_STOP, STEP_SWITCHING, 0,
        TO(LINKING) | TO(STARTING) | TO(BEGINNING) | TO_FAIL},
    [STATE_LINKING] = {"linking", after_linking, ACTION_LINK, STEP_SWITCHING, 0,
        TO(APPLYING) | TO(STARTING) | TO(RECORDING) | TO(BEGINNING) | TO_FAIL},
    [STATE_APPLYING] = {"applying", after_applying, ACTION_HOOK, STEP_SWITCHING, IF_OVERRULED,
        TO(STARTING) | TO(RECORDING) | TO_FAIL},
    [STATE_STARTING] = {"starting", after_starting, ACTION_START, STEP_SWITCHING, IF_OVERRULED,
        TO(STARTING) | TO(RECORDING) | TO(STOPPING) | TO(COMPARING) | TO(LINKING) | TO(BEGINNING) | TO_FAIL},
    [STATE_COMPARING] = {"comparing", after_comparing, ACTION_COMPARE, STEP_SWITCHING, IF_WITHDRAWN,
        TO(LINKING) | TO_FAIL},
    [STATE_READING_LINK] = {"reading link", after_reading_link, ACTION_READ_LINK, STEP_SWITCHING, 0,
        TO(BEGINNING_BACK) | TO(RECORDING)},

    [STATE_BEGINNING_BACK] = {"beginning back", return_resume, ACTION_WRITE_JOURNAL, STEP_RETURNING, 0,
        TO(LOADING_BACK) | TO(EXITED)},
    [STATE_LOADING_BACK] = {"loading back", after_loading_back, ACTION_LOAD, STEP_RETURNING, 0,
        TO(NOTING_DRAIN_BACK) | TO(STOPPING_BACK) | TO(LINKING_BACK)},
    [STATE_NOTING_DRAIN_BACK] = {"noting drain back", after_noting_drain_back, ACTION_WRITE_JOURNAL, STEP_RETURNING, 0,
        TO(DRAINING_BACK) | TO(STOPPING_BACK)},
    [STATE_DRAINING_BACK] = {"draining back", after_draining_back, ACTION_HOOK, STEP_RETURNING, IF_STOP,
        TO(STOPPING_BACK) | TO(EXITED)},
    [STATE_STOPPING_BACK] = {"stopping back", after_stopping_back, ACTION_STOP, STEP_RETURNING, 0,
        TO(LINKING_BACK) | TO(STALLED_BACK)},
    [STATE_STALLED_BACK] = {"stalled back", return_resume, ACTION_PAUSE, STEP_RETURNING, IF_STOP,
        TO(LOADING_BACK) | TO(EXITED)},
    [STATE_LINKING_BACK] = {"linking back", after_linking_back, ACTION_LINK, STEP_RETURNING, 0,
        TO(APPLYING_BACK) | TO(STARTING_BACK) | TO(REFUSING)},
    [STATE_APPLYING_BACK] = {"applying back", after_applying_back, ACTION_HOOK, STEP_RETURNING, IF_STOP,
        TO(STARTING_BACK) | TO(REFUSING)},
    [STATE_STARTING_BACK] = {"starting back", after_starting_back, ACTION_START, STEP_RETURNING, IF_OVERRULED,
        TO(STARTING_BACK) | TO(STOPPING_BACK) | TO(REFUSING) | TO(EXITED)},
    [STATE_REFUSING] = {"refusing", after_refusing, ACTION_WRITE_JOURNAL, STEP_RESTING, 0,
        TO_WATCH | TO(SWEEPING) | TO(STALLED_REFUSING)},
    [STATE_STALLED_REFUSING] = {"stalled refusing", after_stalled_refusing, ACTION_PAUSE, STEP_RESTING, IF_STOP,
        TO(REFUSING) | TO(EXITED)},

    [STATE_RESTART_ASKING] = {"restart asking", after_restart_asking, ACTION_HOLD, STEP_RESTING, IF_UNWANTED,
        TO_WATCH | TO(ASKING_LEASE) | TO_RESTART},
    [STATE_RESTART_PREPARING] = {"restart preparing", after_restart_preparing, ACTION_WRITE_SETTINGS, STEP_RESTING, 0,
        TO(RESTART_BEGINNING) | TO(RESTART_ENDING)},
    [STATE_RESTART_BEGINNING] = {"restart beginning", after_restart_beginning, ACTION_WRITE_RESTART, STEP_RESTING, 0,
        TO(RESTART_LOADING) | TO(RESTART_ENDING)},
    [STATE_RESTART_LOADING] = {"restart loading", after_restart_loading, ACTION_LOAD, STEP_RESTING, 0,
        TO(RESTART_NOTING_DRAIN) | TO(RESTART_STOPPING) | TO(RESTART_SWAPPING) | TO(RESTART_STARTING) | TO_FINISH},
    [STATE_RESTART_NOTING_DRAIN] = {"restart noting drain", after_restart_noting_drain, ACTION_WRITE_JOURNAL, STEP_RESTING, 0,
        TO(RESTART_DRAINING) | TO(RESTART_STOPPING) | TO_FINISH},
    [STATE_RESTART_DRAINING] = {"restart draining", after_restart_draining, ACTION_HOOK, STEP_RESTING, IF_OVERRULED,
        TO(RESTART_STOPPING) | TO_FINISH},
    [STATE_RESTART_STOPPING] = {"restart stopping", after_restart_stopping, ACTION_STOP, STEP_RESTING, 0,
        TO(RESTART_SWAPPING) | TO(RESTART_STARTING) | TO_FINISH},
    [STATE_RESTART_SWAPPING] = {"restart swapping", after_restart_swapping, ACTION_WRITE_SETTINGS, STEP_RESTING, 0,
        TO(RESTART_STARTING)},
    [STATE_RESTART_STARTING] = {"restart starting", after_restart_starting, ACTION_START, STEP_RESTING, IF_OVERRULED,
        TO(RESTART_STARTING) | TO(RESTART_STOPPING) | TO_FINISH},
    [STATE_RESTART_RETURNING] = {"restart returning", after_restart_returning, ACTION_WRITE_SETTINGS, STEP_RESTING, 0,
        TO_WATCH | TO(RESTART_LOADING) | TO(RESTART_ENDING)},
    [STATE_RESTART_ENDING] = {"restart ending", after_restart_ending, ACTION_WRITE_RESTART, STEP_RESTING, 0,
        TO_WATCH},

    [STATE_LEAVE_LOADING] = {"leave loading", after_leave_loading, ACTION_LOAD, STEP_RESTING, 0,
        TO_WATCH | TO(LEAVE_NOTING_DRAIN) | TO(LEAVE_WAITING) | TO(AWAY)},
    [STATE_LEAVE_NOTING_DRAIN] = {"leave noting drain", after_leave_noting_drain, ACTION_WRITE_JOURNAL, STEP_RESTING, 0,
        TO(LEAVE_DRAINING) | TO(LEAVE_WAITING) | TO(AWAY)},
    [STATE_LEAVE_DRAINING] = {"leave draining", after_leave_draining, ACTION_HOOK, STEP_RESTING, IF_STOP,
        TO(LEAVE_WAITING) | TO(AWAY)},
    [STATE_LEAVE_WAITING] = {"leave waiting", after_leave_waiting, ACTION_PAUSE, STEP_RESTING, 0,
        TO(LEAVE_WAITING) | TO(LEAVE_STOPPING) | TO(AWAY)},
    [STATE_LEAVE_STOPPING] = {"leave stopping", after_leave_stopping, ACTION_STOP, STEP_RESTING, 0,
        TO(AWAY)},
    [STATE_AWAY] = {"away", after_away, ACTION_REST, STEP_RESTING, 0,
        TO(AWAY) | TO(LEAVE_LOADING) | TO(REJOINING) | TO(RESTING) | TO(TAKING_SETTINGS) | TO(EXITED)},
    [STATE_REJOINING] = {"rejoining", after_rejoining, ACTION_LOOK, STEP_RESTING, 0,
        TO_WATCH | TO(REJOINING)},

    [STATE_EXITED] = {"exited", NULL, ACTION_EXIT, STEP_COUNT, 0,
        0},
};
/* clang-format on */

/* --- cancelling --- */

bool core_is_wanted(const struct unit_core *self, const struct unit_wishes *wishes)
{
    if (wishes->is_stopping || wishes->leave != LEAVE_NONE)
        return false;
    if (self->state == STATE_PREFETCHING)
        return prefetch_may_run(self, wishes);
    if (self->offer.name[0])
        return wishes_have_first(wishes, &self->offer) && (!self->offer.is_retry || self->report.wants_retry);
    return !wishes->is_held && !wishes_first(wishes) &&
           strcmp(wishes->restart.id, self->restart.asked.id) == 0;
}

static bool is_withdrawn(const struct journal *journal, const struct unit_wishes *wishes)
{
    return journal->next_offer[0] && wishes->heard_ms != 0 &&
           strcmp(wishes->offer.offer_id, journal->next_offer) != 0;
}

static const struct release *find_coming(const struct journal *journal)
{
    return journal->step == STEP_SWITCHING ? &journal->next : &journal->now;
}

bool core_is_outdated(const struct journal *journal, const struct offer *offer)
{
    const char *version = find_coming(journal)->version;
    return journal->is_one_way && version[0] && offer->from[0] && strcmp(offer->from, version) != 0;
}

bool core_awaits_next_answer(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct offer *offer = wishes_first(wishes);
    const char *installed = self->journal.now.version;
    return offer && offer->direction != DIRECTION_ROLLBACK && installed[0] && offer->from[0] &&
           strcmp(offer->from, installed) != 0 && wishes->heard_ms <= self->up_ms;
}

static bool is_hurried(const struct journal *journal, const struct unit_wishes *wishes)
{
    return journal->step == STEP_SWITCHING && journal->is_rollback && wishes->offer.is_immediate &&
           (wishes->offer.remove ? !journal->next.version[0]
                                 : strcmp(wishes->offer.release.version, journal->next.version) == 0);
}

bool core_is_aborted(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct journal *journal = &self->journal;
    return journal->step == STEP_SWITCHING && journal->next_offer[0] && !journal->goes_back &&
           !journal->is_one_way && wishes->aborted[0] && strcmp(wishes->aborted, journal->next.version) == 0;
}

/** A newer version waits until this one runs, or has failed: a host that gave up each version for the next could end up with none. */
static bool is_overruled(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct journal *journal = &self->journal;
    const struct release *coming = find_coming(journal);
    const struct offer *command = &wishes->command, *offer = &wishes->offer;
    const bool is_from_afar = journal->next_offer[0] || journal->step == STEP_RESTING;
    const bool by_person = is_from_afar && command->name[0] && command->unlock_seconds == 0 &&
                           !command->restart && strcmp(command->release.sha256, coming->sha256) != 0;
    if (self->state == STATE_APPLYING && (journal->goes_back || journal->is_one_way))
        return false; /* no later hook would fix a half-finished restore or migration */
    const bool is_long_retry = self->state == STATE_STARTING && self->slow_starts > 0;
    if (is_long_retry && offer->name[0] && !offer->is_retry &&
        strcmp(offer->release.version, coming->version) != 0)
        return true; /* a fix doesn't wait for up to half an hour */
    return by_person || core_is_aborted(self, wishes) ||
           (self->state == STATE_RESTART_STARTING && restart_is_corrected(self, wishes)) ||
           (offer->name[0] && !core_is_outdated(journal, offer) && offer->direction == DIRECTION_ROLLBACK &&
            !report_is_waiting(&self->report, offer) && strcmp(offer->offer_id, journal->next_offer) != 0 &&
            strcmp(offer->release.version, coming->version) != 0);
}

bool unit_must_cancel(struct unit_core *self, const struct unit_wishes *wishes)
{
    const uint32_t found = (wishes->is_stopping ? INTERRUPT_STOP : 0u) |
                           (core_is_wanted(self, wishes) ? 0u : INTERRUPT_UNWANTED) |
                           (is_withdrawn(&self->journal, wishes) ? INTERRUPT_WITHDRAWN : 0u) |
                           (is_hurried(&self->journal, wishes) ? INTERRUPT_HURRIED : 0u) |
                           (is_overruled(self, wishes) ? INTERRUPT_OVERRULED : 0u);
    self->interrupts |= found & unit_states[self->state].interrupts;
    return self->interrupts != 0;
}

bool core_has_offer_to_begin(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct offer *first = wishes_first(wishes);
    return first && !report_is_waiting(&self->report, first) && !core_awaits_next_answer(self, wishes);
}

bool unit_has_work(const struct unit_core *self, const struct unit_wishes *wishes)
{
    if (wishes->leave != LEAVE_NONE || self->state == STATE_AWAY)
        return wishes->is_stopping || self->report.absence == ABSENCE_NONE;
    return wishes->is_stopping || revision_is_wished(self, wishes) || core_has_offer_to_begin(self, wishes);
}

bool unit_awaits_time(const struct unit_core *self)
{
    const struct journal *journal = &self->journal;
    return journal->owes_apply || journal_is_drained(journal) || journal_is_stranded(journal) ||
           restart_is_open(&self->restart.record) || revision_needs_watch(&self->revisions) ||
           one_off_is_open(self->report.one_off.state) || self->report.lease != 0 ||
           self->sides.spare.sha256[0] || self->sides.signalled_ms != 0 ||
           (journal->may_retry && !journal->by_hand && !self->report.well && !self->report.wants_retry);
}

/* --- a state's action --- */

static struct keeper_command find_hook(const struct unit_core *self)
{
    if (self->state == STATE_DRAINING || self->state == STATE_DRAINING_BACK ||
        self->state == STATE_RESTART_DRAINING || self->state == STATE_LEAVE_DRAINING)
        return drain_find_hook(self);
    return self->state == STATE_UNDRAINING ? undrain_find_hook(self) : switch_find_hook(self);
}

static void choose_releases(const struct unit_core *self, struct unit_action *action)
{
    const struct journal *journal = &self->journal;
    const bool is_forward = journal->step == STEP_SWITCHING;
    action->release = is_forward ? &journal->next : &journal->now;
    action->other = is_forward ? &journal->now : &journal->next;
    if (action->kind == ACTION_FETCH || action->kind == ACTION_CHECK)
        action->release = &self->prepared;
    if (self->state == STATE_LOADING_PREVIOUS)
        action->release = &journal->kept[1];
    if (self->state == STATE_LOADING_DRAINER || self->state == STATE_UNDRAINING)
        action->other = &journal->drainer;
    if (self->state == STATE_INSPECTING)
        action->other = &self->prepared;
}

static struct unit_action describe_action(const struct unit_core *self)
{
    const struct unit_state_row *row = &unit_states[self->state];
    struct unit_action action = {
        .kind = row->action,
        .keeps_watch = (row->interrupts & INTERRUPT_UNWANTED) || self->state == STATE_STALLED_REFUSING,
        .is_idle = self->is_idle,
        .wants_output = self->journal.on_trial || restart_is_open(&self->restart.record),
        .skips_command = self->offer.has_run,
        .skips_probe = self->answered != 0,
        .spares_download = self->state == STATE_CLEARING && !self->offer.release.sha256[0]};
    choose_releases(self, &action);
    if (action.kind == ACTION_HOOK)
        action.command = find_hook(self);
    if (self->state == STATE_LEAVE_DRAINING)
        action.command.seconds = leave_limit_drain_seconds(self);
    if (action.kind == ACTION_HOLD)
        action.command = (struct keeper_command){.kind = "hold",
                                                 .sha256 = self->journal.now.sha256,
                                                 .seconds = self->settings->limits.check_seconds};
    if (action.kind == ACTION_PAUSE)
        action.delay_ms = (row->interrupts & INTERRUPT_UNWANTED) || self->state == STATE_YIELDING ||
                                  self->state == STATE_LEAVE_WAITING
                              ? UNIT_POLL_MS
                              : STALLED_MS;
    if ((action.kind == ACTION_START && self->start_began_ms != 0) || self->state == STATE_REJOINING)
        action.delay_ms = UNIT_POLL_MS;
    return action;
}

/* --- a step --- */

static void check_invariants(const struct unit_core *self, const struct unit_state_row *from)
{
    const struct unit_state_row *row = &unit_states[self->state];
    const bool touches = row->action == ACTION_HOOK || row->action == ACTION_CLAIM ||
                         row->action == ACTION_STOP || row->action == ACTION_LINK;
    CHECK(from->successors >> self->state & 1, "%s doesn't lead to %s", from->name, row->name);
    CHECK(row->step == STEP_COUNT || row->step == self->journal.step, "%s in step %" PRIu32 " of the journal",
          row->name, self->journal.step);
    CHECK(self->is_recorded || row->step != STEP_SWITCHING || !touches, "%s before the switch is on disk",
          row->name);
    CHECK(self->is_recorded || row->action != ACTION_SWEEP, "%s what the journal on disk may name",
          row->name);
}

void unit_core_start(struct unit_core *self, const char *name)
{
    self->sides.spare_has_users = journal_is_drained(&self->journal) && !self->journal.is_beside;
    SET_TEXT(self->report.name, "%s", name);
    self->report.restart = self->restart.record;
    revision_note_report(self);
    self->needs_sweep = true; /* the last agent may have been killed */
    unit_note_journal(self, UNIT_RESTING);
}

struct unit_action unit_step(struct unit_core *self, const struct unit_event *event)
{
    const enum unit_state before = self->state;
    const struct unit_state_row *from = &unit_states[before];
    CHECK(before != STATE_EXITED, "a step after the last one");
    if (from->action == ACTION_WRITE_JOURNAL)
        self->is_recorded = !has_failed(event);
    if (from->action == ACTION_WRITE_SETTINGS && has_failed(event) && before != STATE_NOTING_SETTINGS)
        self->revisions = event->revisions; /* but a trial ends also on a full disk */
    self->sides.spare = event->spare;
    if (from->action == ACTION_STOP && before != STATE_RETIRING && !has_failed(event))
        sides_note_stop(self);
    if (from->action == ACTION_LOAD || from->action == ACTION_CLAIM) {
        self->loaded = event->loaded;
        self->other = event->other;
        self->may_have_backup = event->may_have_backup;
    }
    self->has_no_way_back =
        self->journal.on_trial && (self->has_no_way_back || event->wishes->has_no_way_back);
    self->journal.is_immediate |= is_hurried(&self->journal, event->wishes);
    self->journal.was_serving &= !event->wishes->offer.is_final; /* also if that comes during the switch */
    if (before != STATE_PREFETCHING) /* its result belongs to the wish that it began with */
        prefetch_follow_wish(self, event->wishes);
    self->state = from->take_result(self, event);
    if (unit_states[self->state].action == ACTION_SWEEP)
        self->prefetch.former[0] = '\0';
    self->interrupts = 0;
    if (unit_states[self->state].action != ACTION_WRITE_SETTINGS) /* else they are yet to be written */
        revision_note_report(self);
    if (self->state != before) {
        self->start_began_ms = 0;
        self->answered = 0;
    }
    check_invariants(self, from);
    struct unit_action action = describe_action(self);
    sides_direct(self, event, &action);
    self->report.is_beside = self->sides.was_beside || self->journal.is_beside;
    if (before == STATE_WATCHING && self->state != STATE_LOADING_DRAINER &&
        self->is_offer_dealt) { /* its outcome is in the report now */
        action.dealt = &self->offer;
        self->is_offer_dealt = false;
    }
    return action;
}
