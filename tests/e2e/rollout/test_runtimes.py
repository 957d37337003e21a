"""Good releases of services on a real JVM, Node and gunicorn: their warm-up and garbage collection must stop none."""
import concurrent.futures
import contextlib
import random
import shutil
import subprocess
import threading
import time

from support.edge import Archive, add_file, get
from support.harness import Skip, cli, cli_env, main
from agent.test_edge_fleet import fleet
from rollout.test_release import release, versions
from rollout.test_signs import give_port

PERIOD_S, RELEASES, REQUESTS_A_SECOND = 60, 5, 15
# In each, a request makes garbage, and a cache keeps some of it.
JAVA = r'''
import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.util.Random;
import java.util.stream.Collectors;

public class Shop {
    static final String[] cache = new String[2000];
    static long requests, quick;
    static double seconds;

    static String answer() {
        long began = System.nanoTime();
        String page = new Random().ints(1000).mapToObj(Integer::toString).sorted().collect(Collectors.joining(","));
        cache[(int) (requests++ % cache.length)] = page;
        double took = (System.nanoTime() - began) / 1e9;
        seconds += took;
        quick += took <= 0.5 ? 1 : 0;
        return page;
    }

    static String metrics() {
        return "seconds_count{code=\"200\"} " + requests + "\nseconds_sum " + seconds + "\nseconds_bucket{le=\"0.5\"} " + quick
            + "\nseconds_bucket{le=\"+Inf\"} " + requests + "\n";
    }

    public static void main(String[] words) throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(words[0])), 64);
        server.createContext("/", exchange -> {
            byte[] body = (exchange.getRequestURI().getPath().equals("/metrics") ? metrics() : answer()).getBytes();
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
    }
}
'''
NODE = rb'''
const cache = new Array(2000);
let requests = 0, quick = 0, seconds = 0;
require("http").createServer((request, response) => {
    if (request.url === "/metrics")
        return response.end(`seconds_count{code="200"} ${requests}\nseconds_sum ${seconds}\n` +
                            `seconds_bucket{le="0.5"} ${quick}\nseconds_bucket{le="+Inf"} ${requests}\n`);
    const began = performance.now(), items = Array.from({length: 300}, () => ({price: Math.random()}));
    response.end(cache[requests++ % cache.length] = JSON.stringify(items.sort((a, b) => a.price - b.price)));
    const took = (performance.now() - began) / 1000;
    seconds += took;
    quick += took <= 0.5;
}).listen(process.argv[2], "127.0.0.1");
'''
PYTHON = b'''
import collections, json, random, prometheus_client
cache, seconds = collections.deque(maxlen=2000), prometheus_client.Histogram("seconds", "of a request", ["code"]).labels("200")
def app(request, respond):
    respond("200 OK", [])
    if request["PATH_INFO"] == "/metrics":
        return [prometheus_client.generate_latest()]
    with seconds.time():
        cache.append(json.dumps([{"price": random.random()} for _ in range(300)]).encode())
    return [cache[-1]]
'''


def compile_java(folder):
    (folder / "Shop.java").write_text(JAVA)
    subprocess.run(["javac", folder / "Shop.java"], check=True)
    return (folder / "Shop.class").read_bytes()


def send_load(port, over, answers):
    due = time.monotonic()
    while not over.wait(max(0, (due := due + random.expovariate(REQUESTS_A_SECOND)) - time.monotonic())):
        answers.append(bool(get(port)))


def release_five(cluster, hosts, name, arguments, file, content):
    url = "http://127.0.0.1:${%s}/metrics" % name.upper()
    metrics = {"url": url, "requests": "seconds_count", "errors": 'seconds_count{code=~"5.."}', "duration": "seconds", "slow_after": "500ms"}
    worker = {"command": [shutil.which(name), *arguments], "probe": {"http": url}, "metrics": metrics, "start_within": "60s"}
    first, *later = (Archive(cluster.folder, {"name": name, "version": str(version), "worker": worker}, lambda tar: add_file(tar, file, content))
                     for version in range(RELEASES + 1))
    release(cluster, first)
    for archive in later:
        time.sleep(2 * PERIOD_S)  # the old version is warm, and the new one won't be
        began = time.monotonic()
        done = cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "release", str(archive.path), "--prove", f"{PERIOD_S}s", timeout_s=20 * PERIOD_S)
        print(f"{archive.path.stem}: {time.monotonic() - began:.0f} s{', with a cross-check' * ('cross-check' in done.stderr)}", flush=True)
        assert versions(hosts, name) == [archive.about["version"]] * len(hosts)


def test_good_releases_of_real_runtimes_complete():
    if missing := [name for name in ("javac", "node", "gunicorn") if not shutil.which(name)]:
        raise Skip(f"{', '.join(missing)} not found; install default-jdk-headless, nodejs and gunicorn")
    over, answers = threading.Event(), []
    with fleet(2, nodes=1) as (cluster, hosts), concurrent.futures.ThreadPoolExecutor(9) as pool, contextlib.ExitStack() as stack:
        stack.callback(over.set)
        services = [("java", ["-cp", ".", "Shop", "${JAVA}"], "Shop.class", compile_java(cluster.folder)),
                    ("node", ["shop.js", "${NODE}"], "shop.js", NODE),
                    ("gunicorn", ["--threads", "4", "--bind", "127.0.0.1:${GUNICORN}", "shop:app"], "shop.py", PYTHON)]
        for host in hosts:
            for name, *_ in services:
                pool.submit(send_load, give_port(host, name.upper()), over, answers)
        list(pool.map(lambda service: release_five(cluster, hosts, *service), services))
    assert sum(answers) > 0.9 * len(answers) > 0, (sum(answers), len(answers))


if __name__ == "__main__":
    main(globals())
