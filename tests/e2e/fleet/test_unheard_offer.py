"""A host's home node has failed, so it never hears of its newest offer. Only its second stream can bring a rollback."""
import concurrent.futures
import time

from support.harness import Cluster, main, wait_for


def test_second_stream_brings_the_rollback_of_a_switch_whose_offer_was_replaced():
    def post(path, **body):
        answer = node.ask("POST", path, body)
        assert answer.status in (200, 201), answer
        return answer.json()

    def report(**artifact):
        return post("/v1/hosts/h/sync?wait=0s", agent_version="0.6.0", artifacts=[{"name": "web", **artifact}])

    def publish(version):
        post("/v1/rollouts", plan_id=f"p{version}", artifact={"name": "web", "version": version}, publish=True,
             stages=[{"gates": [{"kind": "manual"}]}])

    def follow_stream():
        answer = {}
        while not answer.get("rollbacks"):  # the client gives up before a whole wait has passed
            answer = post("/v1/hosts/h/stops?wait=60s", incarnation="a", **{key: answer[key] for key in answer if key.endswith("_tag")})
        return answer["rollbacks"]

    with Cluster(1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        node = cluster.wait_leader()
        publish("2")
        wait_for("the offer", lambda: report(version="1")["offers"])
        wait_for("the switch on record", lambda: report(facts={"installed": "1", "next": "2", "activity": "switching"}) and
                 node.ask("GET", "/v1/hosts/h").json()["artifacts"][0]["verdict"] == "changing")
        publish("3")
        stream = pool.submit(follow_stream)
        time.sleep(3)  # so that the stream waits already
        post("/v1/rollouts/p2/recover", strategy="rollback", reason="r")
        assert stream.result()[0].startswith("abort.")


main(globals())
