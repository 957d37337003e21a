/* The scenario `bad-day`: a random operator meets random trouble, and the promises are checked against what hosts really run.
 * Plan hN ships web 1.N, so one number names both. The values of its one setting are numbered in the same way. */
#pragma once

#include "chaos/sim/whole/bad_day/start_orders.h"
#include "chaos/sim/whole/fleet.h"

#define DAY_VERSIONS_MAX 40u

struct bad_day {
    struct sim_version versions[DAY_VERSIONS_MAX];
    struct sim_value values[DAY_VERSIONS_MAX];
    uint32_t value_count;   /* that the operator has tried to set */
    bool has_ports;         /* most versions do */
    bool stops_service;     /* where other days drain its host */
    bool has_settings;      /* half of the changes are settings */
    uint32_t max_parallel;  /* of every release and restart */
    uint32_t prove_seconds; /* of every release; 0: five */
    bool has_one_per,
        ignores_one_per;   /* every release has `one_per: site`; the operator has overridden that */
    bool ignores_failures; /* the operator repeats a release whose canary was replaced */
    bool ignores_freeze, sets_despite_one_per; /* in changes of settings */
    bool is_sick; /* hosts are down from the start, and for good; the level is the newest */
    uint64_t released_ms[DAY_VERSIONS_MAX];
    uint64_t despite_down_ms;        /* when the operator last gave that override */
    bool is_calm;                    /* nothing breaks */
    uint64_t overridden_ms;          /* when the operator last lifted the budget, or continued past hosts */
    uint64_t restarted_ms;           /* when the newest restart began */
    uint64_t killed_ms;              /* when the kill switch was acknowledged; 0: it is off */
    uint64_t sick_ms, sick_until_ms; /* the newest fault of a node */
    const struct process *sick_node;
    uint64_t changed_ms; /* when a fact of truth.h last changed */
    bool has_pager;      /* an alert target, without which no outage is recorded */
};
extern struct bad_day day;

/* scenario.c */
/** With the flag and the kill switches, and without hosts. */
void day_form_cluster(uint32_t nodes);
void day_pass_second(void);
/** People act while things break; then everything must serve again. */
void day_play_trouble(void);
void day_await_comeback(void);

/* neighbours.c */
void neighbours_play_day(void);

/* trouble.c */
void trouble_begin(void);
void trouble_set_outage(enum sim_outage outage);
/** Some workers go down, and stay so until a restart, until a newer version, or for ever. */
void trouble_sicken_hosts(void);
/** As an autoscaler does. */
void trouble_destroy_machine(struct sim_host *host);
void trouble_reboot_machine(struct sim_host *host);
/** Heals what passes by itself. Outdated versions and lost archives stay so. */
void trouble_end(void);
/** Often, something breaks soon after this moment. */
void trouble_invite(void);

/* people.c */
/** @return false: it was refused */
/** On a day with `ports`, most versions get them. */
struct sim_version people_offer_ports(struct sim_version version);
bool people_release(struct sim_version version, bool is_guarded);
/** Sets the next value. @return the reason of a refusal; NULL: it was taken */
const char *people_set(struct sim_value value);
/** @return likewise */
const char *people_undo_settings(void);
/** Sends the last command again, as a job that is retried. @return whether it was taken */
bool people_repeat(void);
/** Releases a random version, or sets a random value. */
void people_release_next(void);
/** As `autonomy rollout undo` does. @param pace  NULL: a random one */
void people_undo(const char *pace);
void people_restart(void);
void people_act(void);
/** @return the reason of a refusal; NULL: it was done */
const char *people_send(const char *path, const char *json);

/* drains.c */
/** Two people begin to take hosts out, and to bring them back. */
void drains_begin(void);
/** They bring all hosts back. */
void drains_end(void);
/** Leaves the host in maintenance, if it gets its turn. */
void drains_take_host(struct sim_host *host);
void drains_watch_action(const struct sim_program *program);

/* promise_sides.c */
void sides_watch_action(const struct sim_program *program);
void sides_watch_stop(const struct sim_program *program);
/** Has a person wanted the host out at any moment since then? */
bool drains_was_wanted(const struct sim_host *host, uint64_t since_ms);
/** Since when its agent keeps it out, while a person wants that; 0: it doesn't. */
uint64_t drains_out_ms(const struct sim_host *host);
void drains_note_undrain(const char *name);
const char *drains_make_path(const char *name, bool undrains);

/* promises.c: 2 and 6 */
void promises_watch_action(const struct sim_program *program);
/** Was its newest switch the rollback of this plan? */
bool promises_was_moved_back(const struct sim_host *host, uint32_t number);
/** Call it at least every second. */
void promises_note_hosts(void);
/** Call it every second, in place of that. The answers are checked when they arrive. */
void promises_check_views(void);
/** A new machine has taken its place. */
void promises_forget_host(const struct sim_host *host);

/* promise_views.c and promise_waits.c: 6. Each check sends the request that is due, and each stop drops the open ones. */
void views_check(void);
void views_stop(void);
void waits_check(uint32_t number, bool is_rollback);
void waits_stop(void);

/* promise_back.c: 1 and 3 */
void back_watch_action(const struct sim_program *program);
void back_forget_host(const struct sim_host *host);
/** Is there a version that a new machine should install? */
bool back_has_completed_release(void);
bool promises_are_all_served(void);
/** Call it when the trouble has been over for long enough. */
void promises_check_comeback(void);

/* promise_way_up.c: 1 */
void way_up_note_service(void);
void way_up_watch_action(const struct sim_program *program);
void way_up_forget_host(const struct sim_host *host);
/** Does the manual count a move between these versions as restoring data? */
bool way_up_may_restore(const struct sim_program *program, uint32_t from, uint32_t to);
/** Has a hook restored the host's data since it last served? */
bool way_up_has_restored(const struct sim_host *host);
/** Is a host down that an earlier version of its own would bring back? */
bool way_up_is_owed(void);
void way_up_check(void);

/* promise_settings.c: 1 */
bool settings_would_start(uint32_t value);
void settings_note_service(void);
void settings_forget_host(const struct sim_host *host);
/** Is the host down on its settings, although others would start that the cluster can give it? */
bool settings_are_owed(const struct sim_host *host);

/* promise_up.c: 2 */
enum move { MOVE_NONE, MOVE_RELEASE, MOVE_ROLLBACK, MOVE_RESTART };
void up_forget_host(const struct sim_host *host);
void up_note_service(void);
void up_note_offers(void);
/** The offer of a retry isn't on record, so its turn comes when the host begins it. */
void up_note_retry(const struct sim_host *host);
/** Without a plan, the cluster knows no one_per. */
bool up_knows_one_per(const struct sim_host *host, enum move move);
/** Hosts that a release, rollback or restart took down before that time; those that come after a drain don't count it.
 * `except` is out for another reason from now on. */
uint32_t up_count_out(const struct sim_host *except, uint64_t before_ms);
/** The host's worker is about to be drained or stopped. */
void up_check_stop(const struct sim_host *host, enum move move, uint32_t to, bool is_newest_release);
/** The operator continues past the hosts that are out for this; MOVE_NONE: for anything. */
void up_excuse_hosts(enum move move);
/** Likewise with `skip_failed`, which passes no host that is still switching. */
void up_excuse_failed_hosts(void);

/* promise_last_host.c: 2 */
void last_host_note_service(void);
/** The host begins a switch or a restart that the cluster has ordered. @param from  the version that a rollback leaves */
void last_host_check_turn(const struct sim_host *mine, enum move move, uint32_t from);

/* promise_rates.c: 2 */
void rates_note_service(void);
/** As last_host_check_turn(). */
void rates_check_turn(const struct sim_host *mine, enum move move, uint32_t from);

/* promise_way_out.c: 7 */
/** An operator releases a good version, and then runs only the commands that the cluster prints. */
void way_out_check(void);
/** Runs the command that `status` prints for the newest release, if there is one. */
void way_out_follow_status(void);
/** Does `status` print a command with these words? */
bool way_out_advises(const char *words);

/* promise_stop.c: 4 */
void stop_watch_begin(void);
void stop_watch_end(void);

/* promise_recovery.c: 5 */
void recovery_save_disks(void);
enum recovery_kind { RECOVERY_REVERT, RECOVERY_RESTORE, RECOVERY_FORCE };
/** The cluster returns to what was saved, and adopts its hosts. The other promises' checks end here, since the history has forked. */
void recovery_check(enum recovery_kind kind);
void recovery_check_releases(void);
/** Starts the crashed cluster from the saved disks. */
void recovery_go_back(enum recovery_kind kind);

/* expected.c */
/** As world_fail(), but a check that is expected to fail is only counted. */
void promise_break(const char *check, const char *text);
#define PROMISE(condition, check, ...) ((condition) ? (void)0 : promise_break(check, text_of(__VA_ARGS__)))
