/* The table of conditions, and what the files of this room share: each of them finds which conditions hold. */
#pragma once

#include "fsm/attention/attention.h"
#include "fsm/attention/suspects.h"
#include "fsm/environment.h"

struct plan;
struct plan_node;

/** Within a rank, the worse stands first. */
enum condition {
    NODE_IS_OUTSIDE,
    NODE_IS_CUT_OFF,
    CLUSTER_NO_MAJORITY,
    CLUSTER_NO_LEADER,
    CLUSTER_NO_CHANGES,
    CLUSTER_SPLIT,
    CLUSTER_DISPUTED,
    NODE_BEYOND_REPAIR,
    RELEASE_ERRORS,
    RELEASE_UNHEALTHY,
    RELEASE_SUSPECT,
    RELEASE_ESCALATED,
    RELEASE_WATCH_ENDED,
    RELEASE_STOPPED_BAD,
    RELEASE_FAILS,
    RELEASE_REGRESSED,
    RELEASE_OUTLASTED,
    RELEASE_DOWN,
    RELEASE_WAS_BAD,
    RELEASE_STALLED,
    RELEASE_REVERT_FAILED,
    RELEASE_UNSERVED,
    RELEASE_NO_WAY_BACK,
    RELEASE_REVERTING,
    RELEASE_LEFT_SILENT,
    CLUSTER_IS_RESTORED,
    HOSTS_FOREIGN,
    HOSTS_AHEAD,
    HOSTS_REFUSED,
    HOSTS_SILENT,
    HOSTS_CRASHING,
    HOSTS_UNWELL,
    HOSTS_FAILING,
    HOSTS_UNPROBED,
    HOSTS_DRAINED,
    HOSTS_LACKING,
    HOSTS_ALL_OUT,
    HOSTS_TWINS,

    NODE_IS_BLOCKED,
    NODE_IS_UNREACHED,
    NODE_IS_BEHIND,
    NODE_DISK_FULL,
    NODE_DIFFERS,
    NODE_IS_DAMAGED,
    NODE_REPAIRS_AGAIN,
    NODE_IS_AWAY,
    NODE_IS_STALE,
    NODE_IS_CROWDED,
    LEADER_IS_SLOW,
    NODE_LACKS_ARCHIVES,
    CLOCKS_DISAGREE,
    NODE_CLOCK_IS_OFF,
    NODE_DISK_LOW,
    NODE_ARCHIVES_FULL,
    NODE_CERTIFICATE_ENDS,
    NODE_SETTING_DIFFERS,
    BACKUP_IS_OVERDUE,
    CLUSTER_IS_COPY,
    SWITCH_RESET_ASKED,
    HOSTS_FLAKY,
    HOSTS_FLAGS_UNWRITTEN,
    HOSTS_FLAG_PORT_TAKEN,
    HOSTS_ONE_NODE,
    HOSTS_LATE_FOLDER,
    HOSTS_LACK_ROOM,
    HOSTS_CHANGED,
    HOSTS_FELL_BACK,
    HOSTS_ADOPTED,
    HOSTS_RELAY,
    BREAK_GLASS_OPEN,
    ISSUER_FAILS,
    ISSUER_IS_UNREADABLE,
    TARGET_IS_UNREADABLE,
    POLICY_COVERS_NOTHING,
    RELEASE_NO_START,
    RELEASE_MISSING,
    RELEASE_HALTED,
    RELEASE_PAUSED,
    RELEASE_REVERT_PAUSED,
    RELEASE_DOUBTED,
    RELEASE_UNWATCHED,
    RELEASE_FEW_REQUESTS,
    RELEASE_UNMEASURED,
    RELEASE_APPROVAL,
    RELEASE_STUCK,
    RESTART_IS_STOPPED,
    SETTINGS_UNFINISHED,
    SETTINGS_ARE_LOST,
    SETTINGS_ARE_EXPOSED,
    SECRET_IS_SPLIT,
    HOSTS_SHARE_SETTINGS,
    HOSTS_LACK_SETTINGS,
    HOSTS_BEHIND,

    DRILL_HAS_FAILED,
    DRILL_IS_DUE,
    SWITCH_ON_HERE,
    SWITCH_ON,
    SWITCH_FREEZES,
    RELEASE_FROZEN,
    HOSTS_MAINTENANCE,
    HOSTS_STOPPED,
    HOSTS_RUN_COMMAND,
    HOSTS_PINNED,
    HOSTS_LEFTOVER,
    HOSTS_TOO_OLD,
    SETTINGS_ARE_PLAIN,
    DRILL_IS_RUNNING,

    SWITCH_OFF,
    RELEASE_DRAFT,
    RELEASE_SCHEDULED,
    RELEASE_UNDER_WAY,
    RELEASE_COMPLETED,
    RELEASE_CANCELLED,
    RELEASE_KEPT,
    RELEASE_REVERTED,
    RELEASE_WITHDRAWN,
    RELEASE_REPEATED,
    RELEASE_UNCONFIRMED,
    CONDITION_COUNT
};

struct condition_rule {
    const char *name; /* for scripts and documents */
    enum attention_rank rank;
    bool undo;                 /* a rollback of the plan would end it */
    const char *text, *detail; /* with words of struct finding in braces */
};
const struct condition_rule *condition_rule(enum condition condition);

/** What takes back a change of settings, or continues its undo. */
struct settings_undo {
    const char *command; /* NULL: nothing does */
    const char *artifact;
    const struct field_pair *labels;
    size_t label_count;
    uint64_t revision;
};
/** Adds `undo_settings`, if there is a command. */
void settings_undo_put(const struct settings_undo *self, struct json_t *object);

/** A condition that holds, and the words for its sentences. */
struct finding {
    enum condition condition;
    const char *id, *subject;
    const char *artifact; /* that it is about; of hosts, the first one's. NULL: none */
    uint32_t environment; /* of that release, or of those hosts */
    uint64_t since_ms;    /* 0: not known */
    uint64_t count;       /* {count}, {hosts}; it chooses in {one|many} */
    uint64_t total;       /* {of}: "2 of 5 hosts" */
    uint64_t stranded;    /* hosts that a plan counts as going back, and that won't move */
    uint64_t unconfirmed; /* hosts that it no longer counts, and that may still run its version */
    const char *names, *version, *stage, *rate, *by, *time;
    const char *turn;       /* what holds its next turn, as a clause; NULL: no other artifact does */
    const char *kept, *why; /* whole sentences; NULL: none */
    struct suspicion suspicion;
    const char *remedies[8]; /* "continue: autonomy rollout resume web-2 --reason REASON", the safest first */
    uint32_t remedy_count;
    struct settings_undo undo_settings; /* if that is among the remedies */
    const char *restart_id;             /* of the restart or change of settings that it is about */
    uint32_t stall;                     /* enum stall */
    bool may_recover; /* its hosts have been down for only a moment, or wait out an outage */
    bool undo;        /* as its rule says, if release_may_advise_undo() */
};

struct attention_row {
    enum condition condition;
    const char *id, *subject, *text, *detail;
    uint64_t since_ms;
};
struct attention_row finding_row(const struct finding *finding, struct arena *arena);

/** Adds `remedies`, if it has any. */
void finding_put_remedies(const struct finding *finding, struct json_t *object);

/** Gets each finding; its texts are borrowed. */
typedef void finding_fn(void *context, const struct finding *finding);

/* --- words.c --- */

#define NAMES_SHOWN 3u

/** Is it earlier than `until_ms`? Then the reading holds no longer than that. */
bool time_is_before(struct attention_time *time, uint64_t until_ms);
const char *words_number(uint64_t number, struct arena *arena);                  /* "1,000" */
const char *words_count(uint64_t number, const char *noun, struct arena *arena); /* "1 host", "2 hosts" */
const char *words_of(uint64_t count, uint64_t total, const char *noun, struct arena *arena);
/** "1 of 3 hosts has yet to answer the new leader." */
const char *words_unconfirmed(uint64_t count, uint64_t total, struct arena *arena);
const char *words_percent(uint64_t bps, struct arena *arena); /* "14 %", "0.4 %" */
/** "03:17:00Z", with its day unless that is today or the time is near. */
const char *words_time(uint64_t wall_ms, uint64_t now_ms, struct arena *arena);
/** "a1, a2, a3 and 2 more". @param names  the first NAMES_SHOWN of `count` */
const char *words_names(const char *const *names, uint64_t count, struct arena *arena);
/** What others wrote, as one short line with a full stop. NULL stays NULL. */
const char *words_line(const char *text, struct arena *arena);
/** The same with a capital letter. */
const char *words_sentence(const char *text, struct arena *arena);
/** "ann@example.com: errors after promotion."; the reason alone where the cluster has decided. */
const char *words_reason(const char *actor, const char *reason, struct arena *arena);
/** What a host says of a failure, taken apart. @param output  its worker's last lines; NULL: there are none */
const char *words_failure(const char *detail, struct arena *arena, const char **output);
/** "h1: its worker ended with status 1: config.yaml not found." */
const char *words_quote_host(const char *host_id, const char *detail, struct arena *arena);

/* --- stall_conditions.c: each adds to the finding of a plan --- */

/** @return whether its rollback is paused or stalled */
bool stall_find_in_rollback(struct view *view, const struct plan *plan, struct attention_time *time,
                            struct arena *arena, struct finding *found);
/** For a rollback that is stalled, or has failed on some hosts. */
void stall_add_remedies(struct view *view, const struct plan *plan, struct arena *arena,
                        struct finding *found);
/** Advises the undo of unproven settings, if the canary has got them with its version and fails nearly all its requests. */
void stall_blame_canarys_settings(struct view *view, const struct plan *plan, struct arena *arena,
                                  struct finding *found);
/** For a rollback with a host that stays down while it fails to download a fix. */
void stall_offer_way_past_fix(struct view *view, const struct plan *plan, struct arena *arena,
                              struct finding *found);
/** For a rollback that isn't stalled yet. */
void stall_name_silent_turn(struct view *view, const struct plan *plan, struct arena *arena,
                            struct finding *found);
/** For a rollback that may wait only for silent machines. `found` counts the hosts that have yet to go back. */
void stall_offer_removal(struct view *view, const struct plan *plan, struct arena *arena,
                         struct finding *found);
/** Has its rollback nothing left to switch, while some hosts don't serve? Those still count as going back. */
bool stall_awaits_only_recovery(const struct plan *plan);
/** For a rollback that has ended: do the hosts that it moved serve? */
void stall_find_unserved(struct view *view, const struct plan *plan, struct attention_time *time,
                         struct arena *arena, struct finding *found);
/** The same for the readers of flags and files, which get time for a restart. */
void readers_find_unserved(struct view *view, const struct plan *plan, struct attention_time *time,
                           struct arena *arena, struct finding *found);
void stall_explain_release(struct view *view, const struct plan *plan, struct attention_time *time,
                           struct arena *arena, struct finding *found);

/* --- release_conditions.c --- */

#define PASS_PURPOSE "pass the stage anyway, though a fault would reach more hosts"

/** The one condition of a plan. */
struct finding release_find(struct view *view, const struct plan *plan, struct attention_time *time,
                            struct arena *arena);
/** The words after `autonomy rollout` that take this plan back, and no other. */
const char *release_spell_undo(const struct plan *plan, struct arena *arena);
/** Adds that remedy, if release_may_advise_undo(). */
void release_offer_undo(struct view *view, const struct plan *plan, struct arena *arena,
                        struct finding *found);
/** That of each plan which may need someone. @return how many releases are under way */
uint64_t releases_find(struct view *view, struct attention_time *time, finding_fn *found, void *context);
/** Visits a plan's hosts that are in one state. @return false to stop */
typedef bool release_host_fn(void *context, const struct plan_node *node);
void release_hosts(struct view *view, const struct plan *plan, uint32_t state, release_host_fn *visit,
                   void *context);

/* --- release_hosts.c --- */

/** Does a host that doesn't serve wait for its window, or is it on hold? */
bool release_defers_sick_host(struct view *view, const struct plan *plan, struct attention_time *time,
                              struct arena *arena);
/** Would its rollback leave a host that serves without any version? */
bool release_undo_uninstalls(struct view *view, const struct plan *plan, struct arena *arena);
/** "h1, h2": hosts that have its version, and don't serve. NULL: none was found */
const char *release_name_sick(struct view *view, const struct plan *plan, struct attention_time *time,
                              struct arena *arena);
/** What a guarded stage waits for, if not for a person. @param time  NULL: without a countdown, which reads hosts */
const char *release_say_proof(struct view *view, const struct plan *plan, uint64_t blockers,
                              struct attention_time *time, struct arena *arena);

/* --- release_actions.c, release_view.c --- */

/** "shop 1.2 for env=staging". */
const char *release_name(const struct plan *plan, struct arena *arena);
/** Would a rollback move none of its hosts? False if there are too many to check. */
bool release_would_stay(struct reader reader, const struct plan *plan, struct arena *arena);
/** Has the plan completed, so that such a rollback wouldn't even stop it? */
bool release_has_no_way_back(struct reader reader, const struct plan *plan, struct arena *arena);
/** What came between a completed plan and its trouble. */
struct later_change {
    const char *name; /* "a restart" or "a change of its settings"; NULL: nothing did */
    const char *restart_id;
    bool
        has_met_trouble; /* its first host was failing already, which a monitor notices later than the host does */
};
struct later_change release_find_later_change(struct view *view, const struct plan *plan, uint64_t since_ms,
                                              struct arena *arena);
/** Would its rollback move hosts, and uninstall none that serves? */
bool release_has_way_back(struct view *view, const struct plan *plan, struct arena *arena);
/** Has the plan a way back that uninstalls no serving host, and did no restart come between it and the trouble?
 * @param since_ms  when that began; 0: not known */
bool release_may_advise_undo(struct view *view, const struct plan *plan, uint64_t since_ms,
                             struct arena *arena);

#define RELEASE_ACTIONS_MAX 13u
/** Their names, the safest first. @return how many */
uint32_t release_list_actions(struct view *view, const struct plan *plan, const struct finding *finding,
                              struct arena *arena, const char *out[RELEASE_ACTIONS_MAX]);
/** Gives a plan that waits for a person the command that continues it, unless it has remedies already. */
void release_add_way_on(struct view *view, const struct plan *plan, struct arena *arena,
                        struct finding *finding);
/** A plan's sentence, rank and actions. @return a new reference */
struct json_t *release_verdict_json(struct view *view, const struct plan *plan, const struct finding *finding,
                                    struct arena *arena);

/* --- monitor_conditions.c --- */

/* Of a plan that is active or paused. @return whether `out` has a condition now */
bool monitor_find_harm(struct view *view, const struct plan *plan, struct attention_time *time,
                       struct arena *arena, struct finding *out);
/** Adds since when, and why, to a finding whose condition is that the monitor can't pass. */
void monitor_explain_wait(struct view *view, const struct plan *plan, struct arena *arena,
                          struct finding *out);

/** Have its hosts gone back, while it isn't known yet whether their requests still fail? */
bool monitor_awaits_recovery(struct view *view, const struct plan *plan, struct attention_time *time);
/** "web 2, db 7": all such plans. NULL: there is none */
const char *monitor_name_unconfirmed(struct view *view, struct attention_time *time, struct arena *arena);

/* --- fleet_conditions.c --- */

struct host;
struct fleet_counts {
    uint64_t total, silent, unconfirmed;
    uint64_t late; /* switches and restarts */
};
struct fleet_counts fleet_find(struct view *view, struct attention_time *time, finding_fn *found,
                               void *context);
/** What came before the crashes on the first hosts of the fleet; NULL: nothing stands out. */
const char *fleet_name_suspects(struct view *view, struct attention_time *time, struct arena *arena);

/* --- restart_conditions.c --- */

#define RESTART_STOP_PURPOSE "keep further hosts from restarting"
struct restart;
/** @return false: the suspect is no restart or change of settings, or isn't on record any more */
bool restart_read_suspect(struct reader reader, const struct suspicion *suspicion, struct arena *arena,
                          struct restart *out);
/** @return the command that stops the suspect; NULL: it is no restart that runs */
const char *restart_spell_stop(struct view *view, const struct suspicion *suspicion, struct arena *arena);
/** The command that continues one that has stopped, with its purpose. */
const char *restart_spell_resume(struct reader reader, const struct restart *restart, struct arena *arena);
/** The same, past a failed host that doesn't serve. */
const char *restart_spell_risky_resume(struct reader reader, const struct restart *restart,
                                       struct arena *arena);
/** The same for a change whose first host has proven nothing. */
const char *restart_spell_blind_resume(struct reader reader, const struct restart *restart,
                                       struct arena *arena);
#define SETTINGS_UNDO_PURPOSE "if the earlier settings still work, take the change back"
/** Has no command if the suspect has brought no new settings, or if that would take back another change. */
struct settings_undo settings_find_undo(struct view *view, const struct suspicion *suspicion,
                                        struct arena *arena);
/** Adds that undo to the finding's remedies. @return false: there is none */
bool settings_offer_undo(struct view *view, const struct suspicion *suspicion, struct arena *arena,
                         struct finding *finding);
struct settings_scope;
/** Of the scope's newest change. */
struct settings_undo settings_find_newest_undo(struct reader reader, const struct settings_scope *scope,
                                               struct arena *arena);
/** The command that corrects a change, with its purpose. @param override  further words, after a blank */
const char *settings_spell_correction(const struct settings_scope *scope, const char *override,
                                      struct arena *arena);
void settings_find(struct view *view, struct attention_time *time, finding_fn *found, void *context);
void restarts_find(struct view *view, struct attention_time *time, finding_fn *found, void *context);

/* --- node_warnings.c --- */

struct finding node_finding(enum condition condition, const char *name, struct arena *arena);
/** Of disks, links, clocks, certificates and settings, as the members report them. */
void nodes_find_warnings(const struct attention_cluster *cluster, struct arena *arena, finding_fn *found,
                         void *context);

/* --- cluster_conditions.c --- */

/** What the state says: kill switches, a split brain, break-glass, issuers. */
void cluster_find_recorded(struct view *view, struct attention_time *time, finding_fn *found, void *context);
/** @return false: there is no such switch */
bool switch_find(struct view *view, const char *name, struct attention_time *time, struct arena *arena,
                 struct finding *out);
/** What only the node knows. */
/** Those whose secrets this view can't decrypt. cluster_find_recorded() includes them. */
void cluster_find_unreadable_issuers(struct view *view, finding_fn *found, void *context);
void cluster_find_unreadable_targets(struct view *view, finding_fn *found, void *context);
void cluster_find_seen(const struct attention_cluster *cluster, finding_fn *found, void *context);
/** @param passed_ms  of the last drill; 0: none has passed  @return false: none is due */
bool cluster_find_due_drill(uint64_t passed_ms, uint64_t every_ms, uint64_t now_ms, struct arena *arena,
                            struct finding *out);
/** Do hosts' reports reach this node's state? */
bool cluster_is_current(const struct attention_cluster *cluster);
