"""The table of a lost or duplicated write shows its client's attempts, and the messages that did not replicate it."""

from dataclasses import replace as replace_data
from pathlib import Path

import pytest
from msgspec.structs import replace
from samples.handmade import MS, invalid_verdict
from samples.made_runs import RunBuilder
from traced import needs_tracer

import splitbrain
from splitbrain.bench.checking.runs.responses.record import responses_in_counterexamples
from splitbrain.reports.model.server_record import LogLine
from splitbrain.reports.traffic.transfer import Disconnect
from splitbrain.systems.stores.exchange import Exchange


def run_with_append(result: str) -> RunBuilder:
    """c0 appends 17 from 100 to 900 ms, without any traffic so far. Eight other appends and a read follow."""
    run = RunBuilder("n1", "n2", "n3")
    run.operation("c0", "n1", "append", "17 ", 100, 900)
    run.transfers.clear()
    for number in range(20, 28):
        run.operation("c1", "n1", "append", f"{number} ", number * 100, number * 100 + 5)
        result += f"{number} "
    run.operation("c2", "n2", "read", result, 5000, 5010)
    return run


def exchange(run: RunBuilder, server: str, time: int, request: str, response: str, takes: int = 1) -> None:
    run.send("c0", server, time, request.encode(), connection=time)
    run.send(server, "c0", time + takes, response.encode(), connection=time)


def drop_last(run: RunBuilder) -> None:
    run.undelivered.append(run.transfers.pop())


def table(run: RunBuilder, *kinds: str) -> list[str]:
    run.rows()
    kinds = kinds or ("send", "deliver", "drop", "disconnect")
    return [row.cells.as_row.line for row in run.story.main_rows if row.kind in kinds]


def test_a_duplicate_shows_both_deliveries_and_the_reset_between_them() -> None:
    run = run_with_append("17 17 ")
    exchange(run, "n1", 100, "add 17_", "OK")
    drop_last(run)
    exchange(run, "n1", 800, "add 17_", "OK")
    run.disconnects.append(Disconnect(100, "c0", "n1", 102 * MS, "reset"))
    run.disconnects += (Disconnect(time, "c0", "n2", time * MS, "refused") for time in (200, 300))
    run.disconnects.append(Disconnect(800, "c0", "n1", 802 * MS, "closed locally"))
    assert table(run) == [
        "c0 → n1: add 17_ (request 1 of 4)",
        "n1 → c0: dropped OK",
        "c0: connection to n1 reset",
        "c0: connection to n2 refused (request 2 of 4; 1 more like it)",
        "c0 → n1: add 17_ (request 4 of 4)",
        "n1 → c0: OK",
    ]


@pytest.mark.parametrize(("retried", "note"), [(100, ""), (300, " (after 200 ms without a response)")])
def test_a_timeout_is_distinguished_from_a_broadcast(retried: int, note: str) -> None:
    run = run_with_append("17 17 ")
    run.send("c0", "n2", 100, b"add 17_", takes=0.05)
    exchange(run, "n1", retried, "add 17_", "OK")
    assert table(run) == ["c0 → n2: add 17_", f"c0 → n1: add 17_{note}", "n1 → c0: OK"]


def test_many_redirects_hide_neither_an_unusual_response_nor_the_fault() -> None:
    run = run_with_append("17 17 ")
    for time in range(100, 800, 10):
        response = "ErrVersion" if time == 400 else "ErrWrongLeader"
        exchange(run, f"n{time % 3 + 1}", time, f"add 17_ id={time}", response)
    exchange(run, "n1", 800, "add 17_ id=800", "OK")
    run.fault("partition", "n3", 50, 3000)
    rows = table(run)
    assert rows[0] == "c0 → n2: add 17_ id=100 (request 1 of 71; 22 more like it)"
    assert [row.split()[-1] for row in rows[1::2]] == [*["ErrWrongLeader"] * 3, "ErrVersion", "OK"]
    assert len(table(run, "fault", "heal")) == 2


def test_a_lost_append_shows_its_own_response_and_its_undelivered_copies() -> None:
    run = run_with_append("")
    exchange(run, "n1", 100, "add 17_", "Server.java:88 Reply\trO0AB" + "x" * 900, takes=700)
    for time in (110, 120, 130):
        run.send("n1", "n2", time, b"forward 17_")
        drop_last(run)
    run.send("n1", "n3", 140, b"forward 17_", takes=6000)
    assert table(run) == [
        "c0 → n1: add 17_",
        "n1 → n2: dropped forward 17_ (2 more with this value)",
        "n1 → n3: send forward 17_ (not delivered before the failure)",
        "n1 → c0: Server.java:88 Reply",
    ]
    assert run.fields['Value "17 " at the acknowledgement'] == "received by no other server"


def test_a_lost_append_shows_the_failed_connection_to_a_replica() -> None:
    run = run_with_append("")
    exchange(run, "n1", 100, "add 17_", "OK", takes=700)
    run.disconnects += (Disconnect(time, "n1", "n2", time * MS, "refused") for time in (50, 200, 300))
    assert table(run) == ["n1: connection to n2 refused"]


@pytest.mark.parametrize("outcome", ["ok", "info"])
def test_a_lost_append_shows_the_snapshot_that_lacked_it(outcome: str) -> None:
    run = RunBuilder("n1", "n2")
    run.operation("c2", "n1", "append", "11 ", 10, 20, outcome=outcome)
    run.operation("c0", "n1", "append", "23 ", 100, 200)
    run.operation("c1", "n2", "read", "11 ", 5000, 5010)
    run.send("n1", "n2", 50, b"state 11 .", takes=900)
    run.send("n1", "n2", 150, b"state 11 23 .")
    assert table(run)[-1] == 'n1 → n2: state 11 . (sent 900 ms earlier) (has "11 ", but not "23 ")'


def test_a_value_that_the_search_cannot_recognize_is_not_called_absent() -> None:
    run = RunBuilder("n1", "n2")
    run.operation("c0", "n1", "write", "old", 10, 20)
    run.operation("c0", "n1", "write", "7", 100, 200)
    run.operation("c1", "n2", "read", "old", 5000, 5010)
    run.send("n1", "n2", 150, b"log old 7")
    assert not any("but not" in row for row in table(run))


def test_only_the_lost_append_is_followed() -> None:
    run = run_with_append("")
    for number in (17, *range(20, 28)):
        run.send("c0" if number == 17 else "c1", "n1", number * 100, b"add %d_" % number)
        run.send("n1", "n2", number * 100 + 2, b"forward %d_" % number)
    run.rows()
    (flow,) = run.story.trails
    assert '"17 "' in flow.heading


def test_a_lost_append_shows_the_messages_between_serving_groups() -> None:
    run = run_with_append("")
    run.send("n1", "n2", 4000, b"shard {}")
    run.send("n3", "n2", 4100, b"configuration")
    run.servers = replace(run.servers, groups={"n1": "a", "n2": "b", "n3": "controller"})
    trace = run.failed().build_trace().trace
    assert [event.message.data for event in trace.key_events if event.message] == ["shard {}"]


def test_a_response_on_an_abandoned_connection_belongs_to_no_attempt() -> None:
    run = run_with_append("")
    exchange(run, "n1", 10, "add 16_", "OK", takes=500)
    drop_last(run)
    exchange(run, "n1", 100, "add 17_", "stored locally", takes=700)
    assert table(run) == ["c0 → n1: add 17_", "n1 → c0: stored locally"]


def test_a_batch_is_shown_from_the_message_with_the_value() -> None:
    run = run_with_append("")
    exchange(run, "n1", 100, "add 17_", "OK", takes=700)
    lines = (b"Server.java:%d Forward(Append(key=x, value=%d_))\trO0ABxyz\n" % (n, n) for n in range(10, 18))
    run.send("n1", "n2", 110, b"".join(lines))
    drop_last(run)
    assert table(run) == ["n1 → n2: dropped … Server.java:17 Forward(Append(key=x, value=17_))"]


def test_a_late_response_to_an_earlier_request_is_shown() -> None:
    run = run_with_append("")
    run.send("c0", "n1", 100, b"add 17_ id=2")
    drop_last(run)
    run.send("n1", "c0", 50, b"OK id=1", takes=850)
    assert table(run) == ["c0 → n1: dropped add 17_ id=2", "n1 → c0: OK id=1 (sent 850 ms earlier)"]


def test_a_retry_between_servers_is_shown() -> None:
    run = run_with_append("17 17 ")
    exchange(run, "n1", 100, "add 17_", "OK", takes=700)
    for time in (110, 500):
        run.send("n1", "n2", time, b"forward 17_")
    assert table(run) == ["n1 → n2: forward 17_"] * 2


def test_a_duplicate_shows_the_snapshot_among_its_retries() -> None:
    run = run_with_append("17 17 ")
    exchange(run, "n1", 100, "add 17_", "OK")
    for time, message in enumerate([b"append 17_"] * 3 + [b"snapshot 9_17_"], 200):
        run.send("n1", "n2", time, message, connection=1)
    assert [row for row in table(run) if "n2" in row] == [*["n1 → n2: append 17_"] * 2, "n1 → n2: snapshot 9_17_"]


def test_a_delayed_copy_that_overwrites_a_register_is_shown() -> None:
    run = RunBuilder("n1")
    run.operation("c0", "n1", "write", 17, 100, 400)
    run.send("c0", "n1", 100, b"write 17", takes=2000, connection=1)
    run.transfers[0] = replace(run.transfers[0], sent=398 * MS, arrived=398 * MS)
    run.operation("c1", "n1", "write", 28, 1000, 1010)
    run.operation("c2", "n1", "read", 17, 5000, 5010)
    assert table(run)[-1] == "c0 → n1: write 17 (sent 2.00 s earlier)"


def test_log_lines_without_words_are_omitted() -> None:
    run = run_with_append("17 17 ")
    run.servers = replace(run.servers, logs=tuple(LogLine("n1", 200 * MS, text) for text in ("reset", "^^^", "---")))
    assert run.rows("log") == ["log reset"]


def test_the_conclusions_and_raw_responses_concern_the_expected_value() -> None:
    run = RunBuilder("n1", "n2")
    run.operation("c0", "n1", "write", 17, 100, 200)
    run.operation("c0", "n1", "write", 28, 300, 400)
    run.operation("c1", "n2", "read", None, 5000, 5010)
    failed = run.failed()
    verdict = invalid_verdict(failed.finished.history, "stale read", [0, 2])
    verdicts = [replace_data(verdict, evidence=(replace_data(verdict.evidence[0], answers=("28",)),))]
    summary = replace_data(failed, verdicts=verdicts).build_trace().summary
    assert list(dict(summary.conclusions)) == ["Value 28 at the acknowledgement"]

    raw = Exchange(operation=1, kind="write", key="x", server="n1", request="set x 28", text="OK", meaning="ok")
    finished = replace_data(failed.finished, summary=replace_data(failed.finished.summary, exchanges=(raw,)))
    assert responses_in_counterexamples(finished, verdicts) == (raw,)


def test_the_raw_responses_include_each_write_of_an_expected_value() -> None:
    run = RunBuilder("n1", "n2")
    run.operation("c0", "n1", "write", 12, 100, 200)
    run.operation("c1", "n1", "write", 14, 300, 460)
    run.operation("c2", "n1", "write", 15, 310, 410)
    run.operation("c0", "n2", "read", 12, 500, 510)
    finished = run.failed().finished
    verdict = invalid_verdict(finished.history, "stale read", [0, 2, 3])
    verdicts = [replace_data(verdict, evidence=(replace_data(verdict.evidence[0], answers=("14", "15")),))]
    raw = tuple(
        Exchange(operation=index, kind="write", key="x", server="n1", request="", text="", meaning="ok")
        for index in range(4)
    )
    finished = replace_data(finished, summary=replace_data(finished.summary, exchanges=raw))
    assert responses_in_counterexamples(finished, verdicts) == raw


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("store", "ending"), [("reset", "reset"), ("close", "closed by the peer"), ("ignore", "closed locally")]
)
def test_the_retry_of_a_real_client_library(
    store: str, ending: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = Path(__file__).parents[2] / "helpers" / "retrying"
    monkeypatch.syspath_prepend(folder)
    monkeypatch.setenv("SPLITBRAIN_SOURCE", str(folder))
    result = splitbrain.run(f"retry_stores:{store}", tmp_path / "run", seed=1, faults="none", clients=1, operations=60)
    rows = result.record.story.main_rows
    first, end, second, response = (row.cells for row in rows if row.kind in ("deliver", "disconnect"))
    assert first.payload.startswith("append")
    assert (end.label, second.payload, response.payload) == (f"connection to n1 {ending}", first.payload, r"OK\n")
    assert ("without a response" in second.note) == (store == "ignore")
