"""A cluster of three whose first node has a small disk (in memory), and the means to fill it."""
import contextlib
import shutil
import subprocess

from support.harness import Cluster, Skip, wait_for

RESERVE = "reserve_bytes: 33554432\n"


def fill(folder):
    """Until nothing more goes into its file system. The file."""
    filler = folder / "filler"
    with open(filler, "wb", buffering=0) as f:
        try:
            while True:
                f.write(b"\0" * (1 << 20))
        except OSError:
            pass
    return filler


@contextlib.contextmanager
def small_disk():
    """(cluster, node): the node leads."""
    cluster = Cluster(3, extra=RESERVE)
    node = cluster.nodes[0]
    run = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", str(node.folder)], capture_output=True, text=True, check=False)
    if run.returncode:
        shutil.rmtree(cluster.folder)
        raise Skip(f"a small file system can't be mounted here: {run.stderr.strip()}")
    try:
        node.configure(RESERVE)
        with cluster:
            if cluster.wait_leader() is not node:
                wait_for("its office", lambda: cluster.wait_leader().ask("POST", "/v1/ha/failover", {"reason": "test", "target_node": node.name}).status == 200)
            yield cluster, node
    finally:
        subprocess.run(["umount", str(node.folder)], check=False)
        shutil.rmtree(cluster.folder, ignore_errors=True)
