"""Which fault was active when."""

from collections import Counter
from collections.abc import Iterable

import pytest
from samples.handmade import MS, record

from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.formatting import fault_spans
from splitbrain.reports.formatting.fault_spans import Span, active, describe_span, spans
from splitbrain.reports.formatting.times import TimeFormat


def event(what: str, time: int, unit: int | None = None, fault: str | None = None) -> NemesisEvent:
    return NemesisEvent(what=what, time=time * MS, unit=unit, fault=fault, targets=("s1",) if fault else ())


def spans_of(events: Iterable[NemesisEvent]) -> tuple[Span, ...]:
    return spans(History(nemesis=events))


def test_starts_and_stops_are_paired_by_unit() -> None:
    found = spans_of(
        [event("start", 1, 0, "kill"), event("start", 2, 1, "kill"), event("stop", 3, 1), event("stop", 4, 0, "kill")]
    )
    assert [(span.unit, span.start, span.stop) for span in found] == [(0, 1 * MS, 4 * MS), (1, 2 * MS, 3 * MS)]


def test_heal_ends_only_active_faults() -> None:
    found = spans_of(
        [
            event("start", 1, 0, "kill"),
            event("stop", 2, 0, "kill"),
            event("start", 3, 1, "pause"),
            event("heal", 5),
            event("start", 6, 2, "pause"),
        ]
    )
    assert [span.stop for span in found] == [2 * MS, 5 * MS, None]
    assert describe_span(found[2], TimeFormat()) == "pause s1 (from 0.006 s on)"


def test_a_stop_is_matched_only_with_active_faults(monkeypatch: pytest.MonkeyPatch) -> None:
    """A long run has tens of thousands of faults."""
    compared = Counter[int]()
    ends = fault_spans._ends

    def counting(start: NemesisEvent, stop: NemesisEvent) -> bool:
        compared[stop.time] += 1
        return ends(start, stop)

    monkeypatch.setattr(fault_spans, "_ends", counting)
    number = 50
    found = spans_of(event(what, time, time, "kill") for time in range(number) for what in ("start", "stop"))
    assert [span.stop for span in found] == [time * MS for time in range(number)]
    assert set(compared.values()) == {1}


def test_active_includes_both_ends() -> None:
    found = spans_of([event("start", 2, 0, "kill"), event("stop", 4, 0, "kill")])
    assert [bool(active(found, first * MS, last * MS)) for first, last in ((0, 1), (0, 2), (3, 3), (4, 9), (5, 9))] == [
        False,
        True,
        True,
        True,
        False,
    ]


def test_a_healed_fault_ends_before_the_servers_are_ready() -> None:
    events = [event("start", 1, 0, "partition"), event("heal", 30)]
    effect = Effect(unit=0, family="partition", started=MS, stopped=5 * MS)
    (partition,) = spans(record(effects=[effect]).with_fault_ends(History(nemesis=events)))
    assert partition.stop == 5 * MS
