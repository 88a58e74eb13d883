"""The engines of the kernel, the Porcupine port and an oracle that tries every order must agree."""

import random
import signal
import threading
from array import array
from itertools import accumulate

import pytest
from msgspec.structs import replace
from oracles.agreement import by_porcupine, check, check_kernel, is_linearization
from oracles.random_columns import Shape, final_states, histories, is_linearizable, medium, prefix

from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.linearizability.engines.columns import (
    CAS,
    DIFFERS,
    NEVER,
    READ,
    WRITE,
    RegisterColumns,
    Times,
    ordered_events,
)
from splitbrain.checkers.linearizability.engines.meter import LimitReachedError, Limits, StopReason
from splitbrain.checkers.linearizability.engines.search_result import ALL_RULES, PruningRule, SearchMethod

EVERY_WAY = (SearchMethod.DEPTH, SearchMethod.BREADTH, SearchMethod.ALL)


@pytest.mark.slow_except("few-1")
@pytest.mark.parametrize("part", range(4))
def test_tiny_histories_agree_with_brute_force(part: int, share: float) -> None:
    seen = {True: 0, False: 0}
    for columns in histories(f"tiny {part}", round(5_000 * share)):
        expected = is_linearizable(columns)
        check_kernel(columns, expected)
        assert by_porcupine(columns) is expected
        seen[expected] += 1
    assert min(seen.values()) > 800 * share


def test_medium_histories_agree_with_porcupine(share: float) -> None:
    seen = {True: 0, False: 0}
    for columns in histories("medium", round(2_000 * share), medium):
        expected = by_porcupine(columns)
        check_kernel(columns, expected)
        seen[expected] += 1
    assert min(seen.values()) > 400 * share


@pytest.mark.slow
def test_segment_search_finds_violations() -> None:
    found = 0
    for columns in histories("stuck", 1_000, medium):
        answer = kernel.search(columns, stall_threshold=1)
        if answer.method is SearchMethod.SEGMENT:
            assert answer.valid is False
            assert not by_porcupine(columns)
            assert answer.operation is not None
            assert answer.since is not None
            assert columns.times.return_[answer.operation] != NEVER
            found += 1
    assert found > 40


def rows_of(columns: RegisterColumns, *kinds: int) -> list[int]:
    return [row for row, kind in enumerate(columns.kind) if kind in kinds]


def test_zones_decide_every_register_whose_values_are_written_once() -> None:
    """Only a compare-and-set that returned False, or that keeps its value, may still need a search."""
    decided = {True: 0, False: 0}
    for columns in histories("zones", 2_000):
        values = [columns.initial, *(columns.b[row] for row in rows_of(columns, WRITE, CAS))]
        keeps_a_value = any(columns.a[row] == columns.b[row] for row in rows_of(columns, CAS))
        answer = kernel.zones(columns)
        if len({*values}) < len(values) or keeps_a_value:
            assert answer is None, columns
        elif not rows_of(columns, DIFFERS):
            assert answer is not None, columns
            expected = is_linearizable(columns)
            check(columns, answer, expected)
            decided[expected] += 1
    assert min(decided.values()) > 100


def test_tightening_keeps_only_timeouts_that_can_have_been_observed() -> None:
    omitted = 0
    for columns in histories("observed", 2_000):
        call, end = columns.times.call, columns.times.return_
        needed = {row for row in range(len(end)) if end[row] != NEVER}
        while observed := {
            update
            for update in {*rows_of(columns, WRITE, CAS)} - needed
            for observer in needed.intersection(rows_of(columns, READ, CAS, DIFFERS))
            if call[update] <= end[observer]
            and (columns.kind[observer] == DIFFERS or columns.a[observer] == columns.b[update])
        }:
            needed |= observed
        _, kept = kernel.tightened(columns)
        assert list(kept) == sorted(needed), columns
        omitted += len(end) - len(kept)
    assert omitted > 500


def test_tightening_puts_the_only_writer_of_a_value_before_its_readers() -> None:
    narrowed = 0
    for columns in filter(is_linearizable, histories("narrowed", 2_000)):
        smaller, kept = kernel.tightened(columns)
        call, end = smaller.times.call, smaller.times.return_
        for reader in rows_of(smaller, READ, CAS):
            writers = [row for row in rows_of(smaller, WRITE, CAS) if smaller.b[row] == smaller.a[reader]]
            if len(writers) == 1 and smaller.a[reader] != smaller.initial:
                assert call[writers[0]] <= call[reader], columns
                assert end[writers[0]] <= end[reader], columns
        narrowed += any(end[row] < columns.times.return_[original] for row, original in enumerate(kept))
    assert narrowed > 100


def test_is_linearization_accepts_exactly_the_valid_orders() -> None:
    choose = random.Random("verify")
    seen = {True: 0, False: 0}
    for columns in histories("verify", 2_000):
        order = list(kernel.search(columns).order) or list(range(len(columns.kind)))
        for change in range(4):
            changed = list(order)
            if change == 1:
                choose.shuffle(changed)
            elif change == 2:
                changed.insert(choose.randrange(len(order) + 1), choose.randint(-1, len(columns.kind)))
            elif change == 3:
                changed.pop(choose.randrange(len(order)))
            inside = set(changed) <= set(range(len(columns.kind)))
            expected = inside and is_linearization(columns, changed)
            assert kernel.is_linearization(columns, changed) is expected, (columns, changed)
            seen[expected] += 1
    assert min(seen.values()) > 1_500


@pytest.mark.sample
def test_all_pruning_rule_combinations_agree_with_brute_force() -> None:
    for number, columns in enumerate(histories("rules", 1_600)):
        expected = is_linearizable(columns)
        rules = PruningRule(number % 32)
        for way in (SearchMethod.DEPTH, SearchMethod.BREADTH):
            check(columns, kernel.search(columns, rules=rules, method=way), expected)


@pytest.mark.slow
def test_the_shortest_prefix_that_fails_and_the_states_before() -> None:
    found = 0
    for columns in histories("prefix", 2_000):
        if is_linearizable(columns):
            continue
        events = ordered_events(columns.times)
        ends = (end for end, event in enumerate(events) if event < 0)
        end = next(end for end in ends if not is_linearizable(prefix(columns, events[: end + 1])))
        possible = final_states(prefix(columns, events[:end]))
        for way in EVERY_WAY:
            answer = kernel.search(columns, rules=ALL_RULES & ~PruningRule.LIVE, method=way, stall_threshold=1)
            assert answer.valid is False
            assert answer.operation == ~events[end]
            if answer.method is SearchMethod.BREADTH:
                assert answer.states
                assert set(answer.states) <= possible
        found += 1
    assert found > 400


@pytest.mark.slow
def test_open_and_crashed_operations_may_exceed_the_word_size() -> None:
    wide = Shape(size=400, values=0, clients=150, crash=0.5, wrong=0, unique=True, cas=False, ties=False)
    decided = {True: 0, False: 0}
    for wrong in (0, 0.01):
        for columns in histories(f"wide {wrong}", 8, lambda _, wrong=wrong: replace(wide, wrong=wrong)):
            ends = columns.times.return_
            changes = (-1 if event < 0 else int(ends[event] != NEVER) for event in ordered_events(columns.times))
            assert max(accumulate(changes)) > 64
            assert sum(kind == WRITE and end == NEVER for kind, end in zip(columns.kind, ends, strict=True)) > 64
            expected = kernel.zones(columns)
            assert expected is not None
            for way in (SearchMethod.DEPTH, SearchMethod.BREADTH):
                answer = kernel.search(columns, Limits(configurations=1_000), method=way)
                assert answer.valid in (None, expected.valid)
                assert not answer.valid or is_linearization(columns, answer.order)
                if answer.valid is not None:
                    decided[answer.valid] += 1
    assert min(decided.values()) >= 5


@pytest.mark.parametrize("way", EVERY_WAY)
def test_search_stops_at_each_limit(way: SearchMethod) -> None:
    hard = Shape(size=400, values=5, clients=40, crash=0.02, wrong=0, unique=False, cas=True, ties=False)
    (columns,) = histories("hard", 1, lambda _: hard)
    answer = kernel.search(columns, Limits(configurations=50), method=way)
    assert (answer.valid, answer.reason) == (None, StopReason.CONFIGURATIONS)
    assert answer.operation is not None
    assert answer.configurations <= 50
    assert kernel.search(columns, Limits(seconds=0), PruningRule.GREEDY, way).reason is StopReason.TIME
    assert kernel.search(columns, Limits(stop=bytearray(b"\1")), PruningRule.GREEDY, way).reason is StopReason.STOPPED


@pytest.mark.parametrize("way", [SearchMethod.DEPTH, SearchMethod.BREADTH])
def test_memory_is_limited(way: SearchMethod) -> None:
    hard = Shape(size=60, values=5, clients=30, crash=0, wrong=0.5, unique=False, cas=True, ties=False)
    (columns,) = histories("memory", 1, lambda _: hard)
    answer = kernel.search(columns, Limits(bytes=500_000, configurations=1_000_000), PruningRule(0), way)
    assert (answer.valid, answer.reason) == (None, StopReason.MEMORY)


@pytest.mark.slow
def test_thousands_of_crashed_operations_take_little_memory() -> None:
    """Configurations differ in the use of a few of them, and only these are held for each."""
    long = Shape(size=20_000, values=0, clients=5, crash=0.2, wrong=0, unique=True, cas=False, ties=False)
    (columns,) = histories("long", 1, lambda _: long)
    assert sum(each == NEVER for each in columns.times.return_) > 2_000
    answer = kernel.search(columns, Limits(bytes=20_000_000))
    assert answer.valid
    assert is_linearization(columns, answer.order)


ENDLESS = Shape(size=3_000, values=5, clients=60, crash=0.1, wrong=0.2, unique=False, cas=True, ties=False)


def test_a_search_is_ended_by_another_thread() -> None:
    """Which shows that native code lets other threads run, too."""
    (columns,) = histories("endless", 1, lambda _: ENDLESS)
    limits = Limits()
    stopper = threading.Timer(0.02, limits.stop.__setitem__, (0, 1))
    stopper.start()
    assert kernel.search(columns, limits, PruningRule(0)).reason is StopReason.STOPPED


def test_a_search_is_interrupted_by_a_signal() -> None:
    (columns,) = histories("endless", 1, lambda _: ENDLESS)

    def interrupt(_number: int, _frame: object) -> None:
        raise KeyboardInterrupt

    before = signal.signal(signal.SIGALRM, interrupt)
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.02)
        with pytest.raises(KeyboardInterrupt):
            kernel.search(columns, Limits(), PruningRule(0))
    finally:
        signal.signal(signal.SIGALRM, before)


def test_each_kernel_function_respects_its_limits() -> None:
    shape = Shape(size=2_000, values=0, clients=5, crash=0, wrong=0, unique=True, cas=False, ties=False)
    (columns,) = histories("limits", 1, lambda _: shape)
    answer = kernel.zones(columns)
    assert answer is not None
    late = Limits(seconds=0)
    stopped = kernel.zones(columns, late)
    assert stopped is not None
    assert (stopped.valid, stopped.reason) == (None, StopReason.TIME)
    for part in (
        lambda: kernel.tightened(columns, late),
        lambda: kernel.is_linearization(columns, answer.order, late),
    ):
        with pytest.raises(LimitReachedError):
            part()


def test_invalid_columns_are_rejected() -> None:
    good = RegisterColumns(Times(array("i", [0]), array("i", [1])), array("B", [0]), array("i", [0]), array("i"), 1, 0)
    with pytest.raises(ValueError, match="different lengths"):
        kernel.search(good)
    with pytest.raises(ValueError, match="out of range"):
        kernel.search(replace(good, a=array("i", [7]), b=array("i", [0])))
    with pytest.raises(ValueError, match="before its call"):
        kernel.zones(replace(good, b=array("i", [0]), times=Times(array("i", [5]), array("i", [1]))))
    with pytest.raises(ValueError, match="wrong type"):
        kernel.search(replace(good, b=memoryview(b"12345678")[1:5]))


def test_an_empty_history_is_linearizable() -> None:
    none = RegisterColumns(Times(array("i"), array("i")), array("B"), array("i"), array("i"), 1, 0)
    check_kernel(none, expected=True)
