/* The bugs that can be planted in whole nodes and agents. The linker leads calls here, so all nodes and the reference make
 * the same mistake. */
#include <string.h>

#include "agent/sync/node_choice.h"
#include "base/arena.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"
#include "node/requests/service.h"

/* clang-format off */
const struct mutant sim_mutants[] = {
    HOOK("bad-version-stays", "a rollback lets all hosts keep what they run",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("way-back-forgotten", "no plan knows what ran before it",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("refusal-forgotten", "a host is offered what it has given up",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("pause-forgotten", "plans that are paused or halted go on to offer their version",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("target-forgotten", "every plan that has started has every host",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("oldest-plan-first", "the oldest plan decides what a host runs",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("hand-forgotten", "what was changed on a host by hand is changed back",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("turns-for-all", "hosts are offered a version before it is their turn",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("room-for-all", "a stage lets any number of hosts change at the same time",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("round-forgotten", "hosts aren't compared when a plan has changed",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("labels-unheard", "hosts aren't compared when they are new, or have other labels",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("return-offered-as-new", "a host that shall go back is told to go forward",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("offers-unconfirmed", "a node hands out a version without asking whether it is up to date",
         .caught_by = "fleet", .seeds = 200, .faults = "isolate,hung-disk,slow-disk,far", .scenario = "plans", .nodes = 3),
    HOOK("write-lost", "an acknowledged write isn't stored",
         .caught_by = "drill-lost", .seeds = 30, .scenario = "drills"),
    HOOK("reads-unconfirmed", "a node answers reads from its own state",
         .caught_by = "drill-stale", .seeds = 30, .scenario = "drills"),
    HOOK("switch-missed", "one node doesn't pass the test switch on to its hosts",
         .caught_by = "drill-switch", .seeds = 30, .scenario = "drills"),
    HOOK("claim-inherited", "a restarted node injects the fault that it finds in the log",
         .caught_by = "drill-replay", .seeds = 30, .scenario = "drills"),
    HOOK("fault-endless", "a drill's fault ignores its limit",
         .caught_by = "drill-limit", .seeds = 30, .scenario = "drills"),
    HOOK("fault-waits-for-log", "a drill's fault ends only when the log says so",
         .caught_by = "drill-quorum", .seeds = 30, .scenario = "second-failure"),
    HOOK("full-disk-unseen", "a voter with a full disk counts as a spare",
         .caught_by = "stop/promised", .seeds = 30, .scenario = "stops"),
    HOOK("cut-link-unseen", "followers that can't reach each other count as spares",
         .caught_by = "stop/promised", .seeds = 30, .scenario = "stops"),
    HOOK("one-clock-decides", "a leader takes its own clock after a power cut",
         .caught_by = "clock/leap", .seeds = 200, .scenario = "stops"),
    HOOK("copy-votes", "a copy of a disk votes at another address",
         .caught_by = "copies/lost|fatal|availability", .seeds = 30, .scenario = "copied-disks"),
    HOOK("majority-converts", "a majority converts its state without waiting for the other members",
         .caught_by = "conversion/twice|conversion/early", .seeds = 30, .scenario = "conversion"),
    HOOK("unrecorded-dropped", "a conversion skips the committed entries that the audit folder has lost",
         .caught_by = "conversion/lost|audit", .seeds = 60, .scenario = "conversion"),
    HOOK("timer-proves", "a host counts without answering",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "dead-canary", .nodes = 1),
    HOOK("asked-once", "a stage doesn't ask again before the next one opens",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "dead-canary", .nodes = 1),
    HOOK("quota-forgotten", "a guarded release offers to all hosts at once",
         .caught_by = "fleet", .seeds = 30, .faults = "handover", .scenario = "releases", .nodes = 1),
    HOOK("errors-ignored", "a guarded release sees no errors",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "releases", .nodes = 1),
    HOOK("offline-awaited", "a guarded release waits for hosts that are offline",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "releases", .nodes = 1),
    HOOK("pace-forgotten", "a staged rollback switches a whole stage at once",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "overtaking", .nodes = 1),
    HOOK("never-superseded", "an overtaken plan keeps running",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "overtaking", .nodes = 1),
    HOOK("outage-blamed", "an outage of the cluster counts as the canary's silence",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "later-trouble", .nodes = 1),
    HOOK("canary-forgotten", "the canary isn't watched after its stage",
         .caught_by = "release|refused", .seeds = 30, .faults = "handover", .scenario = "late-silence", .nodes = 1),
    HOOK("window-awaited", "a host outside its window keeps its turn",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "hardships", .nodes = 1),
    HOOK("slow-switch-blamed", "a switch counts as time without health",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "hardships", .nodes = 1),
    HOOK("quiet-blocks", "no requests count as counters that can't be read",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "hardships", .nodes = 1),
    HOOK("neighbour-blamed", "another artifact's worker fails the release",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "hardships", .nodes = 1),
    HOOK("successor-blamed", "a host that goes on to a later release has failed",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "overtaking", .nodes = 1),
    HOOK("ran-forgotten", "a rollback doesn't know what a host ran",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "later-trouble", .nodes = 1),
    HOOK("never-uninstalled", "a bad first release stays",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "first-release", .nodes = 1),
    HOOK("switch-assumed", "a guarded release activates DISABLE_NEW",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "releases", .nodes = 1),
    HOOK("dry-run-lenient", "a dry run skips the checks against history",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "releases", .nodes = 1),
    HOOK("freeze-ignored", "a frozen plan continues",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "freeze", .nodes = 1),
    HOOK("one-way-ignored", "a rollback crosses no_rollback",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "one-way", .nodes = 1),
    HOOK("all-canaries", "a staged value goes to all hosts",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "staged-flag", .nodes = 1),
    HOOK("stored-early", "a flag is stored when its plan starts",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "staged-flag", .nodes = 1),
    HOOK("file-lags", "the list of staged changes is newer than the file",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "staged-flag", .nodes = 1),
    HOOK("environments-mixed", "production's hosts get staging's flag file",
         .caught_by = "environments", .seeds = 10, .faults = "handover", .scenario = "environments", .nodes = 1),
    HOOK("host-ignored", "a node ignores the host that a program names",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "staged-flag", .nodes = 1),
    HOOK("seats-stay", "an ended flag plan keeps its seats",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "staged-flag", .nodes = 1),
    HOOK("bystander-blamed", "a worker that was broken before fails a flag change",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "staged-flag", .nodes = 1),
    HOOK("switch-survived", "a kill switch leaves a staged change running",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "flag-conflicts", .nodes = 1),
    HOOK("fix-overwritten", "a direct change leaves a staged one running",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "flag-conflicts", .nodes = 1),
    HOOK("difference-trusted", "a host doesn't verify the result of a flag difference",
         .caught_by = "flags/invented", .seeds = 10, .faults = "handover", .scenario = "flag-differences", .nodes = 3),
    HOOK("misfit-repeated", "a host asks for another difference after one that didn't fit",
         .caught_by = "flags/loop", .seeds = 10, .faults = "handover", .scenario = "flag-differences", .nodes = 3),
    HOOK("base-unnamed", "a host gets the whole file after each kill switch",
         .caught_by = "flags/differences", .seeds = 10, .faults = "handover", .scenario = "flag-differences", .nodes = 3),
    HOOK("tag-taken-early", "a host reports the tag of a difference that it has refused",
         .caught_by = "flags/equal", .seeds = 30, .faults = "handover", .scenario = "flag-differences", .nodes = 3),
    HOOK("needs-ignored", "any version meets a need",
         .caught_by = "staging", .seeds = 30, .faults = "handover", .scenario = "flag-needs", .nodes = 1),
    HOOK("rollback-cascades", "a rollback moves on when its destination fails, and uninstalls in the end",
         .caught_by = "destination/cascade|comes-back/uninstalled", .seeds = 400, .scenario = "bad-day", .nodes = 1, .explored = 87),
    HOOK("rollback-on-trial", "an agent puts the destination of a rollback on trial",
         .caught_by = "destination/left-again", .seeds = 400, .scenario = "bad-day", .nodes = 1, .explored = 87),
    HOOK("dead-host-returns", "a host that wasn't serving returns from a failed destination",
         .caught_by = "destination/dead-host", .seeds = 400, .scenario = "bad-day", .nodes = 1, .explored = 89),
    HOOK("serving-host-stays", "a host that was serving stays on a failed destination",
         .caught_by = "destination/no-return", .seeds = 20, .scenario = "tight-spot", .explored = 86),
    HOOK("victim-forgotten", "a host that a release has silenced is forgotten", .caught_by = "forget/fleet", .seeds = 10, .scenario = "wrong-silence", .nodes = 1),
    HOOK("return-as-stranger", "a forgotten host returns without its record", .caught_by = "forget/undo|forget/version", .seeds = 10, .scenario = "wrong-silence", .nodes = 1),
    HOOK("rows-never-erased", "plans keep the rows of hosts that never returned", .caught_by = "forget/records", .seeds = 1, .scenario = "churn", .nodes = 1),
    HOOK("host-gives-up", "a host on which nothing serves never tries again",
         .caught_by = "comes-back/retries|comes-back/way-up", .seeds = 800, .scenario = "bad-day", .nodes = 1, .explored = 30),
    HOOK("rollback-undrained", "a staged rollback skips the drain",
         .caught_by = "drain/skipped|destination/no-return", .seeds = 400, .scenario = "bad-day", .nodes = 1, .explored = 5),
    HOOK("drain-forgotten", "an agent that starts forgets the undrain that it owes",
         .caught_by = "drain/forgotten", .seeds = 400, .scenario = "bad-day", .nodes = 1),
    HOOK("patience-renewed", "each change on a host gives its node new time to answer",
         .caught_by = "stop/patience", .seeds = 20, .scenario = "tight-spot"),
    HOOK("keeper-gives-up", "a keeper stops restarting its worker",
         .caught_by = "comes-back/serves", .seeds = 400, .scenario = "bad-day", .nodes = 1, .explored = 12),
    HOOK("witness-unneeded", "a plan stops the last host that serves",
         .caught_by = "stays-up/last-host|stays-up/last-neighbour", .seeds = 50, .scenario = "sick-day", .nodes = 1, .explored = 146),
    HOOK("drain-without-turn", "a drain ignores the budget, partners and witnesses",
         .caught_by = "maintenance/budget|maintenance/last-host|maintenance/partner", .seeds = 20, .scenario = "drain-day", .nodes = 1, .explored = 121),
    HOOK("lease-unasked", "an agent takes its offer for a lease",
         .caught_by = "stays-up/last-host|stays-up/sick-partner|stays-up/last-neighbour|stays-up/neighbours|stays-up/readers", .seeds = 400, .scenario = "sick-day", .nodes = 3),
    HOOK("sick-host-counts", "a host that was down before fails a release",
         .caught_by = "way-out/rolled-back|way-out/no-advice|way-out/commands", .seeds = 400, .scenario = "sick-day", .nodes = 1),
    HOOK("start-never-longer", "each try at a slow start gets the same time",
         .caught_by = "way-out/no-advice|way-out/commands", .seeds = 400, .scenario = "sick-day", .nodes = 1),
    HOOK("stranded-for-good", "a host stays on a destination that starts nowhere",
         .caught_by = "rules", .seeds = 4, .scenario = "rules"),
    HOOK("neighbours-ignored", "a witness needs none of the other workers that serve on the host that stops",
         .caught_by = "stays-up/last-neighbour|stays-up/neighbours", .seeds = 200, .scenario = "sick-day", .nodes = 1),
    HOOK("failing-untold", "an agent doesn't say that its worker fails its requests",
         .caught_by = "stays-up/failing-witness|stays-up/spread", .seeds = 21, .scenario = "rules", .explored = 95),
    HOOK("unrated-counts", "a new worker counts before it has an error rate",
         .caught_by = "rules|stays-up/spread", .seeds = 29, .scenario = "rules"),
    HOOK("overwhelming-ignored", "a canary that fails every request waits for the score",
         .caught_by = "rules", .seeds = 29, .scenario = "rules"),
    HOOK("bad-start-blamed", "a new worker gets no time to recover from its first errors",
         .caught_by = "rules", .seeds = 29, .scenario = "rules"),
    HOOK("peers-unheard", "a canary is blamed for errors that its peers have too",
         .caught_by = "rules", .seeds = 29, .scenario = "rules"),
    HOOK("return-unawaited", "settings are rolled back before their first host serves on the earlier ones",
         .caught_by = "rules", .seeds = 3, .scenario = "settings-rules", .first_seed = 3),
    HOOK("both-never-tried", "a host that is down on both revisions stays on the earlier one",
         .caught_by = "rules", .seeds = 3, .scenario = "settings-rules", .first_seed = 3),
    HOOK("later-failure-ignored", "settings keep spreading after a later host has failed",
         .caught_by = "rules", .seeds = 4, .scenario = "settings-rules", .first_seed = 4),
    HOOK("worse-undo-stays", "the first host of an undo of settings stays, although it fails more requests",
         .caught_by = "rules", .seeds = 5, .scenario = "settings-rules", .first_seed = 5),
    HOOK("failed-host-stays", "a host on which settings have failed is never sent back",
         .caught_by = "rules", .seeds = 14, .scenario = "settings-rules", .first_seed = 14),
    HOOK("both-plans-blamed", "settings are blamed for the turn of a release",
         .caught_by = "rules", .seeds = 21, .scenario = "settings-rules", .first_seed = 21),
    HOOK("spare-outlives-ports", "a version without ports starts beside a spare",
         .caught_by = "sides/overlap", .seeds = 60, .scenario = "ports-day", .nodes = 1),
    HOOK("spare-gets-no-grace", "the next switch stops a spare at once",
         .caught_by = "sides/grace", .seeds = 60, .scenario = "ports-day", .nodes = 1),
    HOOK("users-never-moved", "the sides flip without an undrain",
         .caught_by = "sides/route", .seeds = 10, .scenario = "ports-day", .nodes = 1),
    HOOK("spare-retired-early", "a spare is stopped although undrain has failed",
         .caught_by = "sides/users|sides/grace", .seeds = 60, .scenario = "ports-day", .nodes = 1),
    HOOK("one-off-id-forgotten", "an agent forgets the id of a command that has ended",
         .caught_by = "one-off/twice|one-off/denied", .seeds = 5, .scenario = "one-offs"),
    HOOK("release-ignores-one-off", "an update doesn't wait for a one-off command",
         .caught_by = "one-off/release", .seeds = 20, .scenario = "one-offs"),
    HOOK("spare-stays", "a spare is never stopped",
         .caught_by = "sides/retired", .seeds = 10, .scenario = "ports-day", .nodes = 1),
    HOOK("repair-unhurried", "hosts that are down wait for the proof of the settings that repair them",
         .caught_by = "rules", .seeds = 11, .scenario = "settings-rules", .first_seed = 11),
    HOOK("proof-unawaited", "the next host gets settings as soon as this one serves",
         .caught_by = "rules", .seeds = 14, .scenario = "settings-rules", .first_seed = 14),
    HOOK("neighbour-unheard", "settings that take another worker down stay",
         .caught_by = "rules", .seeds = 15, .scenario = "settings-rules", .first_seed = 15),
    HOOK("settings-without-signs", "slow settings get no cross-check",
         .caught_by = "rules", .seeds = 16, .scenario = "settings-rules", .first_seed = 16),
    HOOK("late-host-left", "a host that was away during a change of settings gets no turn",
         .caught_by = "rules", .seeds = 18, .scenario = "settings-rules", .first_seed = 18),
    HOOK("late-host-stays", "a host that comes late keeps settings that fail there",
         .caught_by = "rules", .seeds = 22, .scenario = "settings-rules", .first_seed = 22),
    HOOK("outage-crashes-count", "a host that serves with settings after an outage fails for its crashes in it",
         .caught_by = "rules", .seeds = 3, .scenario = "settings-rules", .first_seed = 3),
    HOOK("unproven-canary", "a host with unproven settings is as good a canary as any",
         .caught_by = "rules", .seeds = 24, .scenario = "settings-rules", .first_seed = 24),
    HOOK("silence-proves-settings", "settings complete while all hosts are silent",
         .caught_by = "rules", .seeds = 19, .scenario = "settings-rules", .first_seed = 19),
    HOOK("budget-unshared", "a release counts only its own offers",
         .caught_by = "stays-up/shared", .seeds = 20, .scenario = "tight-spot", .explored = 1),
    HOOK("rollback-unbudgeted", "a rollback has no canary, and ignores hosts that are down",
         .caught_by = "stays-up/rollback", .seeds = 20, .scenario = "tight-spot", .explored = 77),
    HOOK("partner-ignored", "one_per holds no host back",
         .caught_by = "stays-up/one-per", .seeds = 20, .scenario = "tight-spot"),
    HOOK("budget-ignored", "a release stops any number of serving hosts",
         .caught_by = "stays-up/release|stays-up/shared", .seeds = 20, .scenario = "tight-spot", .explored = 2),
    HOOK("agent-crosses-back", "an agent returns from a version with no_rollback",
         .caught_by = "destination/no-rollback", .seeds = 400, .scenario = "bad-day", .nodes = 1, .explored = 66),
    HOOK("agent-dozes", "an agent sleeps for seconds after each answer",
         .caught_by = "stop/switch|stop/rollback", .seeds = 400, .scenario = "bad-day", .nodes = 1),
    HOOK("seen-forgotten", "an agent takes the position of a node that is behind it",
         .caught_by = "recovery/moves", .seeds = 100, .scenario = "recovery", .nodes = 1),
    HOOK("history-omitted", "an agent returns only the index that it has seen",
         .caught_by = "recovery/moves", .seeds = 100, .scenario = "recovery", .nodes = 1),
    HOOK("adoption-moves", "an adopted host follows the plans from before the recovery",
         .caught_by = "recovery/moves", .seeds = 100, .scenario = "recovery", .nodes = 1),
    HOOK("sickness-untold", "an agent reports any installed version as healthy",
         .caught_by = "green/verdict|wait/unnamed|wait/rollback|wait/none-serves", .seeds = 400, .scenario = "bad-day",
         .nodes = 1),
    HOOK("errors-unseen", "a worker that fails all requests counts as healthy",
         .caught_by = "green/verdict|wait/unnamed|wait/rollback|wait/none-serves", .seeds = 400, .scenario = "bad-day", .nodes = 1),
    HOOK("silence-late", "a host is silent only once that is committed",
         .caught_by = "green/dead-host", .seeds = 400, .scenario = "bad-day", .nodes = 1),
    HOOK("status-forgives", "`status` has no row for a crash loop between two exits",
         .caught_by = "agree/status", .seeds = 400, .scenario = "bad-day", .nodes = 1),
    HOOK("wait-trusts-records", "a wait doesn't ask its hosts",
         .caught_by = "wait/unnamed|wait/rollback|wait/none-serves", .seeds = 400, .scenario = "bad-day", .nodes = 1),
    HOOK("outage-only-total", "an outage begins only when all hosts are down",
         .caught_by = "outage/missed", .seeds = 400, .scenario = "bad-day", .nodes = 1),
    HOOK("outage-endless", "an outage never ends",
         .caught_by = "outage/endless", .seeds = 400, .scenario = "bad-day", .nodes = 1),
    HOOK("one-stream", "an agent holds no second stream",
         .caught_by = "stop/switch-past-fault", .seeds = 100, .scenario = "switch-race", .nodes = 3),
    HOOK("notice-ignored", "an agent stays at a node that owes it a rollback",
         .caught_by = "stop/rollback-past-fault", .seeds = 400, .scenario = "bad-day", .nodes = 3),
    HOOK("older-file-lifts", "any flag file lifts a kill switch",
         .caught_by = "stop/lifted", .seeds = 400, .scenario = "switch-race", .nodes = 3),
    HOOK("reset-forgotten", "a host obeys an activation that is older than its file",
         .caught_by = "stop/revived", .seeds = 400, .scenario = "switch-race", .nodes = 3),
    HOOK("local-forgotten", "a file that doesn't know a local activation lifts it",
         .caught_by = "stop/local", .seeds = 100, .scenario = "switch-race", .nodes = 3),
    HOOK("local-endless", "a lost node's activation is never settled",
         .caught_by = "stop/reset", .seeds = 100, .scenario = "switch-race", .nodes = 3),
    HOOK("agents-stay", "agents stay at a stale node",
         .caught_by = "lasting", .seeds = 60, .scenario = "sick-node"),
    RULE("knows-stale", KNOWS_STALE, "a sick node takes itself for current",
         .caught_by = "lasting", .seeds = 20, .scenario = "sick-node"),
    RULE("adaptive-timeouts", ADAPTIVE_TIMEOUTS, "elections keep their timeout on slow disks",
         .caught_by = "lasting", .seeds = 20, .scenario = "slow-disks"),
    {0},
};
/* clang-format on */

static void spoil_plan(struct wanted_plan *plan)
{
    plan->keeps |= mutant_is("bad-version-stays");
    plan->uninstalls &= !mutant_is("never-uninstalled");
    plan->no_rollback &= !mutant_is("one-way-ignored");
    if (mutant_is("way-back-forgotten"))
        plan->previous_version = NULL;
    if (mutant_is("refusal-forgotten"))
        plan->failed_ms = 0;
    if (mutant_is("pause-forgotten")) {
        plan->halted = false;
        plan->phase = plan->phase == PLAN_PAUSED ? PLAN_ACTIVE : plan->phase;
    }
    if (mutant_is("target-forgotten") && plan->started_ms != 0)
        plan->may_have = plan->has = plan->offers = true;
}

/* The same plan where the caller has it. @param reversed  they were asked in the other order */
static const struct wanted_plan *original(const struct wanted_plan *plans, size_t plan_count,
                                          const struct wanted_plan *spoilt, const struct wanted_plan *found,
                                          bool reversed)
{
    if (found == NULL)
        return NULL;
    const size_t place = (size_t)(found - spoilt);
    return &plans[reversed ? plan_count - 1 - place : place];
}

WRAP(wanted_version, struct wanted, const struct wanted_plan *plans, size_t plan_count,
     const struct wanted_host *host, bool all_turns)
{
    const bool reversed = mutant_is("oldest-plan-first"), cascades = mutant_is("rollback-cascades");
    struct wanted_plan spoilt[PLAN_STARTED_MAX];
    struct wanted_host is = *host;
    for (size_t i = 0; i < plan_count; i++) {
        spoilt[i] = plans[reversed ? plan_count - 1 - i : i];
        spoil_plan(&spoilt[i]);
        if (cascades && spoilt[i].failed_ms > spoilt[i].retried_ms)
            spoilt[i].failed_ms = spoilt[i].retried_ms + 1; /* so it seems older than the rollback */
    }
    if (mutant_is("ran-forgotten"))
        is.ran_count = 0;
    if (mutant_is("hand-forgotten"))
        is.by_hand_ms = 0;
    struct wanted wanted =
        REAL(wanted_version)(spoilt, plan_count, &is, all_turns || mutant_is("turns-for-all"));
    const struct wanted_plan *left = cascades ? wanted_decider(spoilt, plan_count, is.on) : NULL;
    if (left != NULL && left->uninstalls && wanted.why == WANTED_NO_WAY_BACK)
        wanted = (struct wanted){HOST_NO_VERSION, left, wanted.waits_for, WANTED_TAKEN_BACK};
    wanted.by = original(plans, plan_count, spoilt, wanted.by, reversed);
    wanted.waits_for = original(plans, plan_count, spoilt, wanted.waits_for, reversed);
    return wanted;
}

WRAP(plan_room, uint64_t, const struct plan *plan, uint64_t stage)
{
    return mutant_is("room-for-all") || mutant_is("budget-ignored") ? UINT64_MAX
                                                                    : REAL(plan_room)(plan, stage);
}

WRAP(plan_round_begin, void, struct apply *apply, const char *artifact)
{
    if (!mutant_is("round-forgotten"))
        REAL(plan_round_begin)(apply, artifact);
}

WRAP(plan_host_settle_all, void, struct apply *apply, const char *host_id)
{
    if (!mutant_is("labels-unheard"))
        REAL(plan_host_settle_all)(apply, host_id);
}

WRAP(host_offer, bool, struct apply *apply, const char *host_id, const char *artifact, const char *version,
     const char *plan_id, enum host_action action)
{
    return REAL(host_offer)(apply, host_id, artifact, version, plan_id,
                            mutant_is("return-offered-as-new") ? HOST_ACTIVATE : action);
}

WRAP(service_confirm, enum error_code, struct service *self, struct service_call *call, struct error *error)
{
    if (!mutant_is("offers-unconfirmed") && !mutant_is("reads-unconfirmed"))
        return REAL(service_confirm)(self, call, error);
    call->done(call->context, &(struct outcome){.error = ERROR_OK});
    return ERROR_OK;
}

WRAP(node_choice_note_answer, bool, struct node_choice *self, const struct node_answer *answer)
{
    return mutant_is("agents-stay") || REAL(node_choice_note_answer)(self, answer);
}
