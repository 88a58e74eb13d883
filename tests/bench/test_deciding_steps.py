"""The story of real servers says where a missed value was, and claims no more than the traffic shows."""

import pytest
from msgspec.structs import replace
from samples.handmade import MS
from samples.made_runs import MadeRun

from splitbrain.nemesis.fault import Place
from splitbrain.nemesis.loss import Loss
from splitbrain.reports.anomalies import usual_causes
from splitbrain.reports.premises import false_premises
from splitbrain.reports.record import Crash
from splitbrain.reports.scenes import Change
from splitbrain.reports.server_record import LogLine, RoleSpan
from splitbrain.reports.story.story import NO_FAULT, UNTRIED
from splitbrain.reports.traffic.observations import FileCall


def missed(*servers: str) -> MadeRun:
    """n1 acknowledges 246 at 199 ms, and the last server misses it."""
    run = MadeRun(*servers)
    run.operation("c0", "n1", "write", 246, 100, 200)
    run.operation("c1", servers[-1], "read", None, 5000, 5010)
    return run


def wrote(path: str, data: bytes = b"x 246") -> FileCall:
    return FileCall("n1", 150 * MS, "write", path, start=0, size=len(data), data=data)


def synced(path: str, takes: int = 1) -> FileCall:
    return FileCall("n1", 160 * MS, "sync", path, takes=takes * MS)


def test_a_paused_server_answers_after_it_continues_and_the_links_that_hold_the_value_are_told() -> None:
    run = missed("n1", "n2", "n3")
    run.fault("links.hold", "n1 → n2 n3", 10, 6000, [("n1", "n2"), ("n1", "n3")])
    run.fault("links.hold", "n2 → n1", 20, 6000, [("n2", "n1")])
    run.fault("pause", "n1", 50, 150)
    for server in ("n2", "n3"):
        run.send("n1", server, 160, b"set 246", takes=5900)
    assert run.told()[:-1] == [
        "Links begin to hold their data back: n1 → n2 n3",
        "n1 is paused",
        "c0 writes x = 246 at n1, and waits",
        "n1 continues",
        "c0's write x = 246 ends: n1 acknowledges it",
        "When n1 acknowledged 246, no other server had it. Its message to n2 is `set 246`",
        "No message with 246 has reached n3 yet",
        "c1 reads x at n3, which answers null",
    ]
    assert [(each.sender, each.node) for each in run.story.sentences[5].marks[:2]] == [("n1", "n2"), ("n1", "n3")]


@pytest.mark.parametrize(
    ("data", "sent", "claim"),
    [
        (b"set 246", 110, ["it had reached n2. Its message to n2 is `set 246`"]),
        (b"\x08\xf6\x01", 110, []),  # an encoding that is not searched
        (b"\x08\xf6\x01", 300, ["no other server had it"]),
    ],
)
def test_a_search_in_vain_does_not_show_that_nobody_had_the_value(data: bytes, sent: int, claim: list[str]) -> None:
    run = missed("n1", "n2")
    run.send("n1", "n2", sent, data)
    assert [each.partition(", ")[2] for each in run.told() if each.startswith("When")] == claim


@pytest.mark.parametrize(
    ("calls", "claim"),
    [
        ([], ["it was in no synced file"]),
        ([wrote("log"), synced("log", takes=100)], ["it was in no synced file"]),
        ([wrote("log"), synced("log")], ["n1 had it in a synced file"]),
        ([wrote("log"), synced("other")], ["n1 had written it to `log`, but not synced it since"]),
        ([wrote("log", b"compressed"), synced("log")], []),
    ],
)
def test_the_value_on_the_disk(calls: list[FileCall], claim: list[str]) -> None:
    run = missed("n1")
    run.calls += calls
    run.fault("power", "n1", 1000, 2000, stall=1)
    assert [each.partition(", ")[2] for each in run.told() if each.startswith("When")] == claim


@pytest.mark.parametrize("calls", [[], [wrote("log")]])
def test_a_kill_loses_only_what_was_not_written(calls: list[FileCall]) -> None:
    run = missed("n1")
    run.calls += calls
    run.fault("kill", "n1", 1000, 2000)
    assert ("When n1 acknowledged 246, it was in no synced file" in run.told()) == (not calls)


@pytest.mark.parametrize(
    ("calls", "lost"),
    [
        (
            [wrote("new"), FileCall("n1", 151 * MS, "rename", "new", "data")],
            "n1/data (1 sector); 246 was written there 851 ms earlier. "
            "By default ext4 would have kept that, but XFS would not",
        ),
        (
            [wrote("log", b"compressed"), synced("log")],
            "n1/data (1 sector), n1/txn/7 (its name); the oldest was made 2.00 s earlier. "
            "By default ext4 would have kept n1/data, but XFS would not",
        ),
        ([wrote("txn/7", b"merge")], ""),  # The value was still in memory.
    ],
)
def test_a_power_failure_names_the_file_that_lost_the_value(calls: list[FileCall], lost: str) -> None:
    run = missed("n1")
    run.calls += calls
    losses = Loss("n1", "txn/7", "its name", 2000 * MS), Loss("n1", "data", "1 sector", 851 * MS, ext4_keeps=True)
    run.fault("power", "n1", 1000, 2000, stall=1, detail="n1 (unsynced changes of n1/txn/7 lost)", losses=losses)
    assert "n1 loses power" + (lost and f", and the disk loses unsynced changes of {lost}") in run.told()


@pytest.mark.parametrize(("stall", "end", "told"), [(300, 1000, [350]), (6000, 7000, [])])
def test_a_power_failure_is_told_when_it_happens_and_not_when_the_disk_stalls(stall: int, end: int, told: list) -> None:
    run = missed("n1")
    run.fault("power", "n1", 50, end, stall=stall)
    run.told()
    assert [each.time // MS for each in run.story.sentences if each.text == "n1 loses power"] == told


@pytest.mark.parametrize("points", [1, 2])
def test_a_place_is_told_only_if_it_alone_repeats_the_failure(points: int) -> None:
    run, place = missed("n1"), Place(server="n1", site="", operation="", words="before a sync", in_recovery=False)
    for number in range(points):
        run.fault("kill", "n1", 1000 + 500 * number, 1100 + 500 * number, place=place)
    *steps, note = run.told(blamed=1)
    assert ("n1 is killed before a sync" in steps) == (points == 1)
    assert note == ("Repeats have shown that the failure needs the fault at that place." if points == 1 else UNTRIED)


def test_a_paused_server_that_is_killed_comes_back_with_its_restart() -> None:
    run = missed("n1")
    run.fault("pause", "n1", 1000, 6000)
    run.fault("kill", "n1", 2000, 3000)
    assert run.told()[2:5] == ["n1 is paused", "n1 is killed", "n1 starts again"]


def test_a_paused_server_runs_while_its_disk_stalls() -> None:
    run = missed("n1")
    run.fault("pause", "n1", 10, 3000)
    run.fault("power", "n1", 50, 2000, stall=900)
    assert run.told()[:3] == ["n1 is paused", "n1 continues", "c0 writes x = 246 at n1, which acknowledges it"]


def test_a_power_failure_at_the_heal_comes_before_its_restart() -> None:
    run = missed("n1", "n2")
    run.fault("pause", "n2", 500, 2000)
    run.fault("power", "n1", 1000, 2000, stall=3000)
    assert run.told(minimal=True)[-5:-2] == ["n2 continues", "n1 loses power", "n1 starts again"]


def test_a_walk_tells_the_scenes_before_its_evidence() -> None:
    run = missed("n1", "n2", "n3")
    run.fault("kill", "n2", 1, 2)
    run.fault("pause", "n3", 3, 4)
    run.fault("kill", "n1", 1000, 2000)
    assert "n2 is killed" not in run.told()
    scenes = (Change(1, True, "n2", "kill", ""), Change(1, False, "n3", "pause", "n2"))
    assert run.told(changes=scenes)[:3] == ["n2 is killed", "n2 starts again", "n3 is paused"]


def test_a_server_that_is_not_ready_after_the_heal_has_a_story() -> None:
    run = missed("n1", "n2")
    run.fault("kill", "n1", 1000, 2000)
    run.fault("kill", "n2", 3000, 4000)
    crash = Crash(node="", server="n1", sentence="n1 was not ready within 5 s", time=9000 * MS)
    steps = run.told(grade="crashed", crashes=(crash,))[:-1]
    assert steps == ["n1 is killed", "n1 starts again", "n1 does not become ready"]


def test_a_fault_after_the_failure_is_not_needed() -> None:
    run = missed("n1")
    run.fault("kill", "n1", 6000, 7000)
    assert (run.told(minimal=True)[-1], run.story.needs_no_fault) == (NO_FAULT, True)


def test_a_new_leader_comes_with_the_fault_that_deposed_the_old_one() -> None:
    run = missed("n1", "n2", "n3")
    roles = RoleSpan("n1", "leader", 0, 1000 * MS), RoleSpan("n3", "leader", 1500 * MS, 9000 * MS)
    run.servers = replace(run.servers, roles=roles)
    run.fault("pause", "n1", 1000, 1400)
    for start in (2000, 3000, 4000):
        run.fault("kill", "n2", start, start + 100)
    assert run.told()[2:5] == ["n1 (leader) is paused", "n1 continues", "n3 reports that it is leader, after n1"]
    assert usual_causes("stale read", {*false_premises(run.failed().judged)}) == (
        "Usual causes: an answer before the change is on disk or on a majority, or a recovery that drops the change."
    )


def test_a_server_that_does_not_recover_is_quoted() -> None:
    run = MadeRun("n1")
    run.fault("power", "n1", 100, 200, stall=1, detail="n1 (unsynced changes of n1/zone (1 sector) lost)")
    run.fault("pause", "n1", 300, 400)
    run.operation("c0", "n1", "read", None, 1000, 1010, "fail")
    lines = {10: "error 1: no IPv6", 210: "error 2: no IPv6", 220: "failed to parse zone file"}
    run.servers = replace(run.servers, logs=tuple(LogLine("n1", at * MS, text) for at, text in lines.items()))
    assert run.told(liveness={"promised": True, "met": False, "sentence": "", "since": 1000 * MS})[:3] == [
        "n1 loses power, and the disk loses unsynced changes of n1/zone (1 sector)",
        "n1 starts again",
        "n1 logs after its start: failed to parse zone file",
    ]
