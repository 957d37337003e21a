#!/usr/bin/env python3
"""tools/chaos, after it has built: arguments, the private namespaces, exit codes. See chaos/README.md."""
import argparse
import json
import pathlib
import random
import sys
import time
import traceback

import catalog
import faults_disk
import faults_fleet
import faults_machine
import faults_members
import faults_network
import faults_process
import faults_security
import fleet
import world
from common import Environment, Violation
from run import Run
from trials import TRIALS
from verdict import judge

# Each registers its faults.
MODULES = (faults_process, faults_network, faults_disk, faults_members, faults_machine, faults_fleet, faults_security)


def arguments_of(words):
    parser = argparse.ArgumentParser(prog="tools/chaos", add_help=False)
    parser.add_argument("--nodes", type=int, default=5)
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--faults", default="all")
    parser.add_argument("--each", action="store_true")
    parser.add_argument("--trials")
    parser.add_argument("--seed", type=int)
    parser.add_argument("--out")
    parser.add_argument("--rate", type=int, default=400)
    parser.add_argument("--clients", type=int, default=48)
    parser.add_argument("--agents", type=int)
    parser.add_argument("--old-nodes", type=int, default=0)
    parser.add_argument("--old-program")
    parser.add_argument("--no-namespaces", action="store_true")
    parser.add_argument("--keep-data", action="store_true")
    parser.add_argument("--secure", action="store_true")
    parser.add_argument("--probe", action="store_true")
    parser.add_argument("--quiet", action="store_true")
    parser.add_argument("--bin", required=True)
    parser.add_argument("--inner", choices=("network", "loopback"))
    arguments = parser.parse_args(words)
    if not 3 <= arguments.nodes <= 9:
        parser.error("--nodes: within 3 .. 9")
    if not 0 <= arguments.old_nodes < arguments.nodes or bool(arguments.old_nodes) != bool(arguments.old_program):
        parser.error("--old-nodes: fewer than --nodes, and together with --old-program")
    if arguments.old_program and not pathlib.Path(arguments.old_program).is_file():
        parser.error(f"--old-program: there is no file {arguments.old_program}")
    if not 0 < arguments.minutes <= 7 * 24 * 60:
        parser.error("--minutes: up to a week")
    if arguments.agents is None:
        arguments.agents = 3 if fleet.can_run(pathlib.Path(arguments.bin)) else 0
    if not 0 <= arguments.agents <= fleet.HOSTS_MAX:
        parser.error(f"--agents: up to {fleet.HOSTS_MAX}")
    if arguments.probe and arguments.secure:
        parser.error("--probe: not with --secure, whose faults replace the authority that the probe trusts")
    arguments.fault_names = names_of(arguments.faults, parser)
    trials = arguments.trials or ("all" if arguments.faults == "all" and arguments.agents and not arguments.old_nodes else "none")
    arguments.trial_names = {"all": list(TRIALS), "none": []}.get(trials, trials.split(","))
    if unknown := set(arguments.trial_names) - set(TRIALS):
        parser.error(f"--trials: there is no {min(unknown)}; see --list")
    if arguments.seed is None:
        arguments.seed = random.SystemRandom().randrange(1, 10**6)
    if arguments.out is None:
        arguments.out = str(pathlib.Path("run/chaos") / f"{time.strftime('%Y%m%d-%H%M%S')}-{arguments.seed}")
    arguments.out = str(pathlib.Path(arguments.out).absolute())
    arguments.run = f"c{arguments.seed % 10**6}"
    return arguments


def names_of(text, parser):
    """A comma list of faults and groups; -NAME takes one out."""
    names = set()
    for word in text.split(","):
        leave = word.startswith("-")
        word = word.lstrip("-")
        some = set(catalog.FAULTS) if word == "all" else set(catalog.GROUPS.get(word, [word]))
        if not some <= set(catalog.FAULTS):
            parser.error(f"--faults: there is no {word}; see --list")
        names = names - some if leave else names | some
    if not names:
        parser.error("--faults: none is left")
    return sorted(names)


def inner(arguments):
    """In the namespaces: the run itself. Its words for the outer process go to OUT/outcome.json."""
    outcome = {"count": None, "environment": None, "interrupted": False, "failures": [], "violations": [], "notes": [], "damages": 0,
               "fleet": None, "promises": [], "comparisons": 0, "is_single": {}}
    run = None
    try:
        with world.ending_with_the_input():
            run = Run(arguments, world.Network() if arguments.inner == "network" else world.Loopback())
            outcome["count"] = run.go()
    except KeyboardInterrupt:
        outcome["interrupted"] = True
    except Violation as violation:
        run.violation(str(violation))
    except Environment as error:
        outcome["environment"] = str(error)
    except Exception:  # the harness itself: what it didn't look at proves nothing
        outcome["failures"].append(traceback.format_exc())
    finally:
        if run:
            outcome["failures"] += run.failures
            run.note_divergence()
            run.close()
            run.join_history()
            outcome.update(violations=run.violations, notes=run.notes, damages=len(run.damages), comparisons=len(run.compared),
                           fleet=run.fleet and run.fleet.summary(), promises=run.promises.describe(), is_single=run.is_single)
            if not arguments.keep_data and not run.violations:
                run.cluster.erase_data()
                if run.fleet:
                    run.fleet.erase_data()
                    run.operator.service.erase_data()
                for trial in run.trials:
                    trial.erase_data()
        (pathlib.Path(arguments.out) / "outcome.json").write_text(json.dumps(outcome))
    return 0


def main():
    words = sys.argv[1:]
    if "--list" in words:
        for group, names in catalog.GROUPS.items():
            print(f"{group}:")
            for name in names:
                print(f"  {name:<18} {catalog.FAULTS[name].text}")
        print("trials, for --trials:")
        for name, script in TRIALS.items():
            print(f"  {name:<18} {script.play.__doc__}")
        return 0
    arguments = arguments_of(words)
    if arguments.inner:
        return inner(arguments)
    out = pathlib.Path(arguments.out)
    if out.exists() and any(out.iterdir()):
        print(f"tools/chaos: {out} is not empty", file=sys.stderr)
        return 2
    out.mkdir(parents=True, exist_ok=True)
    prefix, why = (None, "as asked") if arguments.no_namespaces else world.isolation()
    if prefix is None:
        print(f"tools/chaos: NO NETWORK NAMESPACES ({why}): loopback, and faults of processes and disks only", file=sys.stderr, flush=True)
    world.run_inside(prefix, [__file__, *words, "--out", arguments.out, "--seed", str(arguments.seed)])
    try:
        outcome = json.loads((out / "outcome.json").read_text())
        (out / "outcome.json").unlink()
    except (OSError, ValueError):
        print(f"tools/chaos: the run ended without a word; see {out}", file=sys.stderr)
        return 3
    if outcome["environment"]:
        print(f"tools/chaos: the environment: {outcome['environment']}", file=sys.stderr)
        if not outcome["violations"]:
            return 3
    if outcome["interrupted"]:
        print(f"tools/chaos: interrupted; what there is is in {out}", file=sys.stderr)
        return 130
    return judge(arguments, outcome)


sys.exit(main())
