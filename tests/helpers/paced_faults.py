"""Fault schedules for real-time tests, which advance with the clients instead of the clock.

A generated schedule of a second or two may be over before a busy machine has elected a leader. The run is then
inconclusive, because no operation succeeded during a fault.
"""

from splitbrain import SECOND, Fault, Trigger

OPERATIONS_PER_PHASE = 20
"""Several for each client, so that some begin and end within the fault."""

TIME_LIMIT = 120 * SECOND


def paced_faults(*families: str) -> dict[str, object]:
    """Return the keywords of a test whose phases alternate between no fault and one fault on the leader."""
    schedule = [
        Fault(
            unit=unit,
            family=family,
            on="leader",
            shape="isolate" if family == "partition" else "",
            at=_after_phases(2 * unit + 1),
            until=_after_phases(1),  # It counts from the start of the fault.
            lasts=TIME_LIMIT,
        )
        for unit, family in enumerate(families)
    ]
    phases = 2 * len(families) + 1
    return {"schedule": schedule, "operations": phases * OPERATIONS_PER_PHASE, "time": TIME_LIMIT}


def _after_phases(count: int) -> Trigger:
    return Trigger(moment="complete", n=count * OPERATIONS_PER_PHASE)
