#!/bin/sh
# A cluster's life from the tarball alone. test_tarball.py runs this as process 1 of a root that has busybox and /autonomy.tar.gz.
set -eux
export HOME=/root PATH=/usr/local/bin:/usr/local/sbin:/usr/bin:/usr/sbin:/bin:/sbin:/applets AUTONOMY_TIMEOUT=60s
cd /root
trap '[ $? -eq 0 ] || tail -n 8 ./*.log' EXIT

exits_with() {
    wanted=$1 code=0
    shift
    "$@" >said 2>&1 || code=$?
    cat said
    [ $code -eq "$wanted" ]
}

# The names are only in DNS. nsswitch.conf leads there only through a module that our C library can't load.
echo 'hosts: files resolve' >/etc/nsswitch.conf

# It runs from any folder, and the installation doesn't need that folder.
tar -xzf /autonomy.tar.gz
mv autonomy-* 'moved here'
env -i 'moved here/bin/autonomy' --version
'moved here/install' node
'moved here/install' agent
for part in node agent; do 'moved here/install' --if-needed $part | grep ^unchanged:; done
mv 'moved here' unpacked

start_node() {
    echo 'drills: on' >>"n$1/autonomyd.yaml"
    autonomyd --config "n$1/autonomyd.yaml" 2>"n$1.log" &
    nodes="${nodes:-} $!"
}
mkdir n1 n2 n3
autonomyd init --dir n1 --data-dir /root/n1/data --name n1 --host n1.example.net >invitation
start_node 1
until grep -q 'node started' n1.log; do
    kill -0 $!
    sleep 0.1
done
autonomyd admin-token --dir n1 | autonomy login --operator you@example.com https://n1.example.net:7101
for i in 2 3; do
    autonomyd join --dir n$i --data-dir /root/n$i/data --name n$i --host n$i.example.net --api-port 710$i --wire-port 720$i \
        --invitation-file invitation --pin "$(autonomyd pin --dir n1)" https://n1.example.net:7101
    start_node $i
done
autonomy wait settled --nodes n1,n2,n3

autonomy fleet add web-1 | grep -v -e ^systemctl -e ^install | sh
mkdir -p /run/edged
chown edged /run/edged /etc/autonomy/edged.token
busybox start-stop-daemon -S -c edged -x /usr/local/sbin/edged -- --config /etc/autonomy/edged.yaml 2>edged.log &
agent=$!
autonomy wait settled --hosts web-1

# The file's name and the regular expression need the bundled locale.
release() {
    mkdir -p hello
    echo "$1" >hello/größe
    cat >hello/artifact.yaml <<END
name: hello
version: "$1"
worker:
  command: [/bin/busybox, $2, -f, -p, "127.0.0.1:8080", -h, /var/lib/edged/artifacts/hello/current]
  probe: {http: "http://127.0.0.1:8080/artifact.yaml"}
END
    autonomy artifact build hello && autonomy release "hello-$1.tar.gz" --prove 2s --reason test
}
serves() { [ "$(busybox wget -qO- http://127.0.0.1:8080/größe)" = "$1" ]; }
release 1 httpd
serves 1
exits_with 8 release 2 false
serves 1
unpacked/install agent # the running agent still starts keepers after an upgrade
release 3 httpd
serves 3
autonomy rollout undo hello --reason test --yes --wait
serves 1
echo "  metrics: {url: 'http://127.0.0.1:8080/', requests: all, errors: 'all{code=~\"5..\"}'}" >>hello/artifact.yaml
rm hello-3.tar.gz
autonomy artifact build hello
autonomy cluster drill --fault isolate --node leader --for 10s --max-gap 1m --max-switch 2m --reason test

# No process inherits a variable that leads to the bundled libraries.
cat /proc/[0-9]*/environ | tr '\0' '\n' >variables
grep -q ^EDGED_ARTIFACT=hello variables
exits_with 1 grep -E '^(LD_|LOCPATH|GCONV_PATH|autonomy_)' variables
# No library or locale of the system is loaded.
for pid in $nodes $agent; do cat "/proc/$pid/maps"; done | grep -E '\.so|LC_|gconv' >loaded
exits_with 1 grep -v /usr/local/lib/autonomy/ loaded

autonomy flags import /utf16.json --reason test
autonomy flags get wide | grep größe

# MCP runs each command in a new process of the same program.
mkfifo asked answered
autonomy mcp <asked >answered &
{
    echo '{"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": {"protocolVersion": "2025-11-25"}}' && read -r answer
    echo '{"jsonrpc": "2.0", "id": 2, "method": "tools/call", "params": {"name": "version", "arguments": {}}}' && read -r answer
} >asked <answered
echo "$answer" | grep '"commit"'

# A client without a pin trusts the system's authorities, here at RHEL's path.
token=$(autonomyd admin-token --dir n1 | cut -d' ' -f1)
ask_without_pin() { HOME=/tmp AUTONOMY_TOKEN=$token autonomy version --server --orchestrator-url https://n1.example.net:7101 "$@"; }
exits_with 3 ask_without_pin --timeout 1s
mkdir -p /etc/pki/ca-trust/extracted/pem
cp n1/data/security/authority.pem /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem
ask_without_pin --timeout 60s

exits_with 1 unpacked/install --uninstall agent
grep -q 'still run' said
edgectl uninstall --all
for pid in $agent $nodes; do
    kill "$pid"
    wait "$pid"
done
unpacked/install --uninstall agent
unpacked/install --uninstall node
[ -z "$(find /usr/local -name '*autonomy*' -o -name 'edge*')" ]
ls /etc/autonomy/edged.token /var/lib/edged/artifacts/hello/data
touch /finished
