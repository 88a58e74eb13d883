"""The rows and counts of the messages that repeat while a client of external servers is stuck."""

from msgspec.structs import replace
from samples.handmade import MS, build, record
from samples.made_runs import exchange

from splitbrain import History, Invocation
from splitbrain.reports.events.rows import row_of
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.reports.trace.external.observed import ExternalTimeline
from splitbrain.reports.trace.from_programs import trace_of_programs
from splitbrain.reports.traffic.observations import Traffic
from splitbrain.reports.traffic.transfer import Transfer


def calls(caller: str, callee: str, *texts: str, times: range = range(100, 200, 10)) -> list[Transfer]:
    """At each time, the two nodes take turns to send the texts."""
    connection = int.from_bytes(f"{caller}{callee}".encode())
    transfers = []
    for time in times:
        for turn, text in enumerate(texts):
            src, dst = (callee, caller) if turn % 2 else (caller, callee)
            data, sent = text.format(time=time).encode(), (time + turn) * MS
            transfers.append(Transfer(connection, caller, 7000, src, dst, len(data), sent, sent + 1, False, data))
    return transfers


def rows(*transfers: Transfer, exchanges=()) -> list[str]:
    """c0 waits from 100 ms, and is served again at 300 ms."""
    history = build([(0, "read", None, None, "fail", 100, 290), (0, "read", None, None, "ok", 300, 310)])
    named = (replace(event, node="c0") if isinstance(event, Invocation) else event for event in history.events())
    history = History.from_events(named)
    liveness = {"promised": True, "met": False, "sentence": "", "since": 100 * MS}
    servers = ServerRecord(names=("n1", "n2", "n3", "n4"), asked={}, roles=(), logs=())
    run = CheckedRun(record(findings=(), ended_at=500 * MS, liveness=liveness), history, [], servers)
    observed = ExternalTimeline(run, (), Traffic(transfers), exchanges=exchanges)
    trace = trace_of_programs(observed, has_compound_operations=False).trace
    return sorted(row_of(event).line for event in trace.key_events if event.kind == "deliver")


def test_only_the_stuck_clients_wait_is_counted() -> None:
    retries = calls("c0", "n1", "read id={time}", "busy", times=range(0, 400, 10))
    assert rows(*retries, *calls("c1", "n1", "read", "fine")) == ["c0 → n1: read id=100 ×20", "n1 → c0: busy ×20"]


def test_the_search_for_the_leader_has_no_rows() -> None:
    transfers = *calls("c0", "n1", "read", "not the leader"), *calls("c0", "n2", "read")
    exchanges = exchange(0, "n1", "not_leader"), exchange(0, "n2", "unknown")
    assert rows(*transfers, exchanges=exchanges) == ["c0 → n2: read ×10"]


def test_a_single_request_without_a_response_is_shown() -> None:
    assert rows(*calls("c0", "n1", "read", times=range(100, 101))) == ["c0 → n1: read"]


def test_a_greeting_is_omitted_beside_retries() -> None:
    greeting = calls("c0", "n2", "hello", times=range(100, 101))
    assert rows(*greeting, *calls("c0", "n1", "read")) == ["c0 → n1: read ×10"]


def test_a_livelock_is_not_crowded_out_by_heartbeats_or_polls() -> None:
    often = range(100, 200, 2)
    assert rows(
        *calls("n1", "n1", "role", "leader", times=often),
        *calls("n1", "n2", "append", "accepted", times=often),
        *calls("n1", "n3", "append", "accepted", times=often),
        *calls("n1", "n4", "append", "rejected", "snapshot", "accepted"),
    ) == [
        "n1 → n2: append ×50",
        "n1 → n4: append ×10",
        "n1 → n4: snapshot ×10",
        "n2 → n1: accepted ×50",
        "n4 → n1: accepted ×10",
        "n4 → n1: rejected ×10",
    ]
