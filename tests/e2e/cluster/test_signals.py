"""Nodes and agents survive SIGHUP, and log the signal that kills them."""
import os
import resource
import signal

from support.harness import PATIENCE_S, main, wait_for
from agent.test_edge_fleet import fleet
from fleet.test_adoption import flags
from rollout.test_release import run


def test_hangup_is_survived_and_fatal_signals_leave_a_line() -> None:
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with fleet(1, nodes=1) as (cluster, (host,)):
        for daemon in cluster.nodes[0], host:
            daemon.process.send_signal(signal.SIGHUP)
            daemon.wait_logged(f"ignored SIGHUP signal=1 sender={os.getpid()}")
        run(cluster, "flags", "define", "cart", "--type", "bool", "--default", "true", "--safe", "false")
        wait_for("the flag on the host", lambda: flags(host))
        for number in signal.SIGUSR1, signal.SIGABRT, signal.SIGRTMIN:
            for daemon in cluster.nodes[0], host:
                daemon.process.send_signal(number)
                assert daemon.process.wait(PATIENCE_S) == -number
                assert f"killed by a signal signal={number:d} " in daemon.log()
                daemon.start()
            cluster.wait_ready()
            host.wait_started()


if __name__ == "__main__":
    main(globals())
