/* What a seed can play. run.c has their names and weights. */
#pragma once

/* scenario_plans.c */
void play_random_plans(void);

/* scenario_releases.c */
void play_releases(void);
void play_later_trouble(void);
void play_overtaking(void);
void play_dead_canary(void);
void play_late_silence(void);
void play_first_release(void);
void play_raised_level(void);
void play_freeze(void);
void play_one_way(void);
void play_staged_flag(void);
void play_flag_conflicts(void);
void play_flag_needs(void);

/* conversion/scenario.c */
void play_conversion(void);

/* scenario_differences.c */
void play_flag_differences(void);

/* scenario_hardships.c */
void play_hardships(void);
void play_ended_canary(void);
void play_ended_hosts(void);
void play_waiting_releases(void);

/* scenario_sick.c */
void play_sick_node(void);
void play_blocked_port(void);
void play_slow_disks(void);

/* scenario_members.c */
void play_interrupted_member_changes(void);
void play_dead_voter(void);
void play_stops(void);

/* scenario_copies.c */
void play_copied_disks(void);

/* scenario_split_brain.c */
void play_healthy_searches(void);
void play_deaf_leader(void);
void play_forced_fork(void);

/* scenario_drills.c */
void play_healthy_drills(void);
void play_blocked_zone_drills(void);
void play_drills_among_faults(void);
void play_second_failure(void);

/* bad_day/scenario.c */
void play_bad_day(void);
void play_recovery(void);
void play_held_flags(void);
void play_sick_day(void);
void play_ports_day(void);
void play_drain_day(void);
void play_stop_day(void);
void play_one_offs(void);
void play_tight_spot(void);
void play_cross_check(void);
void play_switch_race(void);

/* bad_day/environments.c */
void play_environments(void);

/* bad_day/situations.c */
void play_situation(void);

/* bad_day/rules.c */
void play_rules(void);

/* bad_day/settings_rules.c */
void play_settings_rules(void);
/* bad_day/settings_outages.c */
void play_settings_outages(void);

/* bad_day/explore.c */
void play_explore(void);
void play_explore_settings(void);

/* bad_day/churn.c */
void play_churn(void);
void play_wrong_silence(void);
