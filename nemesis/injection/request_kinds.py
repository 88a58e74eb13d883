"""Counts the kinds of requests that a run has sent so far, and chooses the one at which a fault is aimed.

A poll comes a hundred times as often as a payment, so the choice is among kinds and not among requests.
"""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple

from ..fault import Fault

WRITE: Final = 5
"""The weight of a kind that changes something, against 1 for a read.

Within a transaction, a write only weighs so much for a plain delay. A loss or a kill there ends in a rollback.
"""
REWRITE, LONE_REWRITE = 20, 200
"""Further factors for a straggler, if its kind sets the same row or key again and again.

Outside of a transaction it holds no lock, so that newer writes can pass it.
"""
OFTEN: Final = 3
"""A kind that came less often may not come again, and weighs less."""
TRIED: Final = 4
"""Each earlier fault of the same sort divides the weight by this."""


class InFlightMessage(NamedTuple):
    """A request or its answer. `overwrites` names the row or key that it sets without regard to its old value."""

    kind: str
    writes: bool = False
    overwrites: str = ""
    in_transaction: bool = False
    ends_transaction: bool = False

    @property
    def commits(self) -> bool:
        """Whether it makes a change that others can see, and that no rollback undoes."""
        return self.writes and not self.in_transaction


@dataclass
class _Kind:
    first: InFlightMessage
    count: int = 0
    rewrites: bool = False
    links: set[tuple[str, str]] = field(default_factory=set)
    overwritten: set[str] = field(default_factory=set)

    def weight(self, fault: Fault) -> int:
        request = self.first
        matters = request.writes if fault.is_plain_delay else request.commits
        weight = (WRITE if matters else 1) * min(self.count, OFTEN)
        if _is_straggler(fault) and self.rewrites:
            weight *= REWRITE if request.in_transaction or request.ends_transaction else LONE_REWRITE
        return weight


class RequestKinds:
    """The kinds of one run."""

    def __init__(self) -> None:
        self._kinds: dict[str, _Kind] = {}
        self._tries: Counter[tuple[object, ...]] = Counter()

    def see(self, request: InFlightMessage, link: tuple[str, str]) -> None:
        """A request has been sent."""
        kind, overwrites = self._kinds.setdefault(request.kind, _Kind(request)), request.overwrites
        kind.count += 1
        kind.links.add(link)
        if overwrites:
            kind.rewrites |= overwrites in kind.overwritten
            kind.overwritten.add(overwrites)

    def choose(self, fault: Fault, links: Collection[tuple[str, str]], random: Random) -> str:
        """A kind that was sent on one of these links; "" if there is none, which means any."""
        way = fault.family, fault.shape, fault.on, _is_straggler(fault)
        names = [name for name, kind in self._kinds.items() if not kind.links.isdisjoint(links)]
        if not names:
            return ""
        fewest = min(self._tries[name, way] for name in names)
        again = 0 if _is_straggler(fault) else 1 / TRIED
        weights = [self._kinds[name].weight(fault) * again ** (self._tries[name, way] - fewest) for name in names]
        [chosen] = random.choices(names, weights)
        self._tries[chosen, way] += 1
        return chosen


def _is_straggler(fault: Fault) -> bool:
    """Whether its requests wait until it ends."""
    return fault.family == "requests.delay" and not fault.delay
