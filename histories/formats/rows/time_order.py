"""Orders calls and returns by their timestamps."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import groupby
from operator import itemgetter
from typing import Any


def in_time_order(clients: Sequence[Any], calls: Sequence[int], ends: Sequence[int | None]) -> tuple[list[int], bool]:
    """Return an event order that is consistent with the times, and whether it is *coarse*.

    In the order, `n` is the call of operation n, and `~n` is its return. One client's events with equal times stay
    sequential. Otherwise, calls precede returns at equal times, so operations that merely touch are concurrent. If
    several clients each return and call again at the same time, no total order satisfies both rules. The order is then
    coarse, and these clients are ordered arbitrarily.
    """

    def step(event: int) -> tuple[int, int, bool]:
        """Sort one client's tied events: returns of earlier calls, then instantaneous operations, then calls."""
        number = max(event, ~event)
        return 1 if calls[number] == ends[number] else 0 if event < 0 else 2, number, event < 0

    events = [(time, False, number) for number, time in enumerate(calls)]
    events += [(time, True, number) for number, time in enumerate(ends) if time is not None]
    order, coarse = [], False
    for _, group in groupby(sorted(events), key=itemgetter(0)):
        tied = [~number if is_return else number for _, is_return, number in group]
        if len(tied) > 1 and tied[0] >= 0 > tied[-1]:
            by_client, handovers = defaultdict(list), []
            for event in tied:
                by_client[clients[max(event, ~event)]].append(event)
            for own in (sorted(each, key=step) for each in by_client.values()):
                first = next((index for index, event in enumerate(own) if event < 0), len(own))
                last = next((index for index in range(len(own), 0, -1) if own[index - 1] >= 0), 0)
                handovers += [own[first:last]] if first < last else []
            coarse |= len(handovers) > 1
            middle = dict.fromkeys(event for own in handovers for event in own)
            rest = [event for event in tied if event not in middle]
            tied = [*(each for each in rest if each >= 0), *middle, *(each for each in rest if each < 0)]
        order += tied
    return order, coarse
