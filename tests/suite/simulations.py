"""The simulator's jobs. tiers.txt says when each of them runs."""
from jobs import Job
from tiers import ROOT

# Seeds that once failed on a day of releases only. Add each with its fix; every run plays them.
PINNED = {
    "host_dies_before_a_freeze": "sim-whole --scenario sick-day --minutes 1 --seeds 17988764220147..17988764220147",
    "version_starts_nowhere": "sim-whole --scenario sick-day --minutes 1 --seeds 17988764220299..17988764220299",
    "restart_waits_behind_a_turn": "sim-whole --scenario sick-day --minutes 1 --seeds 17988773930412..17988773930412",
    "stopped_restart_stays_excused": "sim-whole --scenario sick-day --minutes 1 --seeds 17988773930661..17988773930661",
    "skip_needs_another_host": "sim-whole --scenario sick-day --minutes 1 --seeds 17988869201494..17988869201494",
    "harm_counts_again": "sim-whole --scenario sick-day --minutes 1 --seeds 17988885050068..17988885050068",
    "new_machine_waits_for_a_newer_plan": "sim-whole --scenario sick-day --minutes 1 --seeds 17989010840097..17989010840097",
    "first_version_avoids_the_last_failed_canary": "sim-whole --scenario sick-day --minutes 1 --seeds 17989031370462..17989031370462",
    "rollback_beside_an_empty_host": "sim-whole --scenario sick-day --minutes 1 --seeds 17989114640991..17989114640991",
    "open_plan_hides_a_retry": "sim-whole --scenario sick-day --minutes 1 --seeds 17989149191021..17989149191021",
    "newer_plan_cancels_a_sick_hosts_fix": "sim-whole --scenario sick-day --minutes 1 --seeds 17989156180101..17989156180101",
    "harmed_host_prepares_a_fix": "sim-whole --scenario sick-day --minutes 1 --seeds 17989157230088..17989157230088",
    "ordinary_plan_ends_a_silent_hosts_turn": "sim-whole --scenario bad-day --minutes 2 --seeds 72..72",
    "worker_exits_as_a_prefetch_begins": "sim-whole --scenario bad-day --minutes 2 --seeds 175..175",
    # These seeds pass without their fix, and have no row in chaos/sim/whole/bad_day/situations.c yet.
    "undrain_comes_before_overrides": "sim-whole --scenario drain-day --minutes 1 --nodes 1 --seeds 212..212",
    "sick_neighbours_go_first": "sim-whole --scenario sick-day --minutes 1 --seeds 17988677810356..17988677810356",
    "restart_behind_a_rescue": "sim-whole --scenario drain-day --minutes 1 --seeds 17988831980277..17988831980277",
    "retry_delays_undrain": "sim-whole --scenario sick-day --minutes 1 --seeds 17988923270623..17988923270623",
    "version_served_while_the_host_was_offline": "sim-whole --scenario sick-day --minutes 1 --seeds 17989039452307..17989039452307",
    "newer_plan_hides_a_version_that_served": "sim-whole --scenario sick-day --minutes 1 --seeds 17990870930237..17990870930237",
    "second_sick_host_tries_before_the_last": "sim-whole --scenario sick-day --minutes 1 --seeds 17990870930176..17990870930176",
    "full_disk_refuses_a_rollback_during_a_trial": "sim-whole --scenario sick-day --minutes 1 --seeds 17990908060234..17990908060234",
    "withdrawn_version_failed_during_an_outage": "sim-whole --scenario sick-day --minutes 1 --seeds 17990913660070..17990913660070",
    "agent_restarts_into_a_repeated_undo": "sim-whole --scenario bad-day --minutes 2 --seeds 102..102",
    "others_arrive_at_another_version": "sim-whole --scenario sick-day --minutes 1 --seeds 17989066842335..17989066842335",
    # These seeds failed at a retired level. At today's levels, they may no longer meet their situation.
    "lost_uninstall": "sim-whole --scenario recovery --seeds 17986850930057..17986850930057",
    "host_returns_to_a_thawed_node": "sim-whole --scenario bad-day --minutes 2 --seeds 17989137750929..17989137750929",
    "crashes_hide_errors": "sim-whole --scenario bad-day --minutes 2 --seeds 17989282530462..17989282530462",
    "adoption_resumes_a_retry": "sim-whole --scenario bad-day --minutes 2 --seeds 17989367370153..17989367370153",
    "first_version_stalls_going_back": "sim-whole --scenario bad-day --minutes 2 --seeds 17988782410276..17988782410276",
    "thawed_node_reports": "sim-whole --scenario bad-day --minutes 2 --seeds 17988467270043..17988467270043",
    "thawed_node_sees_twin": "sim-whole --scenario bad-day --minutes 2 --seeds 17988467270289..17988467270289",
}
# The same for days with changes of settings.
PINNED_WITH_SETTINGS = {
    "undo_cuts_the_first_turn_short": "sim-whole --scenario explore-settings --seeds 25..25 --only 1",
    "undo_spares_the_canary_of_a_fix": "sim-whole --scenario explore-settings --seeds 55..55 --only 5",
    "two_monitors_share_a_host": "sim-whole --scenario sick-day --minutes 1 --seeds 67..67",
    "version_served_after_a_later_one_was_undone": "sim-whole --scenario sick-day --minutes 1 --seeds 17994186930611..17994186930611",
    "crashes_in_a_restart_are_the_old_versions": "sim-whole --scenario sick-day --minutes 1 --seeds 17994407450382..17994407450382",
    "other_settings_cure_the_earlier_version": "sim-whole --scenario sick-day --minutes 1 --seeds 17994407450623..17994407450623",
    "down_host_leaves_withdrawn_settings": "sim-whole --scenario sick-day --minutes 1 --seeds 17994419070477..17994419070477",
    "harm_outlasts_a_plain_restart": "sim-whole --scenario sick-day --minutes 1 --seeds 17994429390564..17994429390564",
    "rollback_meets_a_read_error": "sim-whole --scenario sick-day --minutes 1 --seeds 17994429390973..17994429390973",
    "restart_beside_and_offer_take_turns": "sim-whole --scenario ports-day --minutes 1 --seeds 17994447530164..17994447530164",
    "restart_beside_a_waiting_rollback": "sim-whole --scenario ports-day --minutes 1 --seeds 17994591820248..17994591820248",
    "harm_outlasts_a_withdrawn_fix": "sim-whole --scenario sick-day --minutes 1 --seeds 17994419070060..17994419070060",
    "canary_awaits_an_undo_of_settings": "sim-whole --scenario sick-day --minutes 1 --seeds 17994186930922..17994186930922",
    "correction_outlives_its_last_host": "sim-whole --scenario sick-day --minutes 1 --seeds 2027011023..2027011023",
    "later_release_hides_a_failed_rollback": "sim-whole --scenario sick-day --minutes 1 --seeds 2027011907..2027011907",
    "passed_over_host_leaves_bad_settings": "sim-whole --scenario sick-day --minutes 1 --seeds 2027011282..2027011282",
    "harm_outlasts_withdrawn_settings": "sim-whole --scenario sick-day --minutes 1 --seeds 2027011484..2027011484",
    "canary_has_settings_that_are_being_undone": "sim-whole --scenario sick-day --minutes 1 --seeds 2027012299..2027012299",
    "replaced_settings_keep_a_host_down": "sim-whole --scenario sick-day --minutes 1 --seeds 2027012577..2027012577",
    "two_harmed_hosts_get_a_fix": "sim-whole --scenario sick-day --minutes 1 --seeds 2027012828..2027012828",
    "new_leader_has_an_old_reading": "sim-whole --scenario bad-day --minutes 2 --seeds 2027013096..2027013096",
    "host_stays_out_through_a_raise": "sim-whole --scenario bad-day --minutes 2 --seeds 2027013452..2027013452",
    "retries_hide_a_stall": "sim-whole --scenario sick-day --minutes 1 --seeds 2027011000034..2027011000034",
    "rollback_fails_to_stop_a_worker": "sim-whole --scenario sick-day --minutes 1 --seeds 2027011000117..2027011000117",
    "unprobed_host_waits_for_its_partner": "sim-whole --scenario sick-day --minutes 1 --seeds 2027011003130..2027011003130",
    "old_errors_stay_out_of_the_window": "sim-whole --scenario sick-day --minutes 1 --seeds 17995440990001..17995440990001",
    "empty_canary_stands_in_for_a_full_budget": "sim-whole --scenario sick-day --minutes 1 --seeds 17995440990371..17995440990371",
    "slow_checks_take_turns_in_a_rollback": "sim-whole --scenario sick-day --minutes 1 --seeds 17995440990472..17995440990472",
    "full_disk_fails_the_only_return": "sim-whole --scenario sick-day --minutes 1 --seeds 17995534920238..17995534920238",
    "raise_meets_a_host_with_a_slot": "sim-whole --scenario bad-day --minutes 2 --seeds 17995464240101..17995464240101",
    "read_errors_begin_in_a_rollback": "sim-whole --scenario sick-day --minutes 1 --seeds 17995814720138..17995814720138",
    "ordinary_plan_served_unseen": "sim-whole --scenario sick-day --minutes 1 --seeds 17995800730289..17995800730289",
    "retry_is_not_advised_while_hosts_wait": "sim-whole --scenario sick-day --minutes 1 --seeds 17995794130053..17995794130053",
    "switch_by_hand_after_a_failed_offer": "sim-whole --scenario bad-day --minutes 2 --seeds 17995790060000..17995790060000",
    "adoption_waits_for_a_long_start": "sim-whole --scenario bad-day --minutes 2 --seeds 17995719830025..17995719830025",
    "lone_host_keeps_trying_both": "sim-whole --scenario settings-rules --seeds 115..115",
    "harm_shows_as_a_restart_ends": "sim-whole --scenario sick-day --minutes 1 --seeds 2027016524..2027016524",
    "tries_of_settings_hide_a_stall": "sim-whole --scenario sick-day --minutes 1 --seeds 81..81",
    "replaced_settings_never_came_up": "sim-whole --scenario sick-day --minutes 1 --seeds 17995534920490..17995534920490",
    "retries_take_both_revisions": "sim-whole --scenario sick-day --minutes 1 --seeds 17995534920785..17995534920785",
    "full_disk_fails_an_undo": "sim-whole --scenario sick-day --minutes 1 --seeds 17995540810022..17995540810022",
    "acknowledgement_passes_no_down_host": "sim-whole --scenario sick-day --minutes 1 --seeds 17995540810540..17995540810540",
    "first_version_awaits_a_correction": "sim-whole --scenario sick-day --minutes 1 --seeds 17995540810593..17995540810593",
    "wave_meets_a_host_in_its_restart": "sim-whole --scenario sick-day --minutes 1 --seeds 17995647130341..17995647130341",
    "offline_host_that_we_stopped_counts": "sim-whole --scenario bad-day --minutes 2 --seeds 17995464240163..17995464240163",
    "failed_order_renews_no_crash_loop": "sim-whole --scenario bad-day --minutes 2 --seeds 17995588480404..17995588480404",
    "excused_host_stays_so_through_its_tries": "sim-whole --scenario sick-day --minutes 1 --seeds 17995654730334..17995654730334",
    "undo_passes_a_first_host_that_stays_down": "sim-whole --scenario sick-day --minutes 1 --seeds 17995661310514..17995661310514",
    "failed_restart_keeps_the_window": "sim-whole --scenario bad-day --minutes 2 --seeds 17995659850277..17995659850277",
    "down_host_takes_no_first_stage_unasked": "sim-whole --scenario sick-day --minutes 1 --seeds 17995669981137..17995669981137",
    "resume_is_not_advised_when_no_host_can_try": "sim-whole --scenario sick-day --minutes 1 --seeds 17995700170026..17995700170026",
    "passed_over_host_finds_no_slot": "sim-whole --scenario bad-day --minutes 2 --seeds 17995588480226..17995588480226",
}
FIXED = {
    "few_seeds": "sim --seeds 1..8 --minutes 1",
    "fixed_seeds": "sim --seeds 1..130 --minutes 2",
    "whole_seeds": "sim-whole --seeds 1..150 --minutes 2",
    "whole_bad_days": "sim-whole --scenario bad-day --seeds 1..400 --minutes 2",
    "whole_stop_days": "sim-whole --scenario stop-day --seeds 1..8 --minutes 1 --nodes 1",
    "whole_one_offs": "sim-whole --scenario one-offs --seeds 1..8 --minutes 1",
    "whole_drain_days": "sim-whole --scenario drain-day --seeds 1..8 --minutes 1 --nodes 1",
    "whole_ports_days": "sim-whole --scenario ports-day --seeds 1..12 --minutes 1",
    "whole_sick_days": "sim-whole --scenario sick-day --seeds 1..20 --minutes 1",
    "whole_recoveries": "sim-whole --scenario recovery --seeds 1..150",
    "whole_held_flags": "sim-whole --scenario held-flags --seeds 1..100",
    "whole_blocked_ports": "sim-whole --scenario blocked-port --seeds 1..60",
    "whole_blocked_zones": "sim-whole --scenario blocked-zone-drills --seeds 1..40",
    "whole_churn": "sim-whole --scenario churn --seeds 1..2 --minutes 35",
    "whole_churn_day": "sim-whole --scenario churn --seeds 1..1 --minutes 1440 --nodes 1",
    "whole_wrong_silence": "sim-whole --scenario wrong-silence --seeds 1..20",
    "whole_ended_canaries": "sim-whole --scenario ended-canary --seeds 31..60",
    "whole_stops": "sim-whole --scenario stops --seeds 1..20",
    "whole_copied_disks": "sim-whole --scenario copied-disks --seeds 1..40",
    "whole_conversions": "sim-whole --scenario conversion --seeds 1..60",
    "whole_tight_spots": "sim-whole --scenario tight-spot --seeds 1..20",
    "whole_rules": "sim-whole --scenario rules --seeds 1..74",  # each row twice
    "whole_settings_rules": "sim-whole --scenario settings-rules --seeds 1..126",  # each row three times
    "whole_settings_outages": "sim-whole --scenario settings-outages --seeds 1..68",
    "explore_three_hosts": "sim-whole --scenario explore --seeds 1..133",
    "explore_two_hosts": "sim-whole --scenario explore --seeds 134..266",
    "explore_settings": "sim-whole --scenario explore-settings --seeds 1..35",
    "whole_explore_settings": "sim-whole --scenario explore-settings --seeds 36..100",
    "whole_situations": "sim-whole --scenario situations --seeds 1..60",  # each row three times
    "whole_cross_checks": "sim-whole --scenario cross-check --seeds 1..60 --minutes 1",
    "whole_flag_differences": "sim-whole --scenario flag-differences --seeds 1..40 --minutes 2",
    "whole_environments": "sim-whole --scenario environments --seeds 1..60",
}
# So many seeds, from one that the run's seed gives.
DRAWN = {
    "drawn_consensus": (10, "sim --minutes 3"),
    "drawn_bad_days": (20, "sim-whole --scenario bad-day --minutes 2"),
    "drawn_sick_days": (20, "sim-whole --scenario sick-day --minutes 1"),
    "drawn_recoveries": (20, "sim-whole --scenario recovery"),
    "drawn_tight_spots": (20, "sim-whole --scenario tight-spot"),
    "fresh_seeds": (50, "sim --minutes 3"),
    "whole_fresh_seeds": (50, "sim-whole --minutes 3"),
    "sweep_bad_days": (3000, "sim-whole --scenario bad-day --minutes 2"),
    "sweep_stop_days": (1000, "sim-whole --scenario stop-day --minutes 1"),
    "sweep_one_offs": (1000, "sim-whole --scenario one-offs --minutes 1"),
    "sweep_drain_days": (1000, "sim-whole --scenario drain-day --minutes 1"),
    "sweep_ports_days": (1000, "sim-whole --scenario ports-day --minutes 1"),
    "sweep_sick_days": (3000, "sim-whole --scenario sick-day --minutes 1"),
    "sweep_two_events": (1000, "sim-whole --scenario explore"),
    "sweep_recoveries": (500, "sim-whole --scenario recovery"),
    "sweep_held_flags": (3000, "sim-whole --scenario held-flags"),
    "sweep_blocked_ports": (3000, "sim-whole --scenario blocked-port"),
    "sweep_stops": (500, "sim-whole --scenario stops"),
    "sweep_copied_disks": (500, "sim-whole --scenario copied-disks"),
    "sweep_conversions": (3000, "sim-whole --scenario conversion"),
    "sweep_whole": (500, "sim-whole --minutes 3"),
}
MODEL_PARTS = ("small", "bugs", "designs", "exceptions", "large")
SEEDS_MAX = max(count for count, _ in DRAWN.values())
EACH_SCENARIO = """failed=0
for name in $("$0" --help | sed -n 's/^Scenarios://p'); do
    "$0" --scenario "$name" --seeds "$1..$1" --minutes 2 --each || failed=1
done
exit $failed"""


def list_jobs(seed: int, preset: str) -> dict[str, Job]:
    first, folder = 1000 + seed * SEEDS_MAX, ROOT / "build" / preset / "bin"
    lines = {f"pinned_{name}": f"{line} --releases-only" for name, line in PINNED.items()}
    lines |= {f"pinned_{name}": line for name, line in PINNED_WITH_SETTINGS.items()} | FIXED
    lines |= {name: f"{line} --seeds {first}..{first + count - 1}" for name, (count, line) in DRAWN.items()}
    commands = {name: [*line.split(), "--each"] for name, line in lines.items()}
    commands |= {"mutants": ["sim", "--mutants"], "whole_mutants": ["sim-whole", "--mutants"],
                 "explore_mutants": ["sim-whole", "--mutants", "--scenario", "explore"]}
    commands |= {f"model_{part}": ["model", "--checks", str(ROOT / "chaos/model/checks.txt"), part] for part in MODEL_PARTS}
    commands = {name: [str(folder / program), *words] for name, (program, *words) in commands.items()}
    commands["drawn_scenarios"] = ["sh", "-c", EACH_SCENARIO, str(folder / "sim-whole"), str(first)]
    return {f"sim/{name}": Job(f"sim/{name}", command, {}) for name, command in commands.items()}
