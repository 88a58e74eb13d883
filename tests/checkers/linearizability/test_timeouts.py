"""The searches that count timed-out updates, against brute force and against the general search."""

from array import array
from collections import Counter
from functools import cache
from random import Random

import pytest
from checker_suite import stale_replica

from splitbrain import History
from splitbrain.checkers.linearizability.engines import kernel, timeouts
from splitbrain.checkers.linearizability.engines.columns import (
    CAS,
    DIFFERS,
    NEVER,
    READ,
    WRITE,
    RegisterColumns,
    Times,
    register_columns,
)
from splitbrain.checkers.linearizability.engines.meter import NO_LIMITS, Limits, StopReason
from splitbrain.checkers.models import by_name

UNBOUNDED = 10**9


def register(seed: int, size: int, values: int, clients: int, timed_out: float, stale: float) -> RegisterColumns:
    """A history in which these shares of updates time out, and of operations see an old value."""
    random, rows, past = Random(seed), [], [0]
    for moment in range(clients, clients + size):
        call, end = 2 * (moment - random.randrange(clients)), 2 * (moment + random.randrange(clients)) + 1
        seen = random.choice(past[-6:]) if random.random() < stale else past[-1]
        kind, new = random.choice((READ, READ, WRITE, CAS)), random.randrange(values)
        expected = random.choice((seen, random.randrange(values)))
        if kind == READ:
            rows.append((call, end, READ, seen, -1))
            continue
        end = NEVER if random.random() < timed_out else end
        is_refused = kind == CAS and expected != seen
        if is_refused and end != NEVER:
            rows.append((call, end, DIFFERS, expected, -1))
        else:
            rows.append((call, end, kind, expected if kind == CAS else -1, new))
        if not is_refused and (end != NEVER or random.random() < 0.7):
            past.append(new)
    calls, ends, kinds, a, b = zip(*rows, strict=True)
    times = Times(array("i", calls), array("i", ends))
    return RegisterColumns(times, array("B", kinds), array("i", a), array("i", b), values, 0)


def brute_force(columns: RegisterColumns) -> bool:
    @cache
    def has_order(value: int, left: frozenset[int]) -> bool:
        first_return = min((columns.times.return_[each] for each in left), default=NEVER)
        steps = ((columns.step(value, each), each) for each in left if columns.times.call[each] < first_return)
        return first_return == NEVER or any(after >= 0 and has_order(after, left - {each}) for after, each in steps)

    return has_order(columns.initial, frozenset(range(len(columns.times))))


def assert_agreement(columns: RegisterColumns, expected: bool | None) -> None:
    """A narrow search may stay undecided. An unbounded one is exact."""
    counters = timeouts.counters_of(columns) or array("Q", [0]) * len(columns.times)
    for width in (1, 2, UNBOUNDED):
        for is_relaxed in (False, True):
            result = timeouts.bounded_search(columns, counters, width, NO_LIMITS, is_relaxed=is_relaxed)
            may_be_undecided = width != UNBOUNDED or (is_relaxed and expected)
            assert result.valid == expected or (result.valid is None and may_be_undecided), (columns, width, is_relaxed)
            assert not result.valid or kernel.is_linearization(columns, result.order), columns


@pytest.mark.sample
@pytest.mark.parametrize("count", [2_000, pytest.param(100_000, marks=[pytest.mark.slow, pytest.mark.long])])
def test_small_histories_agree_with_brute_force(count: int) -> None:
    verdicts = Counter[bool]()
    for seed in range(count):
        columns = register(seed, size=8 + seed % 7, values=2 + seed % 3, clients=1 + seed % 4, timed_out=0.4, stale=0.8)
        expected = brute_force(columns)
        assert_agreement(columns, expected)
        verdicts[expected] += 1
    assert min(verdicts[True], verdicts[False]) > count / 10


def test_longer_histories_agree_with_the_general_search(share: float) -> None:
    """Only longer histories make the relaxed search merge often."""
    for seed in range(round(2_000 * share)):
        columns = register(seed, size=70, values=3 + seed % 3, clients=2 + seed % 4, timed_out=0.25, stale=0.3)
        assert_agreement(columns, kernel.search(columns).valid)


@pytest.mark.slow
def test_counting_decides_histories_on_which_the_general_search_stalls() -> None:
    recorded = (History.from_records(stale_replica.history(Random(seed), 12, 0.04)) for seed in range(6))
    histories = [register_columns(by_name("cas-register"), each.operations) for each in recorded]
    hard = [each for each in histories if kernel.search(each, Limits(configurations=30_000)).valid is None]
    assert hard
    for columns in hard:
        assert timeouts.search(columns, Limits(configurations=5_000_000)).valid is not None
        limited = timeouts.search(columns, Limits(configurations=28_100))
        assert limited.reason is StopReason.CONFIGURATIONS


def test_a_limit_that_suffices_for_the_general_search_still_suffices(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(timeouts, "FIRST_CONFIGURATIONS", 4)
    monkeypatch.setattr(timeouts, "CONFIGURATIONS_PER_OPERATION", 0)
    for seed in range(20):
        columns = register(seed, size=70, values=4, clients=3, timed_out=0.25, stale=0.3)
        general = kernel.search(columns)
        assert timeouts.search(columns, Limits(configurations=general.configurations + 1)).valid == general.valid
