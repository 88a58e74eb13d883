"""Signs of misuse in histories."""

from msgspec.structs import replace
from samples.handmade import build

from splitbrain.checkers.advice.lints import lints
from splitbrain.histories.history import History
from splitbrain.histories.operation import Outcome, Value

type Step = tuple[int, str, Value, Value, Outcome, int, int | None]


def test_a_clean_history_has_no_warnings() -> None:
    assert lints(build([(0, "write", 1, None, "ok", 0, 1), (1, "read", None, 1, "ok", 2, 3)])) == ()
    assert lints(History(())) == ()


def test_warns_about_timeouts_recorded_as_failures() -> None:
    history = build(
        [(0, "write", 1, None, "fail", 0, 1), (1, "read", None, None, "ok", 2, 3)], error="context deadline exceeded"
    )
    [text] = lints(history)
    assert text.startswith('1 operation failed with an indeterminate error (first: operation 0, "context')
    assert lints(history, trust_outcomes=True) == ()


def test_refusals_are_not_timeouts() -> None:
    steps = [(0, "write", 1, None, "fail", 0, 1), (1, "read", None, None, "ok", 2, 3)]
    assert lints(build(steps, error="not leader")) == ()  # type: ignore[arg-type]
    assert lints(build(steps, error="no connection: reset by peer")) == ()  # type: ignore[arg-type]
    assert lints(build(steps, error="no connection to n1: timed out")) == ()
    reads = [(0, "write", 1, None, "ok", 0, 1), (1, "read", None, None, "fail", 2, 3)]
    assert lints(build(reads, error="timed out")) == ()  # type: ignore[arg-type]


def test_warns_if_no_operation_succeeded() -> None:
    assert lints(build([(0, "write", 1, None, "info", 0, 1)])) == (
        "no operation succeeded, so there is nothing to check; check the client errors",
    )


def test_no_success_warning_quotes_the_last_error() -> None:
    (text,) = lints(build([(0, "write", 1, None, "fail", 0, 1)], error="no quorum"))
    assert text.endswith('the last error was "no quorum"')


def test_warns_about_repeated_values() -> None:
    history = build([(0, "write", value % 3, None, "ok", 2 * value, 2 * value + 1) for value in range(20)])
    [text] = lints(history)
    assert text.startswith("17 of 20 writes repeat an earlier value")


def test_warns_if_a_process_continues_after_an_unknown_outcome() -> None:
    first, second = build([(0, "write", 1, None, "info", 0, 1), (1, "read", None, 1, "ok", 2, 3)]).operations
    [text] = lints(History((first, replace(second, process=0))))
    assert text.startswith("process 0 invoked operation 1 although the outcome of its operation 0 is unknown")


def test_warns_if_a_process_overlaps_itself() -> None:
    first, second = build([(0, "write", 1, None, "ok", 0, 5), (1, "read", None, 1, "ok", 2, 3)]).operations
    [text] = lints(History((first, replace(second, process=0))))
    assert "operation 1 although the outcome of its operation 0 came later" in text


def test_warns_if_the_clock_goes_backwards() -> None:
    first, second = build([(0, "write", 1, None, "ok", 0, 5), (1, "read", None, 1, "ok", 6, 7)]).operations
    [text] = lints(History((first, replace(second, invoked=2_000_000, completed=8_000_000))))
    assert text == (
        "the clock went back by 3 ms at operation 1; the checker uses event order, not timestamps, so make sure that "
        "events are listed in the order they happened"
    )


def test_warns_about_failures_with_equal_durations() -> None:
    ends: list[Step] = [
        (process, "write", process, None, "fail", 10 * process, 100_000 + 10 * process) for process in range(3)
    ]
    answered: list[Step] = [(9, "read", None, None, "ok", 200_000 + 2 * each, 200_001 + 2 * each) for each in range(5)]
    assert any("probably by timeout" in text for text in lints(build([*ends, *answered])))
    assert lints(build([*ends, *answered]), paused={0, 1, 2}) == ()
    quick: list[Step] = [(each[0], each[1], each[2], each[3], each[4], each[5], each[5] + 1) for each in ends]
    assert lints(build([*quick, *answered])) == ()
    timed = build([*ends, *answered])
    assert lints(History([replace(each, invoked=0, completed=0) for each in timed.operations])) == ()


def test_warns_about_observed_failed_writes() -> None:
    steps: list[Step] = [(0, "write", 1, None, "fail", 0, 1), (1, "read", None, 1, "ok", 2, 3)]
    [text] = lints(build(steps))
    assert text.startswith("1 operation failed, but its effect was observed (first: operation 0)")
    assert '(first: operation 0, "TRYAGAIN later")' in lints(build(steps, error="TRYAGAIN later"))[0]
    again: list[Step] = [*steps, (2, "write", 1, None, "info", 4, 5)]
    assert not any("effect was observed" in text for text in lints(build(again)))


def test_reads_may_fail_at_a_deadline() -> None:
    ends: list[Step] = [(each, "read", None, None, "fail", 10 * each, 100_000 + 10 * each) for each in range(3)]
    answered: list[Step] = [(9, "read", None, None, "ok", 200_000 + 2 * each, 200_001 + 2 * each) for each in range(5)]
    assert lints(build([*ends, *answered])) == ()
