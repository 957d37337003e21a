"""Small files and folders that decide something at the next start: backups and restores, a forced quorum, a switch at one node, a node that
founds a cluster or joins anew."""
import pathlib
import re
import shutil
import signal

from support.harness import Node
from scenario import FLAG, Ledger, Nodes, Told, ask, items, run


class Backup(Nodes):
    about = "a backup is made"
    modes = ("eio", "enospc", "eio-on")

    def prepare(self) -> None:
        self.node.start()
        assert self.serves(), self.node.log()
        assert ask(self.node, "PUT", "/v1/flags/first/definition", FLAG).kind == "done"
        self.node.stop()
        self.keep()

    def play(self) -> None:
        self.renew()
        self.start_failing()
        assert self.serves(), self.node.log()
        with self.fault.armed():
            told = ask(self.node, "POST", "/v1/ha/backups", {"reason": "a trial"}, 15000)
        self.outcome = str(told)
        self.look_at_end()
        self.end()
        if not self.comes_back():
            return
        listed = {backup["backup_id"] for backup in items(self.node, "/v1/ha/backups", stale=False)}
        folder = self.node.data / "backups"
        there = {path.name for path in folder.glob("[!.]*")}
        self.must(told.kind != "done" or told.body["backup_id"] in listed & there, f"LOST: told {told.body}, listed {listed}, there {there}")
        self.must(told.kind != "refused" or not listed | there, f"LEFT: {there}, listed {listed}")
        for name in there:
            checked = run(["backup", "verify", folder / name], {})
            self.must(checked.kind == "done", f"DAMAGED: {name}: {checked}")


class Restore(Nodes):
    """The flag `later` was made after the backup: it is gone when the restore was done, and there when it was refused."""
    about = "a single node is asked to restore a backup"
    modes = ("eio", "enospc", "eio-on")

    def prepare(self) -> None:
        self.node.start()
        assert self.serves(), self.node.log()
        assert ask(self.node, "PUT", "/v1/flags/first/definition", FLAG).kind == "done"
        self.backup = ask(self.node, "POST", "/v1/ha/backups", {"reason": "a trial"}).body
        assert ask(self.node, "PUT", "/v1/flags/later/definition", FLAG).kind == "done"
        self.node.stop()
        self.keep()
        self.copy = self.folder / "copy" / self.backup["backup_id"]
        shutil.copytree(self.backup["path"], self.copy)

    def flags(self) -> set[str]:
        return {flag["key"] for flag in items(self.node, "/v1/flags")}

    def restore(self) -> Told:
        self.start_failing()
        assert self.serves(), self.node.log()
        with self.fault.armed():
            told = ask(self.node, "POST", f"/v1/ha/backups/{self.backup['backup_id']}/restore", {"reason": "a trial"}, 15000)
            self.until(lambda: self.node.process.poll() is not None, 0.2)
        serves = self.serves(patience_s=6)  # it starts again within its process
        if told.kind == "refused" and serves:
            self.must("later" in self.flags(), "HAPPENED at once")
            self.after = ask(self.node, "PUT", "/v1/flags/after/definition", FLAG)
        self.look_at_end()
        if self.node.process.poll() is None:
            self.node.process.send_signal(signal.SIGTERM)
            if not self.must(self.until(lambda: self.node.process.poll() is not None, 15), "SIGTERM WAS LOST"):
                self.node.kill()
        return told

    def play(self) -> None:
        self.renew()
        self.after = Told("unknown", "not asked")
        told = self.restore()
        self.outcome = f"{told}{self.outcome}"
        if not self.comes_back():
            return
        flags = self.flags()
        self.must("first" in flags, f"LOST: {flags}")
        self.must(told.kind != "done" or "later" not in flags, "LOST: the restore was done, and all is as before")
        self.must(told.kind != "refused" or "later" in flags, "HAPPENED at the next start")
        self.must(self.after.kind != "done" or "after" in flags, f"LOST: a change after the restore, which was told {told}")


class RestoreOffline(Restore):
    about = "autonomyd backup restore, on a stopped node"

    def restore(self) -> Told:
        words = ["backup", "restore", self.copy, "--config", self.node.config, "--confirm", "--reason", "a trial"]
        with self.fault.armed():
            return run(words, self.fault.environment(self.node.data))


class RestoreBeside(Restore):
    about = "a node restores a backup into a new folder"

    def prepare(self) -> None:
        super().prepare()
        self.beside = self.folder / "beside"
        self.begin()

    def begin(self) -> None:
        self.beside.mkdir(exist_ok=True)
        self.node.start(environment=self.fault.environment(self.beside))
        assert self.serves(), self.node.log()

    def play(self) -> None:
        new = self.beside / "new"
        shutil.rmtree(new, ignore_errors=True)
        body = {"reason": "a trial", "new_cluster": str(new)}
        with self.fault.armed():
            told = ask(self.node, "POST", f"/v1/ha/backups/{self.backup['backup_id']}/restore", body, 15000)
        self.outcome = str(told)
        left = sorted(path.name for path in new.iterdir()) if new.exists() else []
        self.must(told.kind != "refused" or not new.exists(), f"LEFT: {left}")
        self.must(told.kind != "done" or "state.0" in left, f"LOST: {left}")
        if not self.must(self.node.process.poll() is None, "ENDED: the node that was only asked"):
            self.begin()


class ForceQuorum(Nodes):
    about = "autonomyd recover force-quorum, on one of three stopped nodes"
    count = 3

    def prepare(self) -> None:
        for node in self.cluster.nodes:
            node.start()
        leader = self.cluster.wait_ready()
        ledger = Ledger()
        ledger.change(leader, "base", 4)
        self.cluster.wait_equal()
        self.cluster_id = leader.status()["cluster_id"]
        for node in self.cluster.nodes:
            node.stop()
        self.keep()

    def force(self, *words: str, environment: dict[str, str] | None = None) -> Told:
        return run(["recover", "force-quorum", "--config", self.node.config, *words], environment or {})

    def play(self) -> None:
        self.renew()
        with self.fault.armed():
            told = self.force("--cluster-id", self.cluster_id, "--operator", "me", "--reason", "a trial",
                              environment=self.fault.environment(self.node.data))
        survey = self.force("--dry-run")
        now = re.search(r"generation \d+ \(now (\d+)\)", survey.body["text"])
        self.outcome = f"{told}; generation {now and now[1]}"
        if self.must(now, f"NO WAY BACK: {survey.body}"):
            happened = now is not None and now[1] == "2"
            self.must(told.kind == "unknown" or (told.kind == "done") == happened, 'HAPPENED' if happened else 'LOST')


class ActivateHere(Nodes):
    """The other voter stays down, so that no record in the log stands in for the activation's file."""
    about = "a kill switch is activated at one node alone"
    switch = "/v1/kill-switches/DISABLE_NEW"
    count = 2

    def prepare(self) -> None:
        for node in self.cluster.nodes:
            node.start()
        self.cluster.wait_ready()
        self.cluster.wait_equal()
        for node in self.cluster.nodes:
            node.stop()
        self.keep()

    def read(self) -> Told:
        return ask(self.node, "GET", f"{self.switch}?consistency=stale")

    def serves(self, node: Node | None = None, patience_s: float = 20) -> bool:
        return bool(self.until(lambda: self.read().kind == "done", patience_s))

    def play(self) -> None:
        self.renew()
        self.start_failing("switches")
        assert self.serves(), self.node.log()
        with self.fault.armed():
            told = ask(self.node, "POST", f"{self.switch}/activate-here", {"reason": "a trial"})
        holds = self.read().body.get("active")
        self.must(told.kind != "refused" or not holds, "HAPPENED at once")
        self.must(told.body.get("code") != "not_stored" or holds, "LOST at once")
        self.look_at_end()
        self.node.kill(signal.SIGTERM)
        if self.comes_back():
            held = self.read().body.get("active")
            self.outcome = f"{told}; active: {holds}, then {held}"
            self.must(told.kind != "refused" or not held, "HAPPENED at the next start")
            self.must(told.kind != "done" or held, "LOST")


class Found(Nodes):
    """The first node asks the second one, which never answers."""
    about = "somebody confirms that there is no cluster yet"
    count = 2

    def play(self) -> None:
        self.renew()
        self.node.start()
        assert self.until(lambda: (self.node.status() or {}).get("founding"), 20), self.node.log()
        with self.fault.armed():
            told = run(["--found", "--config", self.node.config], self.fault.environment(self.node.data))
        made = self.serves(patience_s=8 if told.kind == "done" else 3)
        self.outcome = f"{told}; {'a cluster' if made else 'none'}"
        self.must(told.kind != "refused" or not made, "HAPPENED")
        self.must(told.kind != "done" or made, "LOST")


class Rejoin(Nodes):
    """It notes that its data is to be archived, ends, and its next start does it."""
    about = "a follower is told to join anew"
    modes = ("eio", "enospc")
    count = 3

    def prepare(self) -> None:
        for node in self.cluster.nodes:
            node.start()
        self.cluster.wait_ready()

    def archives(self) -> list[pathlib.Path]:
        return list(self.node.data.glob("archived-*"))

    def identity(self) -> str:
        return (re.findall(r"node started name=\S+ node=(\w+)", self.node.log()) or [""])[-1]

    def begin_as_follower(self) -> None:
        self.node.stop()
        self.start_failing()
        leader = self.cluster.wait_ready()
        if leader is self.node:
            ask(leader, "POST", "/v1/ha/failover", {"reason": "its turn", "target_node": self.cluster.nodes[1].name})
            self.cluster.wait_ready()

    def play(self) -> None:
        self.begin_as_follower()
        before, archived = self.identity(), len(self.archives())
        body = {"strategy": "resync-node", "node": self.node.name, "reason": "a trial", "force": True}
        with self.fault.armed():
            told = ask(self.cluster.wait_leader(), "POST", "/v1/ha/split-brain/recover", body, 15000)
            self.until(lambda: self.node.process.poll() is not None or self.identity() != before, 1)
        self.look_at_end()
        renewed_at_once = self.identity() != before
        self.node.kill(signal.SIGTERM)
        self.node.start()
        promised = told.kind == "done" or "continues" in told.detail
        self.until(lambda: self.identity() != before, 30 if promised else 4)
        renewed = self.identity() != before and len(self.archives()) > archived
        self.outcome = f"{told}{self.outcome}; {'joined anew' if renewed else 'as it was'}"
        self.must(promised or told.kind == "unknown" or renewed_at_once or not renewed, "HAPPENED at the next start")
        self.must(not promised or renewed, "STOPPED: told that it goes on, and it doesn't")
        if self.identity() == before:  # it may be removed already: with an empty folder it joins
            self.node.kill()
            shutil.rmtree(self.node.data)
            self.node.start()
        self.cluster.wait_ready()
