"""Orders calls and returns by their timestamps."""

from collections import defaultdict
from collections.abc import Callable, Sequence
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
    events = [(time, False, number) for number, time in enumerate(calls)]
    events += [(time, True, number) for number, time in enumerate(ends) if time is not None]

    def client_order(event: int) -> tuple[int, int, bool]:
        """Sort one client's tied events: returns of earlier calls, then instantaneous operations, then calls."""
        number = max(event, ~event)
        is_return = event < 0
        if ends[number] in (calls[number], None):  # The client may have given up at once, and called again.
            return 1, number, is_return
        return 0 if is_return else 2, number, is_return

    order = []
    coarse = False
    for _, group in groupby(sorted(events), key=itemgetter(0)):
        tied = [~number if is_return else number for _, is_return, number in group]
        has_calls_and_returns = tied[0] >= 0 > tied[-1]  # Calls were sorted first.
        if has_calls_and_returns:
            # If a client ends 0 and calls 1, while others call 2 and end 3, the order is [2, ~0, 1, ~3].
            handovers = _handovers(tied, clients, client_order)
            coarse |= len(handovers) > 1
            middle = dict.fromkeys(event for handover in handovers for event in handover)
            other_calls = [event for event in tied if event >= 0 and event not in middle]
            other_returns = [event for event in tied if event < 0 and event not in middle]
            tied = [*other_calls, *middle, *other_returns]
        order += tied
    return order, coarse


def _handovers(tied: list[int], clients: Sequence[Any], client_order: Callable[[int], Any]) -> list[list[int]]:
    """For each client that returns and then calls again, return its events from the first return to the last call."""
    by_client = defaultdict(list)
    for event in tied:
        by_client[clients[max(event, ~event)]].append(event)

    handovers = []
    for events in by_client.values():
        events.sort(key=client_order)
        first_return = next((index for index, event in enumerate(events) if event < 0), len(events))
        last_call = next((index for index in reversed(range(len(events))) if events[index] >= 0), -1)
        if first_return < last_call:
            handovers.append(events[first_return : last_call + 1])
    return handovers
