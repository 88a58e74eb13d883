"""Each server's lane on a page agrees with the simulator's event log, whether the run passed or failed."""

from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import msgspec
import pytest
from report_data import runs_in
from samples.handmade import MS, build, record

from splitbrain import Test, run
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.histories.event import NemesisEvent
from splitbrain.reports.html.run_page import render
from splitbrain.reports.html.viewer.data import RunData
from splitbrain.reports.model.server_record import RoleSpan, ServerRecord

STORES = {"primary_backup": "no-backup-ack", "paxos": "reads-locally", "sharded": "serves-on"}
RUNS = 3


def runs_with_restarts(system: str, bug: str | None) -> Iterator[Test]:
    """The tests that restart a server, and fail if and only if they have a bug."""
    for seed in range(200):
        test = Test(system=system, bug=bug, faults="partition,kill,pause", seed=seed)
        result = run(test, trials=False)
        if result.grade == ("invalid" if bug else "valid") and result.record.tested.restarts:
            yield test


def logged_periods(directory: Path, server: str, end: int) -> list[tuple[str, int, int]]:
    """The server's life as (event, from, until), such as ("kill", 5, 9), ("start", 9, 20)."""
    events = msgspec.json.Decoder().decode_lines((directory / "messages.jsonl").read_bytes())
    kinds = ("start", "kill", "pause", "resume")
    changes = [(event["kind"], event["time"]) for event in events if event["kind"] in kinds and event["dst"] == server]
    return [(kind, since, until) for (kind, since), (_, until) in pairwise([*changes, ("", end)]) if since < until]


def assert_lane_matches(page: RunData, server: str, periods: list[tuple[str, int, int]]) -> None:
    lane = [bar for bar in page.roles if bar.nodes == (server,) and bar.start < bar.end]
    stops = [(bar.text, bar.start, bar.end) for bar in lane if bar.name == "stopped"]
    assert stops == [period for period in periods if period[0] in ("kill", "pause")]

    roles = [bar for bar in lane if bar.name in ("leader", "role")]
    responses = [operation.end for operation in page.operations if operation.outcome == "ok"]
    for kind, since, until in periods:
        if kind == "kill":
            assert not [bar for bar in roles if bar.start < until and since < bar.end]
            continue
        assert any(bar.start <= since < bar.end for bar in lane)
        # Roles are polled whenever a client gets a response.
        for time in (time for time in responses if since < time < until):
            assert any(bar.start <= time <= bar.end for bar in roles), (server, time)


@pytest.mark.slow
@pytest.mark.long_except("primary_backup-False")
@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.parametrize("system", STORES)
def test_lanes_show_the_logged_kills_and_restarts(system: str, fails: bool, tmp_path: Path) -> None:
    tests = runs_with_restarts(system, STORES[system] if fails else None)
    for number in range(RUNS):
        test, directory = next(tests), tmp_path / str(number)
        (page,) = runs_in(run(test, directory, trials=False).report.read_text("utf-8"))
        groups = prepare(test, None).deployment.groups
        shown = {node.name: node.group for node in page.trace.nodes if node.kind == "server"}
        assert shown == (dict.fromkeys(groups, "") if system == "paxos" else groups)
        for server in groups:
            assert_lane_matches(page, server, logged_periods(directory, server, page.span[1]))


def test_a_kill_ends_a_pause_and_the_role_is_unknown_until_the_next_poll() -> None:
    changes = [("start", 10, 0, "pause"), ("start", 20, 1, "kill"), ("stop", 30, 1, "kill"), ("stop", 60, 0, "pause")]
    nemesis = [
        NemesisEvent(what=what, time=time * MS, unit=unit, fault=fault, targets=("s1",))
        for what, time, unit, fault in changes
    ]
    roles = (RoleSpan("s1", "leader", 0, 20 * MS), RoleSpan("s1", "follower", 40 * MS, 200 * MS))
    servers = ServerRecord(names=("s1",), asked={}, roles=roles, logs=())
    (page,) = runs_in(render(record(ended_at=200 * MS), build([], nemesis=nemesis), [], servers))
    assert sorted((bar.start // MS, bar.end // MS, bar.text) for bar in page.roles) == [
        (0, 20, "leader"),
        (10, 20, "pause"),
        (20, 30, "kill"),
        (30, 40, "role unknown"),
        (40, 200, "follower"),
    ]
