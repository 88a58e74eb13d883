"""Groups of small transactions on two new keys, of which one stays open while the others commit.

    slow      append 1 to x ............ pause ............ read y
    second                read x, append 2 to y
    third                                        append 3 to y

Random transactions rarely interleave like this, because each is shorter than the usual gap between two requests. They
also rarely read a missing row.
"""

from collections.abc import Iterator
from itertools import count
from random import Random
from typing import Final, NamedTuple

from splitbrain.support.units import MILLISECOND

from ..definition.generators import Request

MIN_PAUSE_NS: Final = 10 * MILLISECOND
"""Leaves time for other commits, even at a high request rate."""
MAX_PAUSE_NS: Final = 200 * MILLISECOND
EXISTING_ROWS_SHARE: Final = 0.25
"""The share of groups that begin by writing both keys."""
OPPOSITE_SHARE: Final = 0.75
"""The share of groups whose second transaction conflicts with both steps of the slow one, as a cycle of two needs."""
FOURTH_SHARE: Final = 0.5
"""The share of groups that end with another random transaction, which allows longer cycles."""
SAME_KEY_SHARE: Final = 0.25
"""The share of two-step transactions that use one key twice, as in a lost update or a non-repeatable read."""


def slow_group(write: str, keys: tuple[int, int], pause: int, random: Random) -> Iterator[Request]:
    """Yield the transactions of one group. `write` is "append" for lists and "w" for registers."""
    values = count(1)

    def transaction(accesses: list[_Access], pause: int = 0) -> Request:
        steps = tuple((write, key, next(values)) if is_write else ("r", key, None) for key, is_write in accesses)
        return Request("txn", input=steps, pause=pause)

    if random.random() < EXISTING_ROWS_SHARE:
        yield transaction([_Access(key, is_write=True) for key in keys])

    slow = _random_accesses(keys, 2, random)
    yield transaction(slow, pause)

    if random.random() < OPPOSITE_SHARE:
        yield transaction([_Access(key, not is_write) for key, is_write in random.sample(slow, 2)])
    else:
        yield transaction(_random_accesses(keys, random.randint(1, 2), random))

    # A key may now be two versions ahead of the slow transaction's snapshot.
    yield transaction([_Access(random.choice(keys), is_write=True)])
    if random.random() < FOURTH_SHARE:
        yield transaction(_random_accesses(keys, 2, random))


def random_pause(pace: int, timeout: int, random: Random) -> int:
    """Return a pause in which several requests start, if they are `pace` apart. All times are in nanoseconds.

    It is at most a tenth of the timeout, because other transactions may wait for the slow one's locks.
    """
    uncapped_pause = max(MIN_PAUSE_NS, random.randint(3 * pace, 8 * pace))
    pause = min(uncapped_pause, MAX_PAUSE_NS, timeout // 10)
    return pause - pause % MILLISECOND  # Regression tests show it.


class _Access(NamedTuple):
    key: int
    is_write: bool


def _random_accesses(keys: tuple[int, int], size: int, random: Random) -> list[_Access]:
    has_one_key = random.random() < SAME_KEY_SHARE
    chosen = [random.choice(keys)] * size if has_one_key else random.sample(keys, size)
    return [_Access(key, is_write=random.random() < 0.5) for key in chosen]
