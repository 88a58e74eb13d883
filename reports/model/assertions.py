"""Assertions inside servers: whether a run met each one, and how many of several runs did."""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, Literal

import msgspec

from ..formatting.text import pluralize

AssertionKind = Literal["always", "always_or_unreachable", "sometimes", "reachable", "unreachable"]

GOALS: Final = ("sometimes", "reachable")
"""These kinds name a state that runs should reach. The other kinds are invariants."""
MAY_BE_LOST: Final = "assertions may have been lost"
"""The fixed prefix of an inconclusive run's reason. Run-specific details follow a semicolon."""


class Assertion(msgspec.Struct, frozen=True, kw_only=True):
    """One assertion in one run, across all servers. `location` has the form `store.py:25`, or is "".

    A `sometimes` is `met` if it was true at least once. The other kinds are met if a server reached them.
    """

    kind: AssertionKind
    message: str
    location: str = ""
    met: bool = False

    @property
    def is_wanted(self) -> bool:
        """Whether the assertion counts toward coverage: a run that does not meet it has tested less."""
        return self.kind in (*GOALS, "always")


class Share(msgspec.Struct, frozen=True, kw_only=True):
    """An assertion's coverage: `met` of the system's `runs` met it."""

    kind: AssertionKind
    message: str
    location: str
    met: int
    runs: int

    @property
    def words(self) -> str:
        """The share, such as `3 of 12 runs (25%)`."""
        if not self.met:
            return "never met" if self.kind in GOALS else "never reached"
        # Never round to 0% or 100%, which would read as never or always.
        percent = 100 if self.met == self.runs else min(99, max(1, round(100 * self.met / self.runs)))
        return f"{self.met:,} of {pluralize(self.runs, 'run')} ({percent}%)"


class AssertionCoverage:
    """Counts the runs of one system that met each assertion."""

    def __init__(self) -> None:
        self._runs = 0
        self._met = Counter[tuple[AssertionKind, str]]()
        self._locations: dict[tuple[AssertionKind, str], str] = {}

    def add(self, assertions: Iterable[Assertion]) -> None:
        """Count a run that has seen these assertions."""
        self._runs += 1
        for assertion in assertions:
            if assertion.is_wanted:
                key = assertion.kind, assertion.message
                self._met[key] += assertion.met
                self._locations.setdefault(key, assertion.location)

    def listed(self) -> tuple[Share, ...]:
        """Return the shares, unmet ones first. Next, goals sort before `always`, and rare ones before frequent ones."""
        shares = (
            Share(kind=kind, message=message, location=self._locations[kind, message], met=met, runs=self._runs)
            for (kind, message), met in self._met.items()
        )
        return tuple(
            sorted(
                shares, key=lambda share: (share.met > 0, share.kind not in GOALS, share.met, share.message, share.kind)
            )
        )


def shares_sentence(shares: Sequence[Share]) -> str:
    """Return the heading for a list of shares."""
    unmet = sum(not share.met for share in shares)
    if not unmet:
        return "each was met in at least one run"
    return f"no run met {unmet:,} of these {len(shares):,}, so a pass says nothing about those cases"


def run_sentence(assertions: Sequence[Assertion]) -> str:
    """Summarize one run's assertions, as in `2 of 3 invariants checked; 1 of 4 sometimes/reachable met`."""
    goals = [item.met for item in assertions if item.kind in GOALS]
    # An `unreachable` is checked even if no server reaches it.
    invariants = [item.met or item.kind == "unreachable" for item in assertions if item.kind not in GOALS]
    parts = []
    if invariants:
        parts.append(f"{sum(invariants):,} of {pluralize(len(invariants), 'invariant')} checked")
    if goals:
        parts.append(f"{sum(goals):,} of {len(goals):,} sometimes/reachable met")
    return "; ".join(parts)
