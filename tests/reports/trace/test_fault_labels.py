"""Reports take a fault's text from its type, so that a new type needs no change to them."""

import pytest

from splitbrain.nemesis.family import FAMILIES, KILLS, STOPS
from splitbrain.nemesis.fault import Effect, FaultLocation
from splitbrain.nemesis.faults.clocks import ClockJump
from splitbrain.reports.metrics.crash_points import describe_locations
from splitbrain.reports.trace.external.faults import InjectedFault, end_event, fault_ends, start_event

NAMED_BY_LOCATION = {"stall"}


def trace_rows(family: str) -> list[str]:
    fault = InjectedFault(0, family, 1, 2, ("n1",), "")
    [end] = fault_ends([fault])[fault]
    return [start_event(fault).text, end_event(end.subject, end.time).text]


def at_crash_point(family: str) -> str:
    point = FaultLocation(server="n1", site="write log", operation="write log", words="at a write", in_recovery=False)
    return describe_locations([Effect(unit=0, family=family, targets=("n1",), place=point)])


@pytest.mark.parametrize(
    ("family", "rows"),
    [
        ("kill", ["kill n1", "restart n1"]),
        ("pause", ["pause n1", "resume n1"]),
        ("power", ["power failure n1", "restart n1"]),
        ("deploy", ["deploy n1", "restart n1"]),
        ("members", ["members n1", "end of members n1"]),
        ("clock.jump", ["clock.jump n1", "end of clock.jump n1"]),
        ("hammer-time", ["hammer-time n1", "end of hammer-time n1"]),  # From another tool's history.
    ],
)
def test_trace_rows(family, rows):
    assert trace_rows(family) == rows


@pytest.mark.parametrize("family", sorted(FAMILIES.keys() - NAMED_BY_LOCATION))
def test_each_type_is_named_and_claims_only_what_it_does(family):
    start, end = trace_rows(family)
    assert start == f"{FAMILIES[family].start_label or family} n1"
    assert end.startswith("end of") or family in STOPS
    assert end != "restart n1" or family in KILLS
    assert end != "resume n1" or family not in KILLS
    assert "killed" not in at_crash_point(family) or family in KILLS


@pytest.mark.parametrize("family", FAMILIES)
def test_the_type_decides_the_order_among_simultaneous_events(family):
    is_late = InjectedFault(0, family, 1, 2, ("n1",), "").ref.stage == "interruption"
    assert is_late == FAMILIES[family].interrupts_server
    assert is_late or family not in (*STOPS, "stall", "admin")


def test_a_new_type_brings_its_labels(monkeypatch):
    class LeapSecond(ClockJump):
        name = "clock.leap"
        start_label = "leap second"
        predicate = "repeated a second"

    monkeypatch.setitem(FAMILIES, LeapSecond.name, LeapSecond())
    assert trace_rows("clock.leap") == ["leap second n1", "end of clock.leap n1"]
    assert at_crash_point("clock.leap") == "n1 repeated a second at a write"
    assert at_crash_point("clock.jump") == "n1 was hit by clock.jump at a write"
