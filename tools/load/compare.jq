# All runs of tools/bench compare or against -> a row for each pair, number of clients and of sockets: medians of both sides ($ours,
# $theirs) and their ratios, and the same for the last release if it took part.
def median: sort | if length == 0 then null elif length % 2 == 1 then .[(length - 1) / 2] else (.[length / 2 - 1] + .[length / 2]) / 2 end;
def side($name): map(select(.side == $name)) | {
    workload: .[0].workload,
    label: .[0].label,
    ops_per_s: (map(.ops_per_s) | median),
    p50_us: (map(.latency_us.p50) | median),
    p99_us: (map(.latency_us.p99) | median),
    p999_us: (map(.latency_us.p999) | median),
    max_us: (map(.latency_us.max) | max),
    errors: (map(.errors) | add),
    server_cpu_s_per_10000: (map(.server_cpu_s_per_10000) | median)};
def ratio($a; $b): if $a == null or $b == null or $b == 0 then null else $a / $b end;
def ratios($a; $b): {ops: ratio($a.ops_per_s; $b.ops_per_s), p50: ratio($a.p50_us; $b.p50_us), p99: ratio($a.p99_us; $b.p99_us),
    server_cpu: ratio($a.server_cpu_s_per_10000; $b.server_cpu_s_per_10000)};
{
    rows: [group_by([.pair, .connections, .sockets])[] | {pair: .[0].pair, connections: .[0].connections, sockets: .[0].sockets,
        ($ours): side($ours), ($theirs): side($theirs), ratios: ratios(side($ours); side($theirs))}
        + if any(.side == "released") then {released: side("released"), released_ratios: ratios(side($ours); side("released"))} else {} end],
    runs: .
}
