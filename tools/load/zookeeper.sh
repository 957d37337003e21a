# ZooKeeper's side of tools/bench compare. Sourced by it, and uses its variables and functions.
# shellcheck shell=bash disable=SC2154

jars=/usr/share/java

# configure_zookeeper BASE NUMBER: Debian's settings, but for the addresses and for taking all clients from one of them at once.
configure_zookeeper() {
    local folder=$work/zookeeper/z$2 i
    mkdir -p "$folder"
    printf '%d\n' "$2" >"$folder/myid"
    {
        printf '%s\n' tickTime=2000 initLimit=10 syncLimit=5 "dataDir=$folder" admin.enableServer=false \
            clientPortAddress=127.0.0.1 "clientPort=$(($1 + $2))" maxClientCnxns=0 clientPortListenBacklog=4096
        for i in 1 2 3; do printf 'server.%d=127.0.0.1:%d:%d\n' "$i" $(($1 + 10 + i)) $(($1 + 20 + i)); done
    } >"$folder/zoo.cfg"
}

# zookeeper_mode URL: leader or follower; nothing while it doesn't serve.
zookeeper_mode() {
    (exec 3<>"/dev/tcp/127.0.0.1/${1##*:}" && printf srvr >&3 && timeout 5 sed -n 's/^Mode: //p' <&3) 2>/dev/null || true
}

start_rival() {
    local base i url deadline
    [ -e $jars/zookeeper.jar ] && command -v java >/dev/null || need_packages zookeeper
    [ -e $jars/zookeeper.jar ] || environment_error "compare needs $jars/zookeeper.jar"
    base=$(free_base 1 2 3 11 12 13 21 22 23)
    say "starting three ZooKeeper servers under $work/zookeeper"
    for i in 1 2 3; do
        configure_zookeeper "$base" "$i"
        env -i PATH="$PATH" java -cp $jars/zookeeper.jar:$jars/slf4j-simple.jar -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
            org.apache.zookeeper.server.quorum.QuorumPeerMain "$work/zookeeper/z$i/zoo.cfg" >"$work/zookeeper/z$i.log" 2>&1 </dev/null &
        rival_pids+=($!)
        rival_urls+=${rival_urls:+,}http://127.0.0.1:$((base + i)) # the generator's form of an address; the workload decides what it speaks
    done
    deadline=$((SECONDS + 120))
    for url in ${rival_urls//,/ }; do
        until [ -n "$(zookeeper_mode "$url")" ]; do
            [ $SECONDS -lt $deadline ] && kill -0 "${rival_pids[@]}" 2>/dev/null || {
                tail -n 15 "$work"/zookeeper/z?.log >&2
                environment_error "ZooKeeper has ended, or did not serve within two minutes"
            }
            sleep 0.2
        done
    done
}

only_rival_leader() {
    local url
    for url in ${rival_urls//,/ }; do
        if [ "$(zookeeper_mode "$url")" = leader ]; then
            rival_urls=$url
            return 0
        fi
    done
    environment_error "no ZooKeeper server of $rival_urls leads"
}

# warm_rival_up ARGUMENT...: of the generator. A JVM is slow until it has compiled what this load needs.
warm_rival_up() {
    say "warming ZooKeeper up for ${jvm_warmup:=30s}"
    run_load "$rival_urls" '' "$@" --duration "$jvm_warmup" >&2 || [ $? -eq 1 ] # a short one may end before the first answer
}
