"""Shrinks a test in which many faults only seem to be required.

That has two causes. In a *chain*, each fault's trigger follows the previous fault, so none can be removed alone. And
any fault may shift the timing of later events, which another seed or a longer neighboring fault can do instead.

`hints.spans` maps each fault id (`unit`) to its start and end. Subtracting `started_at` gives a time of the test.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from msgspec.structs import replace

from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.nemesis.selectors import parts_of, reference_in

from ..definition.test import Test
from .failure_hints import FailureHints
from .guided_passes import MAX_RETAINED_SHARE
from .passes import Candidates, remove_chunks, without_orphans


def unchained_faults(hints: FailureHints) -> Candidates:
    """Replace the references between faults with their recorded outcomes, for as many faults as possible.

        kill at a leader's 7th send after fault 3, until fault 5   →   kill at its first send from 571 ms, for 130 ms

    Unlike a fixed time, the new trigger still fires inside the same handler.
    """
    test = hints.run.test
    independent = {fault.unit: _independent(hints, fault) for fault in _in_start_order(hints) if fault.refers_to}

    def with_chain(units: tuple[int, ...]) -> Test:
        schedule = (fault if fault.unit in units else independent.get(fault.unit, fault) for fault in test.schedule)
        return replace(test, schedule=tuple(schedule))

    yield from remove_chunks(tuple(independent), with_chain)


def fault_subsets(hints: FailureHints) -> Iterator[Test]:
    """Yield tests with far fewer faults: only those of one type, or only one half of the schedule."""
    test = hints.run.test
    effective = {effect.unit for effect in hints.run.record.effects if effect.count}
    faults = [fault for fault in _in_start_order(hints) if fault.unit in effective]
    families = dict.fromkeys(fault.family for fault in reversed(faults))
    by_type = [[fault for fault in faults if fault.family == family] for family in families]
    most_common = sorted(by_type, key=len, reverse=True)[:2]
    half = (len(faults) + 1) // 2
    halves = [faults[start : start + half] for start in (len(faults) - half, half // 2, 0)]
    for subset in (*most_common, *halves):
        if len(subset) <= MAX_RETAINED_SHARE * len(test.schedule):
            yield _with_faults(test, subset)


def with_one_fault_less(hints: FailureHints) -> Iterator[Test]:
    """Yield the test without each fault, and then with each fault extended to replace the next one."""
    test = hints.run.test
    faults = _in_start_order(hints)
    for removed in faults:
        yield _with_faults(test, [fault for fault in faults if fault != removed])
    for first, second in pairwise(faults):
        start, stop = hints.spans[first.unit]
        _, later_stop = hints.spans[second.unit]
        if later_stop > stop:
            extended = replace(first, lasts=later_stop - start, until=None)
            yield _with_faults(test, [extended if fault == first else fault for fault in faults if fault != second])


def _in_start_order(hints: FailureHints) -> list[Fault]:
    """Return the faults that began in the fault phase."""
    begun = (fault for fault in hints.run.test.schedule if fault.unit in hints.spans and not fault.after_heal)
    return sorted(begun, key=lambda fault: hints.spans[fault.unit])


def _with_faults(test: Test, faults: Sequence[Fault]) -> Test:
    """Replace the faults of the fault phase. Those of the startup and the recovery stay."""
    others = (fault for fault in test.schedule if fault.after_heal or fault.in_first_start)
    return replace(test, schedule=without_orphans((*faults, *others)))


def _independent(hints: FailureHints, fault: Fault) -> Fault:
    """Return a fault that starts and ends as this one did in the run, without referring to another fault."""
    record, timing = hints.run.record, hints.run.timing
    effect = next(effect for effect in record.effects if effect.unit == fault.unit)
    start = hints.spans[fault.unit][0] - record.started_at
    targets = ",".join(timing.aimed_at.get(fault.unit, ()))
    at = fault.at
    if isinstance(at, Trigger) and at.moment in ("start", "stop"):
        at = start
    elif isinstance(at, Trigger):
        node = "" if _names_fault(at.node) else at.node
        # The trigger is armed one nanosecond before its event.
        at = replace(at, after=max(0, start - at.wait - 1), n=1, follows=None, node=node)
    on = targets if targets and len(fault.ends) == 1 and _names_fault(fault.on) else fault.on
    return replace(fault, at=at, on=on, lasts=timing.lasted(effect, record.ended_at), until=None)


def _names_fault(selector: str) -> bool:
    return any(reference_in(part).unit is not None for part in parts_of(selector))
