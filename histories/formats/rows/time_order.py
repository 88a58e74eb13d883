"""The order of calls and returns that are known by their times alone."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import groupby
from operator import itemgetter
from typing import Any


def in_time_order(clients: Sequence[Any], calls: Sequence[int], ends: Sequence[int | None]) -> tuple[list[int], bool]:
    """The events in an order that their times allow (`n` is the call of operation n, `~n` its return), and `coarse`.

    What one client does at one time is in sequence. Else calls come before returns at equal times: two operations of
    which one ends when the other begins count as concurrent, since the clock cannot tell which came first. Where
    several clients return and call again at one time, no order of events says only that. Then the order is coarse, and
    one of these clients comes after the other.
    """

    def step(event: int) -> tuple[int, int, bool]:
        """One client first returns from earlier calls, then does what takes no time, and then calls."""
        number = max(event, ~event)
        return 1 if calls[number] == ends[number] else 0 if event < 0 else 2, number, event < 0

    moments = [(time, False, number) for number, time in enumerate(calls)]
    moments += [(time, True, number) for number, time in enumerate(ends) if time is not None]
    order, coarse = [], False
    for _, group in groupby(sorted(moments), key=itemgetter(0)):
        tied = [~number if is_return else number for _, is_return, number in group]
        if len(tied) > 1 and tied[0] >= 0 > tied[-1]:
            by_client, again = defaultdict(list), []
            for event in tied:
                by_client[clients[max(event, ~event)]].append(event)
            for own in (sorted(each, key=step) for each in by_client.values()):
                first = next((place for place, event in enumerate(own) if event < 0), len(own))
                last = next((place for place in range(len(own), 0, -1) if own[place - 1] >= 0), 0)
                again += [own[first:last]] if first < last else []
            coarse |= len(again) > 1
            middle = dict.fromkeys(event for own in again for event in own)
            rest = [event for event in tied if event not in middle]
            tied = [*(each for each in rest if each >= 0), *middle, *(each for each in rest if each < 0)]
        order += tied
    return order, coarse
