"""Notices a run that would never end, since some handler keeps it so busy that virtual time hardly passes."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from splitbrain.support.units import MILLISECOND

from .records import Record

STANDSTILL: Final = 100
"""After so many chunks of the event log in a row in which somebody was too busy, time is taken to stand still."""

TIMER: Final = 50
"""How often one timer may go off in a millisecond, on average over a chunk, apart from what clients may cause."""

NODE: Final = 10
"""How many times as many events one node may have in all."""


CROWD: Final = 1_000_000
"""So many events that are yet to come end the run sooner: soon they would not fit into memory."""


class Pace:
    """Watches the event log of a run, chunk by chunk.

    What one client asks may keep every server busy, and every server all others. So the more there are, the more events
    may happen in a millisecond.
    """

    def __init__(self, servers: int, clients: int) -> None:
        self._most = TIMER + 2 * servers * clients
        self._chunks = 0

    def culprit(self, chunk: Sequence[Record], waiting: int) -> tuple[Record, str] | None:
        """Once time stands still: the last event of whoever keeps the run busy, and how often there is such a one.

        `waiting` is how many events are yet to come.
        """
        passed = chunk[-1][0] - chunk[0][0]
        enough = self._most * passed
        if len(chunk) * MILLISECOND > enough:
            timers = Counter(map(_handled, (record for record in chunk if record[1] == "timer")))
            nodes = Counter(record[2] for record in chunk)
            too_often = max(timers.values(), default=0) * MILLISECOND > enough
            if too_often or max(nodes.values()) * MILLISECOND > NODE * enough:
                self._chunks += 1
                if self._chunks < STANDSTILL and waiting < CROWD:
                    return None
                [(handled, count)] = (timers if too_often else Counter(map(_handled, chunk))).most_common(1)
                last = next(record for record in reversed(chunk) if _handled(record) == handled)
                pace = f"{count * MILLISECOND // passed:,} times a millisecond" if passed else "with no time in between"
                return last, pace
        self._chunks = 0
        return None


def _handled(record: Record) -> tuple[str, str, object]:
    """What is the same for all events that the same handler of the same node has."""
    _, kind, node, _, subject, _ = record
    return kind, node, subject if isinstance(subject, str) else type(subject)
