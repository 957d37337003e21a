# Shared by the scripts in tools/: messages, packages, builds. Sourced, never run.
# shellcheck shell=bash

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

say() { printf '%s\n' "$*" >&2; }
# Exit codes of the developer commands: 1 a violation, 2 wrong usage, 3 the environment (a package, a port, a right).
fail() { say "$(basename "$0"): $*"; exit 1; }
usage_error() { say "$(basename "$0"): $*; see $(basename "$0") --help"; exit 2; }
environment_error() { say "$(basename "$0"): $*"; exit 3; }

# What the build, the cluster and the tests need, by Debian's names.
packages() {
    local msgpack=libmsgpack-dev
    [ "$(distribution)" = debian13 ] && msgpack=libmsgpack-c-dev
    printf '%s\n' gcc cmake ninja-build ccache pkg-config python3 libc6-dev \
        libraft-dev libuv1-dev "$msgpack" librocksdb-dev libmicrohttpd-dev libcurl4-gnutls-dev libjansson-dev \
        libyaml-dev libgnutls28-dev libsystemd-dev libarchive-dev zlib1g-dev libnghttp2-dev libcmocka-dev \
        ca-certificates curl jq util-linux procps
    if [ "${1:-}" = tests ]; then
        printf '%s\n' strace git openssl sqlite3 clang-format systemd debootstrap mmdebstrap iproute2 \
            python3-jsonschema python3-yaml libjson-validator-perl openapi-specification nodejs \
            man-db groff-base bash bash-completion zsh fish gunicorn python3-setproctitle puma ruby-sd-notify python3-prometheus-client tzdata sudo \
            rsync openssh-client openssh-sftp-server python3-pyftpdlib \
            chromium chromium-driver python3-selenium fonts-dejavu-core \
            clang-tidy cppcheck shellcheck flake8 mypy
        command -v npm >/dev/null || printf 'npm\n' # some packages of nodejs bring it along
    fi
    case "${1:-}" in tests | package) printf '%s\n' dpkg-dev file gzip ;; esac
    case "${1:-}" in tests | chaos) printf '%s\n' iproute2 nftables mount strace libfaketime fiu-utils rocksdb-tools ;; esac
    if [ "${1:-}" = cross ]; then printf '%s\n' gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user mmdebstrap; fi
    case "${1:-}" in image | containers) printf '%s\n' podman runc mmdebstrap ;; esac
    if [ "${1:-}" = lintian ]; then printf 'lintian\n'; fi
    if [ "${1:-}" = etcd ]; then printf '%s\n' etcd-server; fi
    if [ "${1:-}" = zookeeper ]; then # the package `zookeeper` adds only scripts and settings
        printf 'libzookeeper-java\n'
        command -v java >/dev/null || printf 'default-jre-headless\n'
    fi
    if [ "${1:-}" = fuzz ]; then printf '%s\n' clang libclang-rt-dev; fi
}

# Prints a name such as debian12 or ubuntu24.04.
distribution() {
    # shellcheck disable=SC1091
    (. /etc/os-release && printf '%s%s' "${ID:-linux}" "${VERSION_ID:-}") 2>/dev/null || printf linux
}

SUPPORTED_SYSTEMS="Debian 12, Debian 13 or Ubuntu 24.04"
is_supported_system() { [[ $(distribution) =~ ^(debian1[23]|ubuntu24\.04)$ ]]; }

project_version() { sed -n 's/^project(autonomy VERSION \([0-9.]*\).*/\1/p' "$root/CMakeLists.txt"; }

as_root() {
    if [ "$(id -u)" -eq 0 ]; then
        "$@"
    elif command -v sudo >/dev/null; then
        if [ -t 0 ]; then sudo "$@"; else sudo -n "$@"; fi
    else
        return 1
    fi
}

# Debian 12 has libraft 0.22 in its backports only. Their mirror is the one that this machine's own bookworm entry names.
backports_entry() {
    local file
    for file in /etc/apt/sources.list.d/*.sources; do
        [ -e "$file" ] || continue
        awk 'BEGIN { RS = ""; FS = "\n" }
            { types = uris = suites = signed = ""
              for (i = 1; i <= NF; i++) {
                  if ($i ~ /^Types:/) types = $i
                  if ($i ~ /^URIs:/) uris = $i
                  if ($i ~ /^Suites:/) suites = $i " "
                  if ($i ~ /^Signed-By:/) signed = $i
              }
              if (types ~ /deb( |$)/ && suites ~ /[ :]bookworm /) {
                  print "Types: deb\n" uris "\nSuites: bookworm-backports\nComponents: main"
                  if (signed != "") print signed
                  exit
              } }' "$file"
    done | awk '/^Types:/ { seen++ } seen == 1' # to the end: a pipe closed early is a failure
}
backports_entry_old_style() {
    { cat /etc/apt/sources.list /etc/apt/sources.list.d/*.list 2>/dev/null || true; } | # either may be missing
        awk '$1 == "deb" && !found { options = ""; i = 2
                if ($2 ~ /^\[/) { while ($i !~ /\]$/) { options = options $i " "; i++ } options = options $i " "; i++ }
                if ($(i + 1) == "bookworm") { print "deb " options $i " bookworm-backports main"; found = 1 } }'
}
need_backports() {
    [ "$(distribution)" = debian12 ] || return 0
    [[ $(dpkg-query -W -f '${Version}' libraft-dev 2>/dev/null) == 0.2[2-9]* ]] && return 0
    [[ $(apt-cache policy 2>/dev/null) == *bookworm-backports* ]] && return 0
    local entry name=autonomy-backports.sources
    entry=$(backports_entry)
    if [ -z "$entry" ]; then
        entry=$(backports_entry_old_style)
        name=autonomy-backports.list
    fi
    [ -n "$entry" ] || environment_error "libraft 0.22 is in Debian 12's backports, and no 'bookworm' entry in /etc/apt names a mirror; add bookworm-backports and run this again"
    say "adding bookworm-backports (for libraft 0.22): /etc/apt/sources.list.d/$name"
    printf '%s\n' "$entry" | as_root tee "/etc/apt/sources.list.d/$name" >/dev/null ||
        environment_error "can't write /etc/apt/sources.list.d/$name: run as root, or with sudo"
    update_lists
}
update_lists() {
    as_root apt-get -q update >&2 || environment_error "apt-get update failed (is there a network, and the right to use it?)"
}

# Installs what is missing; says nothing and costs little when nothing is.
need_packages() {
    local wanted missing=() package
    if ! is_supported_system; then
        pkg-config --exists 'raft = 0.22.1' 2>/dev/null || environment_error "building needs $SUPPORTED_SYSTEMS, and this is $(distribution)." \
            "Use the tarball, which runs on any Linux: see docs/tarball.md." \
            "To build here anyway, install libraft 0.22.1 and the equivalents of: $(packages "$@" | tr '\n' ' ')"
        say "this isn't $SUPPORTED_SYSTEMS; install these by hand if the build stops: $(packages "$@" | tr '\n' ' ')"
        return 0
    fi
    for package in $(packages "$@"); do
        wanted=$(dpkg-query -W -f '${Status} ${Version}' "$package" 2>/dev/null) || wanted='' # a package it never heard of
        case "$package:$wanted" in
        libraft-dev:"install ok installed 0.2"[2-9]*) ;;
        libraft-dev:*) missing+=("$package") ;;
        *:"install ok installed "*) ;;
        *) missing+=("$package") ;;
        esac
    done
    [ ${#missing[@]} -eq 0 ] && return 0
    say "installing: ${missing[*]}"
    [ "$(id -u)" -eq 0 ] || command -v sudo >/dev/null ||
        environment_error "not root and no sudo: ask an administrator to install: ${missing[*]}"
    update_lists # first: only then does apt know all that its sources name
    need_backports
    local i
    if [ "$(distribution)" = debian12 ]; then
        for i in "${!missing[@]}"; do
            [ "${missing[$i]}" = libraft-dev ] && missing[i]=libraft-dev/bookworm-backports && missing+=(libraft0/bookworm-backports)
        done
    fi
    as_root env DEBIAN_FRONTEND=noninteractive apt-get -q install -y --no-install-recommends "${missing[@]}" >&2 ||
        environment_error "apt-get install failed for: ${missing[*]}"
}

# unpack PROGRAM PACKAGE WITHOUT [PATH...]: Debian's program and these paths, into build/PROGRAM; installed, its service would start.
# WITHOUT says what holds if there is none; the tests say so, too.
unpack() {
    local folder=$root/build/$1
    if command -v "$1" >/dev/null || [ -x "$folder/usr/bin/$1" ] || [ ! -e /etc/debian_version ]; then
        return 0
    fi
    say "unpacking $1 (from the package $2) into build/$1"
    mkdir -p "$folder"
    if (cd "$folder" && apt-get -q download "$2" >/dev/null 2>&1 &&
        dpkg-deb --fsys-tarfile "$2"_*.deb | tar -x "./usr/bin/$1" "${@:4}"); then
        rm -f "$folder/$2"_*.deb
    else
        rm -rf "$folder"
        say "$1 is not to be had (is there a network?): $3"
    fi
}

need_test_tools() {
    need_packages tests
    unpack etcd etcd-server "the benchmark's gRPC client will not be tested"
    unpack promtool prometheus "/metrics will be checked without it"
    unpack prometheus prometheus "no real one will read the metrics"
    unpack prometheus-alertmanager prometheus-alertmanager "no real one will halt a rollout" ./usr/share/prometheus
}

# build PRESET [TARGET...]: configures once, builds what changed.
build() {
    local preset=$1
    shift
    local folder=$root/build/$preset
    if [ ! -e "$folder/build.ninja" ]; then
        (cd "$root" && cmake --preset "$preset" >"$root/build-$preset.log" 2>&1) || {
            cat "$root/build-$preset.log" >&2
            rm -f "$root/build-$preset.log"
            fail "configuring $preset failed"
        }
        rm -f "$root/build-$preset.log"
    fi
    (cd "$root" && cmake --build "$folder" ${1:+--target "$@"}) >&2 || fail "building $preset failed"
}

# show_failures LOG...: of each program that failed in ctest's logs, what its failed functions printed last (40 lines each), then a line
# for each of them: who sees only the end of the output knows the reason.
show_failures() {
    awk '
        function keep(from, i) {
            text = text sprintf("\n==== %s\n", name)
            for (i = n > 40 ? n - 39 : 1; i <= n; i++) text = text line[i] "\n"
            brief = brief sprintf("%s: %s\n", name, substr(from, 1, 200))
            n = 0
        }
        function end_program(failed) {
            if (failed && text == "") keep(n ? line[n] : "ended without a word")
            if (failed) { all = all text; list = list brief }
            text = brief = ""
            n = 0
        }
        FNR == 1 { name = FILENAME; sub(/.*\//, "", name) }
        /^[0-9]+\/[0-9]+ Test: / { name = $3; n = 0; next }
        /^(Test time = |-+$|Output:$|<end of output>$)/ { next }
        /^Test Passed\.$/ { end_program(0); next }
        /^Test (Failed|Timeout|Not Run)/ { end_program(1); next }
        { line[++n] = $0 }
        /^(ok|skip) - / || /^\[ +(OK|RUN) +\]/ { n = 0 }
        /^not ok - / || /^\[  FAILED  \] [^0-9]/ { keep($0) }
        END { if (text != "") end_program(1); printf "%s", all; if (list != "") printf "\nfailed:\n%s", list }
    ' "$@"
}
