"""Counts the operations of a history by kind and outcome, and decides whether enough of them succeeded."""

import textwrap
from collections import Counter

from msgspec import Struct

from splitbrain.histories.history import History

from .checker import Budget, Checker
from .verdict import Validity, Verdict

ENOUGH = 20
"""An `f` invoked at least this often, of which none was `ok`, makes a history vacuous."""

CRASH = "crash"
"""The operation with which Jepsen's Kafka workload ends a client. It is never ok."""

LONGEST = 120
"""Characters of an error that are repeated."""


def vacuous(history: History) -> str | None:
    """Why the history proves nothing: no operation was `ok`, or none of an `f` invoked often. None if it may."""
    counts = count(history)
    if not any(of["ok"] for of in counts.values()):
        return f"none of the {len(history)} operations was ok{_mostly(history)}"
    for f, of in counts.items():
        if not of["ok"] and of["invoked"] >= ENOUGH and f != CRASH:
            return f"none of the {of['invoked']} operations {f} was ok{_mostly(history, f)}"
    return None


def _mostly(history: History, f: str | None = None) -> str:
    """What the operations, or those called `f`, were told most often: it may be a wrong port. "" if nothing."""
    said = Counter(op.error for op in history.operations if op.error and f in (None, op.f))
    return "".join(f"; {number} were told: {textwrap.shorten(error, LONGEST)}" for error, number in said.most_common(1))


def count(history: History) -> dict[str, dict[str, int]]:
    """For each `f`, by name, how many operations were `invoked`, and how many ended `ok`, `fail` and `info`."""
    seen = Counter(history.counts)
    return {
        f: {
            "invoked": sum(number for (name, _), number in seen.items() if name == f),
            **{outcome: seen[f, outcome] for outcome in ("ok", "fail", "info")},
        }
        for f in sorted({name for name, _ in seen})
    }


class _Stats(Struct, frozen=True):
    name: str = "stats"

    def check(self, history: History, budget: Budget) -> Verdict:
        counts = count(history)
        why = vacuous(history)
        ok = sum(of["ok"] for of in counts.values())
        return Verdict(
            checker=self.name,
            validity=Validity.VALID if why is None else Validity.UNKNOWN,
            reason=f"{ok} of {len(history)} operations were ok" if why is None else why,
            details={"counts": counts, "vacuous": why},
        )


stats: Checker = _Stats()
"""The checker that counts. `unknown` for a vacuous history."""
