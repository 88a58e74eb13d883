"""How clients were served under faults, and when faults were in force."""

from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.metrics.fault_phase import SLICE_COUNT, count_by_slice, fault_activity, fault_phase_end


def effect(started: int | None, stopped: int | None, family: str = "kill") -> Effect:
    return Effect(unit=0, family=family, started=started, stopped=stopped, targets=("s1",), count=1)  # type: ignore[arg-type]


def history(succeeds: range, times: range = range(200)) -> History:
    """An operation at each of the times, of which some succeed."""
    events: list[Event] = []
    for number, time in enumerate(times):
        events.append(Invocation(operation=number, process=number, f="read", time=time))
        outcome = "ok" if time in succeeds else "info"
        events.append(Completion(operation=number, process=number, outcome=outcome, time=time))  # type: ignore[arg-type]
    return History.from_events(events)


def test_low_availability_under_faults_is_detected() -> None:
    faults = [effect(0, 50), effect(60, None)]
    for succeeds, parts, hardly in ((range(0), 0, True), (range(8), 1, True), (range(50, 90), 4, False)):
        found = count_by_slice(history(succeeds), faults, 200)
        assert found is not None
        assert (found.served_slices, found.is_barely_served) == (parts, hardly)
        assert sum(found.invoked) == 200
        assert len(found.succeeded) == SLICE_COUNT


def test_a_run_with_few_operations_needs_one_success() -> None:
    for succeeds, hardly in ((range(0), True), (range(1), False)):
        found = count_by_slice(history(succeeds, range(5)), [effect(0, None)], 200)
        assert found is not None
        assert found.is_barely_served is hardly
    nothing = count_by_slice(history(range(0), range(5)), [effect(100, None)], 200)
    assert nothing is not None
    assert not nothing.is_barely_served, "nobody asked for anything"


def test_the_time_that_healing_takes_does_not_count() -> None:
    quick = count_by_slice(history(range(8)), [effect(0, None)], 200)
    slow = count_by_slice(history(range(8)), [effect(0, None)], 2_000)
    assert quick == slow
    assert slow is not None
    assert slow.is_barely_served
    assert fault_phase_end(history(range(8)), 200) == fault_phase_end(history(range(8)), 2_000) == 200


def test_only_the_time_from_the_first_fault_to_heal_counts() -> None:
    found = count_by_slice(history(range(100)), [effect(100, 150)], 200)
    assert found is not None
    assert found.served_slices == 0
    assert count_by_slice(history(range(100)), [effect(None, None)], 200) is None
    assert count_by_slice(history(range(100)), [], 200) is None


def test_active_fault_duration() -> None:
    assert fault_activity([effect(10, 30), effect(20, 40), effect(70, None)], 100) == (60, 30)
    assert fault_activity([effect(10, 20, "crash")], 100) == (0, 100), "who has stopped for good is missing ever after"
    assert fault_activity([effect(50, 60), effect(0, 80)], 100) == (80, 20)
    assert fault_activity([effect(60, 95)], 100, first=50) == (35, 10), (
        "the start of the servers is no part of the phase"
    )
    assert fault_activity([], 100) == (0, 100)
