"""What a copy of the committed source can do outside this checkout: a release, the tutorial, and the command line alone."""
import contextlib
import os
import pathlib
import re
import subprocess
import tempfile
import unittest.mock

from support.examples import check_tutorial, tutorial_script
from support.harness import ROOT, Skip, main
from package.machine import need
from package.pods import configure_podman

VERSION = re.findall(r"project\(autonomy VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[0]
PASS_GATE = """mkdir -p build; (cd tests/suite && python3 -c 'import gate; gate.Record(0).close(True)')"""


def shell(folder, script, code=0):
    ended = subprocess.run(["bash", "-eo", "pipefail", "-c", script], cwd=folder, capture_output=True, text=True, check=False)
    assert ended.returncode == code, f"{script}: exit {ended.returncode}\n{ended.stdout[-2000:]}\n{ended.stderr[-4000:]}"
    return (ended.stderr if code else ended.stdout).strip()


@contextlib.contextmanager
def clone():
    if not (ROOT / ".git").exists():
        raise Skip("NOT CHECKED: this tree isn't a git checkout")
    with tempfile.TemporaryDirectory(prefix="autonomy-clone-") as folder:
        shell(folder, f"git clone --depth 1 --no-tags -c user.name=Tester -c user.email=tester@example.com {ROOT.as_uri()} clone")
        yield pathlib.Path(folder, "clone")


def test_a_release_needs_the_gate_to_have_passed_on_its_commit():
    with clone() as tree:
        shell(tree, f"echo '## {VERSION}' >>CHANGELOG.md; git commit -am notes; {PASS_GATE}; git branch good; tools/release --check")
        for change, reason in (
                ("touch stray", "commit or remove"),
                ("rm build/gate-passed", "tools/test --release$"),
                ("echo >>node/main.c; git commit -am change", "tools/test --release$"),
                ("echo >CHANGELOG.md; git commit -am empty", "CHANGELOG.md has no section"),
                (f"git tag v{VERSION} HEAD^", "is already the tag of")):
            assert shell(tree, f"git reset -q --hard good; git clean -qf; {PASS_GATE}; git tag") == ""
            said = shell(tree, f"{change}; tools/release", code=1)
            assert re.search(reason, said) and not list(tree.glob("build/dist*")), said


def test_a_release_has_everything_from_one_commit():
    need("podman", "runc", "mmdebstrap", "unshare")
    if shell(ROOT, ". tools/lib.sh; distribution; dpkg --print-architecture") != "debian12amd64":
        raise Skip("NOT CHECKED: a whole release is built on Debian 12 for amd64")
    with clone() as tree, unittest.mock.patch.dict(os.environ):
        configure_podman(tree.parent)
        commit = shell(tree, f"echo '## {VERSION}' >>CHANGELOG.md; git commit -qam notes; {PASS_GATE}; git rev-parse HEAD")
        release = pathlib.Path(shell(tree, "unshare --mount tools/release"))
        print(shell(release, "wc -c *"))
        wanted = {f"autonomy-{VERSION}-{kind}.tar.gz" for kind in ("source", "image-amd64")}
        for arch in ("amd64", "arm64"):
            wanted |= {f"autonomy{kind}_{VERSION}+debian{number}_{arch}.deb" for kind in ("", "-cli", "-edge") for number in (12, 13)}
            wanted |= {f"autonomy-{VERSION}-linux-{arch}.{kind}" for kind in ("tar.gz", "components.txt")}
        assert set(shell(release, "sha256sum -c SHA256SUMS | cut -d: -f1").split()) == wanted
        assert shell(tree, f"git rev-parse v{VERSION}^{{commit}}") == commit
        assert "exists" in shell(tree, "tools/release", code=1)
        versions = shell(release, f"""tar -xf *linux-amd64.tar.gz; tar -xf *linux-arm64.tar.gz
            for package in *debian12_amd64.deb; do dpkg-deb -x $package $package.files; done
            for program in *amd64/*bin/* *.files/usr/*bin/*; do $program --version; done
            qemu-aarch64 *arm64/libexec/edged --library-path *arm64/lib *arm64/lib/edged --version
            unshare --mount sh -ec 'podman rmi localhost/autonomy:{VERSION} >&2
                image=$(zcat *image* | podman load -q | cut -d" " -f3)
                chroot $(podman image mount $image) autonomyd --version'""").splitlines()
        assert [line.split(maxsplit=1)[1] for line in versions] == [f"{VERSION} ({commit[:12]})"] * 11, versions


def test_the_tutorial_runs_as_printed_in_a_clone():
    need("unshare", "ip")
    with clone() as tree:
        alone = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-ec"]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("AUTONOMY_")}
        check_tutorial(subprocess.run([*alone, "ip link set lo up\n" + tutorial_script()], cwd=tree, capture_output=True, text=True, check=False,
                                      env={**environment, "XDG_CONFIG_HOME": str(tree.parent)}))


def test_the_command_line_builds_alone_from_a_source_archive():
    """The archive is unpacked inside a repository that has moved on. Then it becomes a checkout, whose commit rebuilds one file."""
    with clone() as tree:
        commit = shell(tree, "git rev-parse HEAD; git archive --prefix=source/ HEAD | tar -x; git commit -q --allow-empty -m later")
        source = tree / "source"
        shell(source, """cmake -B build/cli -G Ninja -DAUTONOMY_CLI_ONLY=ON -DCMAKE_BUILD_TYPE=None
            cmake --build build/cli; cmake --install build/cli --prefix ../prefix""")
        used = shell(source, "cat build/cli/CMakeCache.txt; ninja -C build/cli -t deps; ldd ../prefix/bin/autonomy")
        assert "/jansson.h" in used and not re.findall(r"RAFT_|ROCKSDB_|libraft\.|/raft\.h|rocksdb|llhttp|http_parser|libuv", used)
        assert shell(tree, "prefix/bin/autonomy --version") == f"autonomy {VERSION} ({commit[:12]})"
        assert "Linking" not in shell(source, "cmake --build build/cli")
        rebuilt = shell(source, "mv ../.git .; cmake --build build/cli")
        assert rebuilt.count("Building") == rebuilt.count("Linking") == 1, rebuilt
        assert shell(source, "git rev-parse HEAD")[:12] in shell(source, "build/cli/bin/autonomy --version")


def test_other_systems_get_their_own_packages_or_the_tarball():
    """apt-get only prints its arguments, and neither dpkg nor pkg-config knows any package."""
    def install_on(name, version, code=0):
        pathlib.Path(folder, "os-release").write_text(f'ID={name}\nVERSION_ID="{version}"\n')
        return shell(folder, f"""unshare --map-root-user --mount bash -euc 'mount --bind os-release /etc/os-release; . {ROOT}/tools/lib.sh
            dpkg-query() {{ false; }}; pkg-config() {{ false; }}; as_root() {{ echo "$@" >&3; }}; need_packages 3>&1'""", code)

    if subprocess.run(["unshare", "--map-root-user", "--mount", "true"], check=False).returncode:
        raise Skip("NOT CHECKED: no mount namespace can be made here")
    with tempfile.TemporaryDirectory() as folder:
        assert {"libmsgpack-c-dev", "libllhttp-dev", "libraft-dev"} <= set(install_on("debian", "13").split())
        for system in ("ubuntu", "24.04"), ("rhel", "9.4"), ("debian", "11"):
            assert "docs/tarball.md" in install_on(*system, code=3)


main(globals(), own_network=False)
