# etcd's side of tools/bench compare. Sourced by it, and uses its variables and functions.
# shellcheck shell=bash disable=SC2154

# What is only needed to compare is installed only then. Its service stays stopped: policy-rc.d says so while it is installed.
need_etcd() {
    command -v etcd >/dev/null && return 0
    [ -e /etc/debian_version ] || environment_error "compare needs etcd in the PATH"
    local ours=false
    if [ ! -e /usr/sbin/policy-rc.d ]; then
        printf '#!/bin/sh\nexit 101\n' | as_root tee /usr/sbin/policy-rc.d >/dev/null &&
            as_root chmod 755 /usr/sbin/policy-rc.d && ours=true
    fi
    local code=0
    (need_packages etcd) || code=$?
    if $ours; then as_root rm -f /usr/sbin/policy-rc.d; fi
    [ $code -eq 0 ] || exit "$code"
    command -v etcd >/dev/null || environment_error "etcd-server is installed, but there is no etcd in the PATH"
}

start_rival() {
    local base i cluster='' waited=0 scheme=http${secure:+s}
    need_etcd
    base=$(free_base 1 2 3 101 102 103)
    for i in 1 2 3; do cluster+=${cluster:+,}e$i=$scheme://127.0.0.1:$((base + 100 + i)); done
    say "starting three servers of $(etcd --version | sed -n 1p) under $work/etcd"
    mkdir -p "$work/etcd"
    for i in 1 2 3; do
        env -i PATH="$PATH" etcd --name "e$i" --data-dir "$work/etcd/e$i" --initial-cluster "$cluster" \
            --initial-cluster-token "bench-$$" --initial-cluster-state new --logger zap --log-level warn ${secure:+--auto-tls --peer-auto-tls} \
            --listen-client-urls "$scheme://127.0.0.1:$((base + i))" --advertise-client-urls "$scheme://127.0.0.1:$((base + i))" \
            --listen-peer-urls "$scheme://127.0.0.1:$((base + 100 + i))" \
            --initial-advertise-peer-urls "$scheme://127.0.0.1:$((base + 100 + i))" >"$work/etcd/e$i.log" 2>&1 </dev/null &
        rival_pids+=($!)
        rival_urls+=${rival_urls:+,}$scheme://127.0.0.1:$((base + i))
    done
    for i in 1 2 3; do
        until [ "$(ask_node "$scheme://127.0.0.1:$((base + i))" /health | jq -r .health 2>/dev/null)" = true ]; do
            waited=$((waited + 1))
            [ $waited -lt 300 ] || {
                tail -n 15 "$work/etcd/e$i.log" >&2
                environment_error "etcd did not become healthy within a minute"
            }
            sleep 0.2
        done
    done
    if [ -n "$secure" ]; then authorize_etcd "$scheme://127.0.0.1:$((base + 1))"; fi
}

# Its own users and tokens: as much as ours, whose requests have one, too.
authorize_etcd() {
    local token
    ask_node "$1" /v3/auth/user/add -d '{"name": "root", "password": "bench"}' >/dev/null
    ask_node "$1" /v3/auth/role/add -d '{"name": "root"}' >/dev/null
    ask_node "$1" /v3/auth/user/grant -d '{"user": "root", "role": "root"}' >/dev/null
    ask_node "$1" /v3/auth/enable -d '{}' >/dev/null
    token=$(ask_node "$1" /v3/auth/authenticate -d '{"name": "root", "password": "bench"}' | jq -r .token)
    authorize "$token" "${rival_urls//,/ }"
}

# As only_leader, for etcd: the member whose id the status of the leader names.
only_rival_leader() {
    local url status
    for url in ${rival_urls//,/ }; do
        status=$(ask_node "$url" /v3/maintenance/status -d '{}') || continue
        if jq -e '.leader == .header.member_id' <<<"$status" >/dev/null; then
            rival_urls=$url
            return 0
        fi
    done
    environment_error "no etcd of $rival_urls leads"
}

# The generator's own --warmup is enough.
warm_rival_up() { :; }
