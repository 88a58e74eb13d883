"""The key events and the listing for the invariants that course kits check."""

import pytest
from msgspec.structs import replace
from samples.handmade import MS, build, record

from splitbrain.reports.events.schema import IMPORTANT, Call, Function, KeyEventReason, Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import Finding
from splitbrain.reports.model.server_record import RoleSpan, ServerRecord
from splitbrain.reports.trace.external import refs
from splitbrain.reports.trace.external.builder import Highlights, TraceBuilder
from splitbrain.reports.trace.external.key_events import failure_events
from splitbrain.reports.trace.external.observed import ExternalTimeline
from splitbrain.reports.trace.listing import Filter, listing
from splitbrain.reports.traffic.observations import Traffic
from splitbrain.reports.traffic.transfer import Transfer

BLOCKED = Finding(monitor="handlers-return", sentence="blocked", node="n1", time=900 * MS, stack=("raft.go:429",))


def timeline(*messages: tuple[int, str, str], **server_fields) -> ExternalTimeline:
    """Each message is a time in milliseconds, a sender and a receiver."""
    transfers = [
        Transfer(time, src, 7000, src, dst, 4, time * MS, time * MS + 1, False, b"call") for time, src, dst in messages
    ]
    servers = replace(ServerRecord(names=("n1", "n2", "n3"), asked={}, roles=(), logs=()), **server_fields)
    run = CheckedRun(record(findings=(BLOCKED,), ended_at=BLOCKED.time), build([]), [], servers)
    return ExternalTimeline(run, (), Traffic(transfers))


def blocked_trace() -> Trace:
    """n1 sends its last message to a peer at 25 ms."""
    inbound = [(time, "n2", "n1") for time in range(10, 100, 10)]
    observed = timeline(*sorted([*inbound, (15, "n1", "n2"), (25, "n1", "n3"), (26, "c0", "n1"), (75, "n1", "c0")]))
    return TraceBuilder(observed, Highlights(list(failure_events(observed)))).trace()


def delivery_times(trace: Trace) -> list[int]:
    return [event.time // MS for event in trace.key_events if event.kind == "deliver"]


def listed(trace: Trace, **event_fields) -> str:
    """Return the listing, after giving each event the function `handle` and these fields."""
    events = tuple(replace(event, code=(Call(function=0, lines=(1,)),), **event_fields) for event in trace.events)
    trace = replace(trace, events=events, functions=(Function("raft.go", "handle", 1, ("func handle() {}",)),))
    return "\n".join(line.text for line in listing(trace, Filter(), 120))


def test_a_blocked_server_shows_the_messages_around_its_last_send() -> None:
    assert delivery_times(blocked_trace()) == [20, 30, 40]


def test_the_listing_does_not_repeat_the_stack() -> None:
    assert "raft.go:429" not in listed(blocked_trace())


def test_only_the_blocked_servers_source_is_listed() -> None:
    trace = blocked_trace()
    functions = tuple(Function("raft.go", name, 1, (f"func {name}()",)) for name in ("reply", "Make"))
    first, second, *rest = trace.key_events
    own = replace(first, code=(Call(function=0, lines=(1,)),), executed_by="n1")
    other = replace(second, code=(Call(function=1, lines=(1,)),), executed_by="n3")
    lines = listing(replace(trace, events=(own, other, *rest), functions=functions), Filter(), 120)
    assert [line.text.split()[-1] for line in lines if "func " in line.text] == ["reply()"]


@pytest.mark.parametrize(("is_polled", "times"), [(False, [20]), (True, [])])
def test_an_announced_election_shows_the_winners_last_peer_message(is_polled: bool, times: list[int]) -> None:
    leader = RoleSpan("n2", "leader", 25 * MS, BLOCKED.time)
    messages = (10, "n1", "n2"), (20, "n3", "n2"), (22, "c0", "n2"), (23, "n3", "n1"), (30, "n1", "n2")
    observed = timeline(*messages, roles=(leader,), roles_are_polled=is_polled)
    highlights = Highlights([(refs.role(leader), KeyEventReason("leader change", IMPORTANT))])
    assert delivery_times(TraceBuilder(observed, highlights).trace()) == times
