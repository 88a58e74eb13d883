"""The trace of external programs shows where a missed value was, and claims no more than the traffic shows."""

import shutil
from dataclasses import replace as replace_data
from pathlib import Path

import pytest
from msgspec.structs import replace
from oracles.external_trace import mismatches
from samples.handmade import MS, invalid_verdict
from samples.made_runs import RunBuilder
from traced import needs_tracer

import splitbrain
from splitbrain.bench.diagnosis.failed_run import FailedRun
from splitbrain.bench.pipeline.run import Recording
from splitbrain.nemesis.fault import FaultLocation
from splitbrain.nemesis.loss import Loss
from splitbrain.reports.model.record import Crash
from splitbrain.reports.model.server_record import MAX_EXCERPT_ENTRIES, LogLine, RoleSpan
from splitbrain.reports.trace.external.context import WINDOW_EVENTS
from splitbrain.reports.traffic.observations import FileCall

FAULTS = ("fault", "heal")
ACKNOWLEDGED = "Value 246 at the acknowledgement"


def run_with_missed_write(*servers: str) -> RunBuilder:
    """n1 acknowledges 246 at 199 ms, and the last server misses it."""
    run = RunBuilder(*servers)
    run.operation("c0", "n1", "write", 246, 100, 200)
    run.operation("c1", servers[-1], "read", None, 5000, 5010)
    return run


def wrote(path: str, data: bytes = b"x 246") -> FileCall:
    return FileCall("n1", 150 * MS, "write", path, start=0, size=len(data), data=data)


def synced(path: str, takes: int = 1) -> FileCall:
    return FileCall("n1", 160 * MS, "sync", path, takes=takes * MS)


def test_trace_shows_a_resumed_server_responding_and_the_links_that_hold_the_value() -> None:
    run = run_with_missed_write("n1", "n2", "n3")
    run.fault("links.hold", "n1 → n2 n3", 10, 6000)
    run.fault("links.hold", "n2 → n1", 20, 6000)
    run.fault("pause", "n1", 50, 150)
    for server in ("n2", "n3"):
        run.send("n1", server, 160, b"set 246", takes=5900)
    run.rows()
    assert [(each.time // MS, each.kind, each.fault) for each in run.trace.key_events] == [
        (10, "fault", 0),
        (20, "fault", 1),
        (50, "fault", 2),
        (100, "invoke", None),
        (150, "heal", 2),
        (160, "send", None),
        (160, "send", None),
        (200, "complete", None),
        (5000, "invoke", None),
        (5010, "complete", None),
    ]
    assert run.fields == {
        ACKNOWLEDGED: "received by no other server",
        "Value 246 at the failure": "not found in messages to n3",
    }


@pytest.mark.parametrize(
    ("data", "sent", "claim"),
    [
        (b"set 246", 110, "received by n2"),
        (b"\x08\xf6\x01", 110, None),  # an encoding that is not searched
        (b"\x08\xf6\x01", 300, "received by no other server"),
    ],
)
def test_a_failed_search_does_not_claim_that_the_value_was_absent(data: bytes, sent: int, claim: str | None) -> None:
    run = run_with_missed_write("n1", "n2")
    run.send("n1", "n2", sent, data)
    run.rows()
    assert run.fields.get(ACKNOWLEDGED) == claim


@pytest.mark.parametrize(
    ("calls", "claim"),
    [
        ([], "synced by no server"),
        ([wrote("log"), synced("log", takes=100)], "synced by no server"),
        ([wrote("log"), synced("log")], "synced by n1"),
        ([wrote("log"), synced("other")], "written to n1/log, not synced"),
        ([wrote("log", b"compressed"), synced("log")], None),
    ],
)
def test_trace_states_whether_the_value_reached_the_disk(calls: list[FileCall], claim: str | None) -> None:
    run = run_with_missed_write("n1")
    run.calls += calls
    run.fault("power", "n1", 1000, 2000, stall=1)
    run.rows()
    assert run.fields.get(ACKNOWLEDGED) == claim


@pytest.mark.parametrize("calls", [[], [wrote("log")]])
def test_a_kill_loses_only_what_was_not_written(calls: list[FileCall]) -> None:
    run = run_with_missed_write("n1")
    run.calls += calls
    run.fault("kill", "n1", 1000, 2000)
    run.rows()
    assert (ACKNOWLEDGED in run.fields) == (not calls)


@pytest.mark.parametrize(
    ("calls", "lost"),
    [
        ([wrote("new"), FileCall("n1", 151 * MS, "rename", "new", "data")], ["Lost in n1/data"]),
        ([wrote("log", b"compressed"), synced("log")], []),
        ([wrote("txn/7", b"merge")], []),  # The value was still in memory.
    ],
)
def test_a_power_failure_names_the_file_that_lost_the_value(calls: list[FileCall], lost: list[str]) -> None:
    run = run_with_missed_write("n1")
    run.calls += calls
    losses = Loss("n1", "txn/7", "its name", 2000 * MS), Loss("n1", "data", "1 sector", 851 * MS, ext4_keeps=True)
    run.fault("power", "n1", 1000, 2000, stall=1, detail="n1 (unsynced changes of n1/txn/7 lost)", losses=losses)
    run.rows()
    assert [label for label in run.fields if label != ACKNOWLEDGED] == lost
    (power,) = (each for each in run.trace.key_events if each.kind == "fault")
    assert power.details == {
        "lost in n1/txn/7": "its name; oldest change 2.00 s earlier",
        "lost in n1/data": "1 sector; oldest change 851 ms earlier; possible on XFS, not on default ext4",
    }


@pytest.mark.parametrize(("stall", "end", "told"), [(300, 1000, [350]), (6000, 7000, [])])
def test_a_power_failure_is_shown_when_it_happens_and_not_when_the_disk_stalls(
    stall: int, end: int, told: list
) -> None:
    run = run_with_missed_write("n1")
    run.fault("power", "n1", 50, end, stall=stall)
    run.rows()
    assert [each.time // MS for each in run.trace.key_events if each.kind == "fault"] == told


@pytest.mark.parametrize("points", [1, 2])
def test_a_location_is_shown_only_if_it_alone_reproduces_the_failure(points: int) -> None:
    run, place = (
        run_with_missed_write("n1"),
        FaultLocation(server="n1", site="", operation="", words="before a sync", in_recovery=False),
    )
    for number in range(points):
        run.fault("kill", "n1", 1000 + 500 * number, 1100 + 500 * number, place=place)
    run.calls.append(FileCall("n1", 1000 * MS, "sync", "log", is_stopped=True))
    rows = run.rows("file", *FAULTS, blamed=1)
    assert (rows == ["interrupted sync log", "kill n1", "restart n1"]) == (points == 1)
    assert any(each.key.reason == "crash point" for each in run.trace.key_events) == (points == 1)


def test_a_paused_server_that_is_killed_comes_back_with_its_restart() -> None:
    run = run_with_missed_write("n1")
    run.fault("pause", "n1", 1000, 6000)
    run.fault("kill", "n1", 2000, 3000)
    assert run.rows(*FAULTS) == ["pause n1", "kill n1", "restart n1"]


def test_a_paused_server_runs_while_its_disk_stalls() -> None:
    run = run_with_missed_write("n1")
    run.fault("pause", "n1", 10, 3000)
    run.fault("power", "n1", 50, 2000, stall=900)
    assert run.rows()[:3] == ["pause n1", "resume n1", "write x = 246"]


def test_a_power_failure_at_the_heal_comes_before_its_restart() -> None:
    run = run_with_missed_write("n1", "n2")
    run.fault("pause", "n2", 500, 2000)
    run.fault("power", "n1", 1000, 2000, stall=3000)
    assert run.rows(*FAULTS, minimal=True) == ["pause n2", "resume n2", "power failure n1", "restart n1"]


def test_a_server_that_is_not_ready_after_the_heal_has_key_events() -> None:
    run = run_with_missed_write("n1", "n2")
    run.fault("kill", "n1", 1000, 2000)
    run.fault("kill", "n2", 3000, 4000)
    run.calls.append(synced("log"))
    crash = Crash(node="", server="n1", sentence="n1 was not ready within 5 s", time=9000 * MS)
    steps = run.rows(grade="crashed", crashes=(crash,))
    assert steps == [
        "sync log (takes 1 ms)",
        "kill n1",
        "restart n1",
        "kill n2",
        "restart n2",
        f"crash {crash.sentence}",
    ]


def test_a_fault_after_the_failure_is_not_needed() -> None:
    run = run_with_missed_write("n1")
    run.fault("kill", "n1", 6000, 7000)
    assert (run.rows(*FAULTS, minimal=True), run.story.needs_no_fault) == ([], True)


def test_a_new_leader_comes_with_the_fault_that_deposed_the_old_one() -> None:
    run = run_with_missed_write("n1", "n2", "n3")
    roles = RoleSpan("n1", "leader", 0, 1000 * MS), RoleSpan("n3", "leader", 1500 * MS, 9000 * MS)
    run.servers = replace(run.servers, roles=roles)
    run.fault("pause", "n1", 1000, 1400)
    for start in (2000, 3000, 4000):
        run.fault("kill", "n2", start, start + 100)
    assert run.rows("role", *FAULTS)[:3] == ["pause n1", "resume n1", "role leader (polled)"]


def test_a_server_that_does_not_recover_is_quoted() -> None:
    run = RunBuilder("n1")
    run.fault("power", "n1", 100, 200, stall=1, detail="n1 (unsynced changes of n1/zone (1 sector) lost)")
    run.fault("pause", "n1", 300, 400)
    run.operation("c0", "n1", "read", None, 1000, 1010, "fail")
    lines = {10: "error 1: no IPv6", 210: "error 2: no IPv6", 220: "failed to parse zone file"}
    run.servers = replace(run.servers, logs=tuple(LogLine("n1", at * MS, text) for at, text in lines.items()))
    assert run.rows(liveness={"promised": True, "met": False, "sentence": "", "since": 1000 * MS})[:3] == [
        "power failure n1 (unsynced changes of n1/zone (1 sector) lost)",
        "restart n1",
        "log failed to parse zone file",
    ]


def test_leaders_of_other_groups_are_not_selected() -> None:
    run = run_with_missed_write("a1", "b1", "b2", "a2")
    terms = {"a1": 0, "b1": 10, "a2": 1500, "b2": 2500}
    run.servers = replace(
        run.servers,
        groups={name: name[0] for name in terms},
        asked={0: "a1", 1: "a2"},
        roles=tuple(RoleSpan(name, "leader", at * MS, 9000 * MS) for name, at in terms.items()),
    )
    trace = run.failed().build_trace().trace
    assert [each.node for each in trace.key_events if each.kind == "role"] == ["a2"]
    assert [node.group for node in trace.nodes if node.kind == "server"] == ["a", "b", "b", "a"]


@pytest.mark.parametrize(
    ("correct_reads", "heard", "is_named"),
    [([900], [905], True), ([900], [905, 5005], False), ([900, 950], [905], False), ([], [905], False)],
    ids=["only this read", "a peer's message arrived", "a correct read too", "no correct read to compare"],
)
def test_a_read_without_a_peer_message_is_a_field(correct_reads: list[int], heard: list[int], is_named: bool) -> None:
    run = RunBuilder("n1", "n2")
    run.operation("c0", "n1", "write", 246, 100, 200)
    for start in correct_reads:
        run.operation("c2", "n2", "read", 246, start, start + 10)
    run.operation("c1", "n2", "read", None, 5000, 5010)
    for time in heard:
        run.send("n1", "n2", time, b"heartbeat")
    failed = run.failed()
    verdict = invalid_verdict(failed.finished.history, "stale read", [0, len(correct_reads) + 1])
    trace = replace_data(failed, verdicts=[verdict]).build_trace().trace
    assert (trace.failure in [field.event for field in trace.conclusions.fields]) == is_named


def run_with_recent_faults(family: str, server: str, **effect: object) -> RunBuilder:
    """The fault at 10 ms precedes the counterexample, and many later faults, restarts and elections."""
    run = run_with_missed_write("n1", "n2", "n3")
    run.fault(family, server, 10, 50, **effect)
    for start in range(1000, 5000, 500):
        run.fault("kill", "n2", start, start + 100)
        run.fault("pause", "n3", start + 200, start + 300)
    roles = (RoleSpan(name, "leader", at * MS, 9000 * MS) for name, at in {"n1": 0, "n2": 1400, "n3": 4900}.items())
    run.servers = replace(run.servers, roles=tuple(roles))
    return run


def main_rows_before(run: RunBuilder, time: int, **options: object) -> list[str]:
    run.rows(**options)
    return [row.cells.as_row.text for row in run.story.main_rows if row.time < time * MS]


CRASH_POINT = FaultLocation(server="n3", site="", operation="rename snapshot.tmp", words="", in_recovery=False)


@pytest.mark.parametrize(
    ("family", "server", "effect", "is_shown"),
    [
        ("files.errors", "n3", {}, True),
        ("files.full", "n1", {}, True),  # It acknowledged the write.
        ("files.errors", "n2", {}, True),
        ("pause", "n2", {}, False),
        ("files.errors", "n3", {"count": 0}, False),
        ("power", "n2", {}, True),
        ("kill", "n1", {"place": replace(CRASH_POINT, server="n1")}, True),
        ("kill", "n1", {}, True),
        ("kill", "n2", {}, False),  # It is neither the last of its kind, nor on a server of the counterexample.
        ("kill", "n3", {}, True),
        ("clock.jump", "n3", {}, True),
        ("admin", "n2", {"count": 0}, True),
    ],
)
def test_an_old_fault_is_shown_if_it_is_the_last_of_its_kind(
    family: str, server: str, effect: dict[str, object], is_shown: bool
) -> None:
    run = run_with_recent_faults(family, server, **effect)
    for start in range(100, 110):  # These are nearer to the counterexample.
        run.fault("packets.delay", "n2", start, 300)
    assert bool(main_rows_before(run, 11)) == is_shown


@pytest.mark.parametrize(
    "failure",
    [
        {},
        {"crashes": (Crash(sentence="n3 crashed", node="n3", time=6000 * MS),)},
        {"liveness": {"promised": True, "met": False, "sentence": "", "since": 6000 * MS}},
    ],
    ids=["wrong response", "crash", "liveness"],
)
@pytest.mark.parametrize(("count", "shown"), [(1, 1), (10, 10), (11, 10), (40, 10)])
def test_up_to_ten_faults_are_shown_on_any_server(failure: dict[str, object], count: int, shown: int) -> None:
    run = run_with_missed_write("n1", "n2", "n3")
    run.operation("c2", "n3", "read", None, 6000, 6010, "fail")
    for start in range(300, 300 + 100 * count, 100):
        run.fault("pause", "n2", start, start + 50)
    rows = main_rows_before(run, 4500, **failure)
    assert rows.count("pause n2") == rows.count("resume n2") == shown


def test_a_truncation_and_a_rare_line_after_a_role_change_are_shown() -> None:
    run = run_with_missed_write("n1", "n2")
    roles = RoleSpan("n1", "leader", 0, 1000 * MS), RoleSpan("n1", "follower", 1000 * MS, 9000 * MS)
    lines = {1010: "following n2", **{at: f"heartbeat {at}" for at in range(1001, 1009)}}
    logs = tuple(LogLine("n1", at * MS, text) for at, text in sorted(lines.items()))
    run.servers = replace(run.servers, roles=roles, logs=(*logs, LogLine("n2", 1020 * MS, "unrelated")))
    run.calls += [FileCall("n1", at * MS, "rename", f"snapshot-{at}.tmp", "snapshot") for at in range(1011, 1019)]
    run.calls.append(FileCall("n1", 1030 * MS, "truncate", "wal", start=64))
    main_rows_before(run, 0)
    shown = [row.cells.as_row.text for row in run.story.main_rows if row.kind in ("log", "file")]
    assert shown == ["log following n2", "truncate wal to 64 bytes"]


def test_a_value_that_was_also_an_earlier_index_is_not_called_unreplicated() -> None:
    run = run_with_missed_write("n1", "n2")
    run.send("n1", "n2", 50, b"REPL x 246 7")
    run.send("n1", "n2", 110, b"REPL x 250 246")
    run.send("n1", "n2", 6000, b'{"x":"246"}')
    run.send("n1", "n2", 300, b'{"x":"246"}', takes=6000)
    run.rows()
    assert not [text for text in run.fields.values() if "no other server" in text or "not found" in text]


def test_another_server_reacts_to_an_administrative_operation() -> None:
    run = run_with_missed_write("n1", "n2")
    run.fault("admin", "n1", 1000, 1010)
    run.servers = replace(run.servers, logs=(LogLine("n2", 1002 * MS, "skipping catch-up"),))
    assert run.rows("log") == ["log skipping catch-up"]


def test_a_log_line_names_the_server_at_an_address() -> None:
    run = RunBuilder("n1", "n2")
    text = "MOVED 10.0.0.2:7000 or localhost:7002, not 10.0.0.21 or localhost:70"
    addresses = {"10.0.0.2": "n2", "localhost:7002": "n2"}
    run.servers = replace(run.servers, addresses=addresses, logs=(LogLine("n1", MS, text),))
    rows = run.rows("log", crashes=(Crash(sentence="n1 crashed", node="n1", time=2 * MS),))
    assert rows == ["log MOVED 10.0.0.2:7000 (n2) or localhost:7002 (n2), not 10.0.0.21 or localhost:70"]


def test_the_restart_after_disk_errors_is_shown() -> None:
    run = run_with_recent_faults("files.full", "n1", restarted=900 * MS)
    assert any("restart n1 after its disk errors" in row for row in main_rows_before(run, 901))


def test_the_restart_of_the_server_that_acknowledged_the_missed_write_is_shown() -> None:
    run = run_with_recent_faults("pause", "n2")
    run.fault("kill", "n1", 210, 220)
    assert main_rows_before(run, 300)[-2:] == ["kill n1", "restart n1"]


def test_a_later_restart_does_not_hide_a_kill_at_a_crash_point() -> None:
    run = run_with_recent_faults("kill", "n3", place=CRASH_POINT)
    run.fault("kill", "n3", 60, 70)
    run.servers = replace(run.servers, logs=(LogLine("n3", 55 * MS, "ignoring snapshot.tmp"),))
    rows = main_rows_before(run, 100)
    assert rows == ["kill n3", "restart n3", "log ignoring snapshot.tmp", "kill n3", "restart n3"]


@pytest.mark.parametrize(
    "failure",
    [
        {},
        {"crashes": (Crash(sentence="n3 crashed", node="n3", time=6000 * MS),)},
        {"liveness": {"promised": True, "met": False, "sentence": "", "since": 6000 * MS}},
    ],
    ids=["wrong response", "crash", "liveness"],
)
def test_disk_errors_come_with_the_line_that_is_unusual_for_a_healthy_disk(failure: dict[str, object]) -> None:
    run = run_with_recent_faults("files.errors", "n3")
    run.fault("files.errors", "n3", 60, 90)
    if "liveness" in failure:
        run.operation("c2", "n3", "read", None, 6000, 6010, "fail")
    lines = {5: "tick 1", 20: "skipped entry 7", 65: "tick 2", 70: "skipped entry 8", 80: "skipped entry 9"}
    later = {5000 + number: f"tick {number}" for number in range(3)}
    logs = (LogLine("n3", at * MS, text) for at, text in (lines | later).items())
    run.servers = replace(run.servers, logs=tuple(logs))
    assert main_rows_before(run, 100, **failure)[-2:] == ["files.errors n3", "log skipped entry 8"]


def test_an_acknowledgement_that_leaves_before_the_sync_is_shown_before_it() -> None:
    run = run_with_missed_write("n1")
    run.calls += [wrote("log"), FileCall("n1", 199 * MS, "sync", "log", is_cut_short=True)]
    run.fault("power", "n1", 190, 2000, stall=20)
    assert run.rows("send", "file")[1:] == ["send ok", "interrupted sync log"]


def test_a_delayed_message_links_to_its_send_and_a_lost_one_is_dropped() -> None:
    run = run_with_missed_write("n1", "n2")
    run.send("n1", "n2", 1, b"old", takes=500)
    run.undelivered.append(replace(run.transfers[-1], sent=2 * MS))
    run.rows()
    send, drop, delivery = (
        each for each in run.trace.events if each.kind == "send" or (each.sender, each.node) == ("n1", "n2")
    )
    assert (drop.kind, delivery.time, delivery.cause, send.sends[0].receipts) == (
        "drop",
        501 * MS,
        send.id,
        (delivery.id,),
    )


def test_the_excerpt_has_a_loop_once_between_faults() -> None:
    run = run_with_missed_write("n1", "n2")
    run.fault("partition", "n1", 1295, 3000)
    for time in range(1000, 2000, 10):
        run.send("n1", "n2", time, b"ping")
    run.rows()
    assert [each.time // MS for each in run.excerpt if each.data == "ping"] == [1000, 1300]


def test_a_long_run_keeps_a_window_the_counterexample_and_an_old_vote() -> None:
    run = run_with_missed_write("n1", "n2")
    for time in range(5000):
        run.send("n1", "n2", time, b"VOTE 3" if time == 1000 else b"APPEND %d" % (10_000 + time))
    run.rows()
    ids, (window,) = {each.id for each in run.trace.events}, run.trace.windows
    assert ids >= {*range(window.first, window.last + 1)} >= {run.trace.failure}
    assert WINDOW_EVENTS < len(ids) < run.trace.total == len(run.transfers) + 4
    assert {"VOTE 3", "APPEND 14999", "write 246"} <= {each.message.data for each in run.trace.events if each.nearby}
    assert len(run.excerpt) == MAX_EXCERPT_ENTRIES
    assert len(run.excerpt) + sum(each.omitted for each in run.excerpt) == len(run.transfers)


def test_the_oracle_notices_invented_and_misleading_rows() -> None:
    run = run_with_missed_write("n1")
    run.fault("kill", "n1", 1000, 2000)
    run.rows()
    events, played = run.trace.events, run.failed().finished
    shifted = [(*events[:n], replace(each, time=each.time + 1), *events[n + 1 :]) for n, each in enumerate(events)]
    for wrong in (*shifted, events[::-1], [each for each in events if each.kind != "heal"]):
        assert mismatches(replace(run.trace, events=wrong), played)


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.skipif(not shutil.which("redis-server"), reason="needs Redis")
def test_every_row_of_real_servers_is_a_recorded_event(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """One store does not sync, and the other replicates late."""
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "helpers" / "single_server")
    found, explained = [], FailedRun.build_trace

    def checked(failed: FailedRun) -> object:
        traces = (explained(replace_data(failed, minimal=minimal)).trace for minimal in (False, True))
        found.append([each for trace in traces for each in mismatches(trace, failed.finished)])
        return explained(failed)

    monkeypatch.setattr(FailedRun, "build_trace", checked)
    for name, faults, time, seeds in (
        ("variants:forgiving", "power,pause,partition", "3s", 32),
        ("redis", "partition,pause,kill", "8s", 4),
    ):
        options = {"mode": "simulated", "faults": faults, "time": time, "rate": 20, "beyond_tolerance": True}
        replay = Recording(None, "", event_log="unknown")  # A replay is not rerun.
        for seed in range(seeds):
            assert not splitbrain.run(name, tmp_path / "run", seed=seed, recording=replay, **options).unwritten
    assert [wrong for wrong in found if wrong] == []
    assert len(found) >= 24


def test_traffic_on_other_keys_is_kept_but_not_listed() -> None:
    run = RunBuilder("n1", "n2")
    run.operation("c0", "n1", "write", 246, 100, 200)
    run.operation("c0", "n1", "write", 357, 300, 400, key="y")
    run.operation("c1", "n2", "read", None, 5000, 5010)
    for time, data in enumerate((b"set y 357", b"set y 357, x 246", b"VOTE 357", b'{"Key":"y"}', b'["x","y"]'), 310):
        run.send("n1", "n2", time, data)
    run.rows()
    unlisted = [each.message.data for each in run.trace.events if each.message and not each.nearby]
    assert unlisted == ["write 357", "set y 357", '{"Key":"y"}', "ok"]


def test_the_write_of_the_expected_value_is_shown_even_if_the_counterexample_omits_it() -> None:
    run = RunBuilder("n1")
    run.operation("c0", "n1", "write", 246, 100, 200)
    run.operation("c0", "n1", "write", 357, 300, 400)
    run.operation("c1", "n1", "read", None, 5000, 5010)
    failed = run.failed()
    verdict = invalid_verdict(failed.finished.history, "stale read", [0, 2])
    verdict = replace_data(verdict, evidence=(replace_data(verdict.evidence[0], answers=("357",)),))
    trace = replace_data(failed, verdicts=[verdict]).build_trace().trace
    assert [each.operation for each in trace.key_events if each.kind == "complete"] == [0, 1, 2]


@pytest.mark.parametrize("faults", [1, 2])
def test_several_required_faults_have_a_timing_note(faults: int) -> None:
    run = run_with_missed_write("n1")
    for number in range(faults):
        run.fault("kill", "n1", 1000 + 500 * number, 1100 + 500 * number)
    run.rows(minimal=True)
    assert ("Timing" in run.fields) == (faults > 1)


@pytest.mark.parametrize(
    ("data", "sent", "claim"),
    [
        (b"set 246", 110, "not found in messages to n3"),
        (b"set 246", 2000, "not found in messages to n2, n3"),
        (b"compressed", 110, None),
    ],
)
def test_conflicting_reads_show_peer_messages_and_unreached_servers(data: bytes, sent: int, claim: str | None) -> None:
    run = RunBuilder("n1", "n2", "n3")
    run.operation("c0", "n1", "write", 246, 100, 6000, "info")
    run.operation("c1", "n1", "read", 246, 1000, 1010)
    run.operation("c2", "n3", "read", None, 5000, 5010)
    run.send("n1", "n2", sent, data)
    run.send("n3", "n1", 1005, b"no value")
    assert run.rows("deliver") == ["no value"]
    assert run.fields.get("Value 246 at the earlier read") == claim


def test_a_crash_shows_the_last_destructive_call_before_the_kill() -> None:
    run = RunBuilder("n1")
    run.calls.append(FileCall("n1", 990 * MS, "rename", "log.new", "log"))
    run.calls += (FileCall("n1", time * MS, "sync", "snapshot.new") for time in range(991, 999))
    run.fault("kill", "n1", 1000, 2000)
    assert "rename log.new → log" in run.rows("file", crashes=(Crash(sentence="gap", node="n1", time=2001 * MS),))
