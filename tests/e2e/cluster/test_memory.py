"""A node sizes its caches for its memory limit, and stays within the smallest limit that install.md names.

The peak is the kernel's count of resident memory, libraries included, of the release build: sanitizers multiply it.
AUTONOMY_MEMORY_SECONDS is how long each load lasts; AUTONOMY_MEMORY_BYTES tries another limit, and only prints the peaks.
"""
import os
import re
import shutil
import subprocess

from support.harness import BIN, PRESET, ROOT, Cluster, Skip, main, wait_for
from support.live_files import size_of
from support.replicas import wait_joined
from support.resident import peak_mib

RELEASE = ROOT / "build/optimised/bin" if PRESET == "dev" else BIN
SECONDS = int(os.environ.get("AUTONOMY_MEMORY_SECONDS", "1"))
OTHER_LIMIT = os.environ.get("AUTONOMY_MEMORY_BYTES")
LOADS = (("flag-set", "--value-bytes", "8192"), ("fleet", "--hosts", "10000"), ("plan-create",), ("mixed", "--connections", "256"))


def is_answered(urls: str, load: tuple[str, ...]) -> bool:
    """On a busy machine, a short load may end before its first answer."""
    run = subprocess.run([str(RELEASE / "autonomy_bench"), "--url", urls, "--duration", f"{SECONDS}s", "--warmup", "0s", "--workload", *load],
                         check=False, capture_output=True)
    assert run.returncode in (0, 1), run
    return run.returncode == 0


def test_the_limit_of_the_control_group_is_found() -> None:
    """As a container shows it, in a mount of the node's own."""
    script = "mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory && echo $0 | tee memory.max >memory/memory.limit_in_bytes"
    prefix = ("unshare", "-rm", "sh", "-c", f'{script} && exec "$@"', str(128 << 20))
    if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode:
        raise Skip("NOT CHECKED: no mounts of its own for a program")
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for setting, told, buffer_mib in ("", "limit_mib=128 needed_mib=256", 4), ("memory_bytes: 384MiB\n", "limit_mib=384 percent=75", 12):
            node.stop()
            node.configure(setting)
            node.start(prefix)
            wait_joined(node)
            assert node.wait_logged(told)
            assert f" write_buffer_size={buffer_mib << 20}\n" in max(node.data.glob("state.0/OPTIONS-*")).read_text()


def test_nodes_stay_within_the_smallest_limit() -> None:
    """Under load, while one makes a backup and another fetches the whole state."""
    if not (RELEASE / "autonomyd").exists() or not (RELEASE / "autonomy_bench").exists():
        raise Skip("NOT CHECKED: no optimised build; cmake --preset optimised && ninja -C build/optimised autonomyd autonomy_bench")
    limit = int(re.findall(r"at least (\d+) MiB", (ROOT / "docs/install.md").read_text())[0])
    settings = f"memory_bytes: {OTHER_LIMIT or f'{limit}MiB'}\nsnapshot_entries: {min(65536, 500 * SECONDS)}\ntrailing_entries: 100\n"
    cluster = Cluster(3, settings, secure=False)
    for node in cluster.nodes:
        node.program = str(RELEASE / "autonomyd")
    with cluster:
        urls = ",".join(node.url for node in cluster.nodes)
        for load in LOADS:
            wait_for(f"answers to {load[0]}", lambda load=load: is_answered(urls, load))
        assert cluster.client().change("POST", "/v1/ha/backups", {}, patience_s=600).status in (200, 201)
        peaks = [peak_mib(node.process.pid) for node in cluster.nodes]
        leader = cluster.wait_leader()
        node = next(node for node in cluster.nodes if node is not leader)
        size = sum(size_of(file) for file in node.data.glob("state.*/*.sst")) >> 20
        node.stop()
        for folder in node.data.glob("state.*"):
            shutil.rmtree(folder)
        node.start()
        wait_for("its state", lambda: node.ask("GET", "/v1/health/joined").status == 200 if node.status() else False, 600)
        peaks += [peak_mib(node.process.pid) for node in cluster.nodes]
    print(f"# peaks of {peaks} MiB, with a state of {size} MiB")
    assert OTHER_LIMIT or max(peaks) < limit, peaks


if __name__ == "__main__":
    main(globals())
