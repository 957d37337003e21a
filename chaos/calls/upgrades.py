"""A node with the data of the last release turns on what this build has added."""
from support.released import ask as get, content, differences, look, releases, unpack
from scenario import Json, Nodes, Told, ask

LEVEL = 8  # the newest in base/levels.h; the last release's data is at the one before


class Level(Nodes):
    """Told as refused, the way back to the old build is still open."""
    about = "the level is raised"
    modes = ("eio", "enospc", "eio-on")

    def prepare(self) -> None:
        release = releases()[-1]
        assert self.node.name == content(release)["node"]
        unpack(release, "stopped.tar.xz", self.node.data)
        self.keep()

    def level(self) -> Json:
        found: Json = get(self.node, "/v1/ha/level")
        return found

    def change(self) -> Told:
        return ask(self.node, "POST", "/v1/ha/level", {"level": LEVEL, "reason": "a trial"}, 15000)

    def changed(self) -> bool:
        return bool(self.level()["level"] == LEVEL)

    def understands(self) -> bool:
        """The node has reported what its build can do."""
        return bool(self.level()["possible"] >= LEVEL)

    def play(self) -> None:
        self.renew()
        self.start_failing()
        assert self.serves() and self.until(self.understands, 20), self.node.log()
        with self.fault.armed():
            told = self.change()
            self.until(lambda: self.node.process.poll() is not None, 0.2)
        self.outcome = str(told)
        self.look_at_end()
        self.end()
        if self.comes_back():
            changed = self.until(self.changed, 10 if told.kind == "done" else 1)
            self.must(told.kind != "done" or changed, "LOST")
            self.must(told.kind != "refused" or not changed, "HAPPENED")
            self.finish()

    def finish(self) -> None:
        """What was refused can be repeated."""
        self.until(self.understands, 20)
        again = Told("done", "") if self.changed() else self.change()
        self.must(again.kind == "done" and self.until(self.changed, 20), f"NEVER: {again}")


class Migration(Level):
    """However often it was broken off, the migrated state is the one of a migration without faults."""
    about = "the stored state is migrated to the next schema"

    def prepare(self) -> None:
        super().prepare()
        self.renew()
        self.node.start()
        assert self.serves() and self.until(self.understands, 20), self.node.log()
        assert super().change().kind == "done"
        for path in ("migration/rehearsal", "backups"):
            told = ask(self.node, "POST", f"/v1/ha/{path}", {"reason": "a trial"}, 30000)
            assert told.kind == "done", told
        self.before = self.look()
        self.target = get(self.node, "/v1/ha/migration")["target"]
        assert not self.changed(), "this build has no migration"
        self.node.stop()
        self.keep()
        self.differences: set[str] | None = None

    def change(self) -> Told:
        return ask(self.node, "POST", "/v1/ha/migration", {"schema": self.target, "reason": "a trial"}, 15000)

    def changed(self) -> bool:
        return bool(get(self.node, "/v1/ha/migration")["schema"] == self.target)

    def look(self) -> Json:
        """What the cluster has on record, but for what changes while nobody does anything."""
        return {key: value for key, value in look(self.node).items() if key not in ("backups", "epochs")}

    def finish(self) -> None:
        super().finish()
        found = {difference.split(" ")[0] for difference in differences(self.before, self.look())}
        self.differences = found if self.differences is None else self.differences
        self.must(found <= self.differences, f"CHANGED: {sorted(found - self.differences)[:5]}")
