"""The steps of one case, from an empty folder to its result."""
import asyncio
import collections
import contextlib
import time
from collections.abc import Callable

from fleet import Fleet
from host import ROUTES
from node import Node
from processes import SetupError, run
from shop import Json
from verdict import ROLLED_BACK, Result, judge_problems, judge_release, names_change, naming_limit_s


async def watch_problems(fleet: Fleet, node: Node, old_plans: set[str]) -> list[tuple[float, Json]]:
    """Good changes are watched for as long as bad ones, so that a false alarm has the same time to appear."""
    began, case = time.monotonic(), fleet.case
    seconds = max(case.after * fleet.period, case.harm_delay * fleet.period + naming_limit_s(fleet.period))
    plan_ids = await asyncio.to_thread(node.list_changes) - old_plans
    problems, answers = [], 0
    while time.monotonic() < began + seconds:
        with contextlib.suppress(SetupError):
            rows = (await asyncio.to_thread(node.get, "/v1/attention"))["items"]
            problems += [(time.monotonic() - began, row) for row in rows if names_change(row, fleet.name, plan_ids)]
            answers += 1
        await asyncio.sleep(1)
    if not answers:
        raise SetupError("the node never answered /v1/attention")
    return problems


async def judge_fleet(fleet: Fleet, code: int | None) -> str:
    is_waiting = fleet.via == "settings" and code == 9  # such a change has stopped, and isn't rolled back
    verdict = judge_release(fleet.case, None if is_waiting else code, fleet.new_share)
    if verdict == "caught" and code == 8 and any([(await host.get("shop", "/health"))[0] != 200 for host in fleet.hosts]):
        return "DOWN"
    return verdict


async def play_case(fleet: Fleet, node: Node, enter_step: Callable[[str], object]) -> Result:
    enter_step("starting the agents")
    await fleet.boot()
    enter_step("installing the old version")
    command = await fleet.install()
    old_plans = node.list_changes()

    enter_step("running the old version")
    for host in fleet.hosts:
        for role in fleet.roles:
            fleet.spawn(host.send_traffic(role, ROUTES))
    if fleet.options.record:
        fleet.spawn(fleet.record())
    await fleet.case.before(fleet)

    enter_step("releasing the change")
    before, fleet.tally, released = fleet.tally, collections.Counter(), fleet.now
    fleet.spawn(fleet.case.during(fleet))
    code, said = await fleet.release(command)
    if code not in (0, *ROLLED_BACK, 11, None):
        raise SetupError(said)
    ended = fleet.now
    fleet.ended.set()

    enter_step("watching after the release")
    watch = asyncio.create_task(watch_problems(fleet, node, old_plans)) if code == 0 else None
    notes = await asyncio.to_thread(node.describe_waits) if code is None else []
    await fleet.sleep(fleet.case.after)
    result = Result(await judge_fleet(fleet, code), notes, exit=code, reached=sum(host.was_reached for host in fleet.hosts),
                    released=released, ended=ended, said=said,
                    failed=[tally[False] / max(tally.total(), 1) for tally in (before, fleet.tally)])
    if watch:
        judge_problems(result, fleet.case, fleet.period, await watch)
    if fleet.failure:
        raise fleet.failure
    if fleet.options.record:
        _, result.status = await run("autonomy", "status", check=False)
    return result
