/* The one table of what needs someone: conditions, ranks and sentences. A row reads "subject text", and its detail follows.
 * docs/reference/status.md lists the same; a test compares the two. */
#include "fsm/attention/conditions.h"

#include <stddef.h>
#include <string.h>

#include "base/check.h"
#include "base/levels.h"

#define UNDO    true
#define RUNS    "It runs on {hosts}."
#define WITHOUT "Hosts keep what they run. A kill switch can still be turned on."
#define SAFE    "{names} {keeps its|keep their} safe value."

/* clang-format off */
static const struct condition_rule rules[CONDITION_COUNT] = {
    /* users may be hurt, or nobody knows */
    [NODE_IS_OUTSIDE]       = {"node_outside", RANK_HARM, false,
        "takes no part in the cluster: ask another node", "{why}"},
    [NODE_IS_CUT_OFF]       = {"node_cut_off", RANK_HARM, false,
        "is cut off: ask another node", "The other nodes have a majority, and take changes. {why}"},
    [CLUSTER_NO_MAJORITY]   = {"no_majority", RANK_HARM, false,
        "has no majority: nothing can be changed", "{why} " WITHOUT},
    [CLUSTER_NO_LEADER]     = {"no_leader", RANK_HARM, false,
        "has no leader: nothing can be changed", "An election usually takes less than a second. " WITHOUT},
    [CLUSTER_NO_CHANGES]    = {"no_changes", RANK_HARM, false,
        "takes no changes", "{why} Hosts keep what they run."},
    [CLUSTER_SPLIT]         = {"split_brain", RANK_HARM, false,
        "has nodes that contradict each other", "{why}"},
    [CLUSTER_DISPUTED]      = {"states_disputed", RANK_HARM, false,
        "has nodes whose states differ, and no majority agrees", "{why} Nothing is repaired until one does. Bring back missing voters, or follow the runbook for damage."},
    [NODE_BEYOND_REPAIR]    = {"damage_unrepaired", RANK_HARM, false,
        "has damage that it can't repair", "{why}"},
    [RELEASE_ERRORS]        = {"errors", RANK_HARM, UNDO,
        "answers {rate} of its requests with errors", RUNS " {why}"},
    [RELEASE_UNHEALTHY]     = {"unhealthy", RANK_HARM, UNDO,
        "has bad health checks", RUNS " {why}"},
    [RELEASE_SUSPECT]       = {"suspect", RANK_HARM, UNDO,
        "is held, because it may be doing harm", RUNS " {why}"},
    [RELEASE_ESCALATED]     = {"escalated", RANK_HARM, UNDO,
        "was paused by its monitor, and still runs on {hosts}", "{why}"},
    [RELEASE_WATCH_ENDED]   = {"watch_ended", RANK_HARM, UNDO,
        "was not healthy when its watch ended", RUNS " {why} Roll it back, or acknowledge the monitor."},
    [RELEASE_STOPPED_BAD]   = {"stopped_unhealthy", RANK_HARM, UNDO,
        "was stopped after a bad health check, and still runs on {hosts}", "Its monitor no longer checks it. {why}"},
    [RELEASE_FAILS]         = {"fails", RANK_HARM, UNDO,
        "fails on {of}", "{why}"},
    [RELEASE_REGRESSED]     = {"release_regressed", RANK_HARM, UNDO,
        "began to fail {rate} of its requests on {of} after {names}", "An outage would look the same, so nothing is rolled back automatically."},
    [RELEASE_OUTLASTED]     = {"errors_outlast_rollback", RANK_HARM, false,
        "was rolled back, but {rate} of requests still fail on {of}", "So the cause is uncertain. Look for an outage, or for damage that it left behind."},
    [RELEASE_DOWN]          = {"workers_down", RANK_HARM, false,
        "is on {hosts}, but doesn't serve on {names}", "See why: autonomy status {artifact}"},
    [RELEASE_WAS_BAD]       = {"was_unhealthy", RANK_HARM, UNDO,
        "had bad health checks less than a minute ago", RUNS " {why}"},
    [RELEASE_STALLED]       = {"rollback_stalled", RANK_HARM, false,
        "could not be rolled back: {names}; the others stay on {version}", "The rollback is stalled. {why}"},
    [RELEASE_UNSERVED]      = {"not_serving", RANK_HARM, false,
        "was taken back, but {names}", "{why} {kept}"},
    [RELEASE_REVERT_FAILED] = {"rollback_failed", RANK_HARM, false,
        "could not be rolled back on {of}", "{why}"},
    [RELEASE_NO_WAY_BACK]   = {"no_way_back", RANK_HARM, false,
        "was rolled back, but {hosts} still {runs|run} it", "{why}"},
    [RELEASE_REVERTING]     = {"rolling_back", RANK_HARM, false,
        "is being rolled back: {of} still {runs|run} it", "{why}"},
    [RELEASE_LEFT_SILENT]   = {"left_silent", RANK_HARM, false,
        "was rolled back, but {of} {is|are} silent, and may still run it", "{It goes|They go} back when {it returns|they return}. {why}"},
    [CLUSTER_IS_RESTORED]   = {"restored", RANK_HARM, false,
        "was restored from a backup, and has yet to adopt its hosts", "Until then, {why}. See what differs: autonomy fleet adopt --dry-run"},
    [HOSTS_FOREIGN]         = {"foreign", RANK_HARM, false,
        "{follows|follow} another cluster: {names}", "{It gets|They get} no versions or flags until you run: autonomy fleet adopt {by}"},
    [HOSTS_AHEAD]           = {"ahead", RANK_HARM, false,
        "{has|have} seen changes that the cluster has lost: {names}", "{It keeps its|They keep their} versions and flags, and {gets|get} only new kill switches and rollbacks. See what differs: autonomy fleet adopt --dry-run"},
    [HOSTS_REFUSED]         = {"refused", RANK_HARM, false,
        "{is|are} refused, because the cluster doesn't know {its token|their tokens}: {names}", "This happens to hosts that enrolled after a backup. Kill switches don't reach {it|them}. Enrol {it|each} again: autonomy fleet add {by}"},
    [HOSTS_SILENT]          = {"silent", RANK_HARM, false,
        "{is|are} silent: {names}", "Nobody knows what {it runs|they run} now."},
    [HOSTS_CRASHING]        = {"crashing", RANK_HARM, false,
        "{has|have} a worker that keeps crashing: {names}", "{why}"},
    [HOSTS_UNWELL]          = {"unwell", RANK_HARM, false,
        "{has|have} a worker that is not healthy: {names}", "{why}"},
    [HOSTS_FAILING]         = {"failing", RANK_HARM, false,
        "{has|have} a worker that fails too many requests: {names}", "{why}"},
    [HOSTS_UNPROBED]        = {"unprobed", RANK_HARM, false,
        "{has|have} a worker that can't be probed: {names}", "{why} It may still serve. Run `edgectl doctor` there."},
    [HOSTS_DRAINED]         = {"drained", RANK_HARM, false,
        "{is|are} still drained, because undrain fails: {names}", "{why} The agent keeps trying."},
    [HOSTS_LACKING]         = {"not_running", RANK_HARM, false,
        "{runs|run} no version of a released artifact: {names}", "{why} `autonomy rollout retry {by}` tries again."},
    [HOSTS_ALL_OUT]         = {"all_out", RANK_HARM, false,
        "{is|are} in maintenance, so {by} serves nowhere: {names}", "{why}"},
    [HOSTS_TWINS]           = {"twins", RANK_HARM, false,
        "{shares its|share their} name with another machine: {names}", "One machine is refused. Give the clone its own name and token, then restart both agents."},

    /* a decision is needed */
    [NODE_IS_BLOCKED]       = {"path_blocked", RANK_WAITS, false,
        "can't be called by {names}", "Its Raft port works, but its API port doesn't. Check firewalls, the MTU and its api.advertise_url."},
    [NODE_IS_UNREACHED]     = {"link_cut", RANK_WAITS, false,
        "can't be reached by {names}", "Without the leader, they may not find another. Check firewalls and its wire.advertise."},
    [NODE_IS_BEHIND]        = {"node_behind", RANK_WAITS, false,
        "is behind the others", "What it shows may be out of date. Ask another node."},
    [NODE_DISK_FULL]        = {"disk_full", RANK_WAITS, false,
        "has a full disk", "It can't store changes until space is freed. {why}"},
    [NODE_DIFFERS]          = {"state_differs", RANK_WAITS, false,
        "has another state than the majority", "{why} It serves nothing until it has fetched theirs."},
    [NODE_IS_DAMAGED]       = {"damage_repairing", RANK_WAITS, false,
        "is repairing damaged data", "{why} Check its disk."},
    [NODE_REPAIRS_AGAIN]    = {"repair_repeated", RANK_WAITS, false,
        "has repaired its {names} twice within a week", "Check its disk and memory, or replace it. See the causes: autonomy audit query --event-type ha.node.repaired"},
    [NODE_IS_AWAY]          = {"node_away", RANK_WAITS, false,
        "doesn't answer", "The others continue without it. {why}"},
    [NODE_IS_STALE]         = {"node_stale", RANK_WAITS, false,
        "is stale: it lacks recent changes", "{why} Its hosts move to other nodes."},
    [NODE_IS_CROWDED]       = {"node_crowded", RANK_WAITS, false,
        "is running out of connections for hosts", "At the limit it refuses further hosts. Raise api.connections, and check its open-file limit."},
    [LEADER_IS_SLOW]        = {"leader_slow", RANK_WAITS, false,
        "slows down every change", "{why} If this lasts, it hands over leadership."},
    [NODE_LACKS_ARCHIVES]   = {"archives_missing", RANK_WAITS, false,
        "lacks {count} {archive|archives} that hosts run or would return to", "Missing: {names}. It copies those that another node has."},
    [CLOCKS_DISAGREE]       = {"clocks_disagree", RANK_WAITS, false,
        "doesn't know the time: no majority of the voters' clocks agree", "{why} Until they do, its time advances steadily from its last change, and may be behind."},
    [NODE_CLOCK_IS_OFF]     = {"clock_off", RANK_WAITS, false,
        "has a clock that is {time}", "The cluster goes by the others. Check what sets that machine's clock."},
    [NODE_DISK_LOW]         = {"disk_low", RANK_WAITS, false,
        "has little free disk space", "It stops storing changes when the disk is full."},
    [NODE_ARCHIVES_FULL]    = {"archives_full", RANK_WAITS, false,
        "is running out of room for archives", "It has to keep {names}, and may soon refuse uploads, even of an urgent fix. Raise files.total_bytes or enlarge its disk; the runbook for a full disk has other ways."},
    [NODE_CERTIFICATE_ENDS] = {"certificate_ends", RANK_WAITS, false,
        "has a tls.certificate that expires at {time}", "Replace the file; the node reads it within half a minute."},
    [NODE_SETTING_DIFFERS]  = {"settings_differ", RANK_WAITS, false,
        "has another {names} than other nodes", "The cluster's behaviour depends on which node leads. Give all nodes the same value."},
    [BACKUP_IS_OVERDUE]     = {"backup_overdue", RANK_WAITS, false,
        "has missed its scheduled backup", "The leader's log says why, such as too little free disk space."},
    [CLUSTER_IS_COPY]       = {"copy", RANK_WAITS, false,
        "is a copy, restored from a backup", "It sends no alerts, runs no monitors and gives hosts nothing until it is activated."},
    [SWITCH_RESET_ASKED]    = {"reset_asked", RANK_WAITS, false,
        "is on, and its reset waits for approval", "{why} Someone else can approve it until {time}."},
    [HOSTS_FLAKY]           = {"flaky", RANK_WAITS, false,
        "{has|have} a worker that fails some requests: {names}", "{why} That version as a whole is within its limit."},
    [HOSTS_FLAGS_UNWRITTEN] = {"flags_unwritten", RANK_WAITS, false,
        "can't write {its|their} flag file: {names}", "Programs that read flags.json miss kill switches. Run `edgectl doctor` there."},
    [HOSTS_FLAG_PORT_TAKEN] = {"flag_port_taken", RANK_WAITS, false,
        "can't serve flags, since {its|their} port is taken: {names}", "Programs that ask there miss kill switches. Set `flags.listen` to another port, or to off, and restart the workers."},
    [HOSTS_ONE_NODE]        = {"one_node", RANK_WAITS, false,
        "{reaches|reach} only one node: {names}", "If that node fails, kill switches arrive late or never. Check `urls`, firewalls and the nodes' connection limits."},
    [HOSTS_LATE_FOLDER]     = {"late_folder", RANK_WAITS, false,
        "{has|have} a confined worker that can't read a new folder: {names}", "{why}"},
    [HOSTS_LACK_ROOM]       = {"no_room", RANK_WAITS, false,
        "{has|have} no disk space for the next release: {names}", "{why} Make room there. For an urgent fix, `edgectl doctor` names a version to delete."},
    [HOSTS_CHANGED]         = {"changed", RANK_WAITS, false,
        "had files changed outside a release: {names}", "{why}"},
    [HOSTS_FELL_BACK]       = {"agent_fell_back", RANK_WAITS, false,
        "{has|have} given up on the released agent: {names}", "{why} Restart edged there to try it again, or take it back with `autonomy rollout undo edged`."},
    [HOSTS_ADOPTED]         = {"adopted", RANK_WAITS, false,
        "{has|have} kept {its|their} version since the recovery: {names}", "{why}"},
    [HOSTS_RELAY]           = {"relay", RANK_WAITS, false,
        "{has|have} a relay in trouble: {names}", "{why}"},
    [BREAK_GLASS_OPEN]      = {"break_glass", RANK_WAITS, false,
        "was used by {count} {person|people}, and waits for review", "Someone else has to look at what was done with it."},
    [ISSUER_FAILS]          = {"issuer_fails", RANK_WAITS, false,
        "doesn't give its keys to {names}: logins may fail", "{why}"},
    [ISSUER_IS_UNREADABLE]  = {"issuer_unreadable", RANK_WAITS, false,
        "has a client secret that the cluster can't decrypt: logins fail", "{why}"},
    [TARGET_IS_UNREADABLE]  = {"target_unreadable", RANK_WAITS, false,
        "gets no alerts: the cluster can't decrypt its URL", "{why}"},
    [POLICY_COVERS_NOTHING] = {"policy_covers_nothing", RANK_WAITS, false,
        "is required, but covers nothing", "{why} Check its labels and its pattern."},
    [RELEASE_NO_START]      = {"does_not_start", RANK_WAITS, false,
        "doesn't start on {of}", "{kept} {why}"},
    [RELEASE_MISSING]       = {"missing", RANK_WAITS, false,
        "is missing on {of}", "{why}"},
    [RELEASE_HALTED]        = {"halted", RANK_WAITS, false,
        "is halted on {hosts}", "{why}"},
    [RELEASE_PAUSED]        = {"paused", RANK_WAITS, false,
        "is paused on {hosts}", "{why}"},
    [RELEASE_REVERT_PAUSED] = {"rollback_paused", RANK_WAITS, false,
        "is paused in its rollback: {of} still {runs|run} it", "No further host switches."},
    [RELEASE_DOUBTED]       = {"doubted", RANK_WAITS, false,
        "is held back: another release of this version was rolled back", RUNS " Retry it to continue, or roll it back."},
    [RELEASE_UNWATCHED]     = {"monitor_stopped", RANK_WAITS, false,
        "can't leave stage {stage}: its monitor was stopped", "{why} Pause and resume it to watch it again, or skip the stage."},
    [RELEASE_FEW_REQUESTS]  = {"few_requests", RANK_WAITS, false,
        "has had too few requests to be judged", RUNS " Wait for more, or acknowledge the monitor."},
    [RELEASE_UNMEASURED]    = {"unmeasured", RANK_WAITS, false,
        "can't be judged: its counters can't be read", "{why} Run edgectl doctor on that host, then roll back or acknowledge the monitor."},
    [RELEASE_APPROVAL]      = {"approval", RANK_WAITS, false,
        "waits for approval of stage {stage}, on {hosts} so far", "{why}"},
    [RELEASE_STUCK]         = {"stuck", RANK_WAITS, false,
        "is stuck in stage {stage}, on {hosts} so far", "{why}"},
    [RESTART_IS_STOPPED]    = {"restart_stopped", RANK_WAITS, false,
        "has stopped after {hosts}", "{why}"},
    [SETTINGS_UNFINISHED]   = {"settings_unfinished", RANK_WAITS, false,
        "has a change of settings that has stopped", "{why}"},
    [SETTINGS_ARE_LOST]     = {"secrets_lost", RANK_WAITS, false,
        "has secrets that the cluster can't decrypt: {names}", "Hosts keep what they have, and new hosts wait."},
    [SETTINGS_ARE_EXPOSED]  = {"secrets_exposed", RANK_WAITS, false,
        "has secrets that hosts outside production have had: {names}", "Rotate them."},
    [SECRET_IS_SPLIT]       = {"secret_split", RANK_WAITS, false,
        "shares a secret whose last change hasn't reached {names}", "{why}"},
    [HOSTS_SHARE_SETTINGS]  = {"shared_settings", RANK_WAITS, false,
        "outside production still {has|have} production's settings: {names}", "{why}"},
    [HOSTS_LACK_SETTINGS]   = {"lack_settings", RANK_WAITS, false,
        "can't be given {its|their} settings: {names}", "{why}"},
    [HOSTS_BEHIND]          = {"old_settings", RANK_WAITS, false,
        "still {runs|run} a worker with older settings: {names}", "{why}"},
    [DRILL_HAS_FAILED]      = {"drill_failed", RANK_WAITS, false,
        "has failed: {names}", "{why} Fix the cause, and run it again."},
    [DRILL_IS_DUE]          = {"drill_due", RANK_WAITS, false,
        "is due for a failover drill", "{why} Run autonomy cluster drill --all."},

    /* on purpose */
    [SWITCH_ON_HERE]        = {"switch_on_here", RANK_HELD, false,
        "is on at node {by}, and not on record yet", "{why}"},
    [SWITCH_ON]             = {"switch_on", RANK_HELD, false,
        "is on", SAFE " {why}"},
    [SWITCH_FREEZES]        = {"freeze", RANK_HELD, false,
        "freezes releases of {names}", "It ends {time}. {why}"},
    [RELEASE_FROZEN]        = {"frozen", RANK_HELD, false,
        "is frozen on {hosts} by kill switch {by}", "It continues when the freeze ends."},
    [HOSTS_MAINTENANCE]     = {"maintenance", RANK_HELD, false,
        "{is|are} in maintenance: {names}", "{why}"},
    [HOSTS_STOPPED]         = {"stopped", RANK_HELD, false,
        "{has|have} a service that was stopped: {names}", "{why}"},
    [HOSTS_RUN_COMMAND]     = {"one_off", RANK_HELD, false,
        "{runs|run} a one-off command: {names}", "{why}"},
    [HOSTS_PINNED]          = {"pinned", RANK_HELD, false,
        "{is|are} pinned: {names}", "{why}"},
    [HOSTS_LEFTOVER]        = {"leftover", RANK_HELD, false,
        "{runs|run} a service that no release covers any more: {names}", "{why}"},
    [HOSTS_TOO_OLD]         = {"old_agent", RANK_HELD, false,
        "{has|have} an agent older than " AGENT_FLOOR ": {names}",
        "Upgrade before you release, roll back or recover. Run `sudo apt install ./autonomy-edge_*.deb` there, with the current package."},
    [SETTINGS_ARE_PLAIN]    = {"plain_passwords", RANK_HELD, false,
        "has settings that look like passwords, and that every viewer can read: {names}", "Unless you meant that, rotate them."},
    [DRILL_IS_RUNNING]      = {"drill", RANK_HELD, false,
        "is running: {names}", "{why} autonomy cluster drill --stop ends it."},

    /* nobody is needed: said of one plan or switch, and never a row */
    [SWITCH_OFF]            = {"switch_off", RANK_NONE, false, "is off", "{why}"},
    [RELEASE_DRAFT]         = {"draft", RANK_NONE, false, "is a draft", "{why}"},
    [RELEASE_SCHEDULED]     = {"scheduled", RANK_NONE, false, "starts at {time}", "{why}"},
    [RELEASE_UNDER_WAY]     = {"under_way", RANK_NONE, false, "is on its way: {hosts} {runs|run} it", "{why}"},
    [RELEASE_COMPLETED]     = {"completed", RANK_NONE, false, "{spread}", "{why}"},
    [RELEASE_CANCELLED]     = {"cancelled", RANK_NONE, false, "was cancelled", "{why}"},
    [RELEASE_KEPT]          = {"kept", RANK_NONE, false, "was rolled back {by}; {hosts} {keeps|keep} it, as asked", "{why}"},
    [RELEASE_REVERTED]      = {"rolled_back", RANK_NONE, false, "was rolled back {by}; {hosts} went back to {version}", "{why}"},
    [RELEASE_WITHDRAWN]     = {"withdrawn", RANK_NONE, false, "was rolled back {by}; no host runs it", "{why}"},
    [RELEASE_REPEATED]      = {"released_again", RANK_NONE, false, "was rolled back {by}; {names} has released it again", "{why}"},
    [RELEASE_UNCONFIRMED]   = {"unconfirmed", RANK_NONE, false, "was {by}, but may still run on {names}",
        "{It was|They were} switching at the time, and {hasn't|haven't} reported a version since. {why}"},
};
/* clang-format on */

const struct condition_rule *condition_rule(enum condition condition)
{
    CHECK(condition < CONDITION_COUNT && rules[condition].name != NULL, "condition %d", (int)condition);
    return &rules[condition];
}

/* @param name  what stands between two braces */
static const char *word_of(const struct finding *self, const char *name, struct arena *arena)
{
    const struct field_pair texts[] = {
        {"names", self->names}, {"version", self->version}, {"stage", self->stage},
        {"rate", self->rate},   {"by", self->by},           {"time", self->time},
        {"kept", self->kept},   {"why", self->why},         {"artifact", self->artifact}};
    const char *bar = strchr(name, '|');
    if (bar != NULL)
        return self->count == 1 ? arena_text(arena, name, (size_t)(bar - name)) : bar + 1;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (strcmp(texts[i].key, name) == 0)
            return texts[i].value == NULL ? "" : texts[i].value;
    if (strcmp(name, "hosts") == 0)
        return words_count(self->count, "host", arena);
    if (strcmp(name, "spread") == 0)
        return self->count == 0 ? "is completed, and no host runs it now"
                                : arena_printf(arena, "is on %s", words_count(self->count, "host", arena));
    if (strcmp(name, "of") == 0)
        return words_of(self->count, self->total, "host", arena);
    CHECK(strcmp(name, "count") == 0, "a sentence has the word {%s}", name);
    return words_number(self->count, arena);
}

/* A word that is empty takes its blank with it. */
static const char *fill_sentence(const struct finding *self, const char *pattern, struct arena *arena)
{
    SCOPED_BYTES(text, 0);
    for (const char *at = pattern; *at != '\0';) {
        const size_t plain = strcspn(at, "{");
        bytes_append(&text, at, plain);
        at += plain;
        if (*at == '\0')
            break;
        const size_t length = strcspn(at + 1, "}");
        const char *word = word_of(self, arena_text(arena, at + 1, length), arena);
        bytes_append_text(&text, word);
        at += length + 2;
        if (word[0] == '\0' && *at == ' ')
            at++;
    }
    while (text.length > 0 && text.data[text.length - 1] == ' ')
        text.length--;
    char *sentence = arena_text(arena, (const char *)text.data, text.length);
    utf8_mend(sentence);
    return sentence;
}

struct attention_row finding_row(const struct finding *finding, struct arena *arena)
{
    const struct condition_rule *rule = condition_rule(finding->condition);
    return (struct attention_row){.condition = finding->condition,
                                  .id = arena_printf(arena, "%s", finding->id),
                                  .subject = arena_printf(arena, "%s", finding->subject),
                                  .text = fill_sentence(finding, rule->text, arena),
                                  .detail = fill_sentence(finding, rule->detail, arena),
                                  .since_ms = finding->since_ms};
}
