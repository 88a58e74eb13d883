"""Counts the operations of a history by kind and outcome, and decides whether enough of them succeeded."""

import re
from collections import Counter, defaultdict
from collections.abc import Sequence

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from .checker import Budget, Checker
from .verdict import Validity, Verdict

MIN_INVOCATIONS = 20
"""A history is inconclusive if one type of operation was invoked at least this often and never succeeded."""

CRASH = "crash"
"""The operation with which Jepsen's Kafka workload ends a client. It is never ok."""

MAX_ERROR_CHARACTERS = 120
"""Maximum length of a quoted error, in characters."""

ERRORS_PREFIX = "; errors: "
"""Introduces the list of errors in a verdict's reason."""

VARIABLE_PARTS_PATTERN = r"\d+(\.\d+)+|\d{4,}"
"""Times, addresses, ports and ids, which differ between errors of one kind. Status codes such as 503 do not."""


def inconclusive_reason(history: History) -> str | None:
    """Return why the history is inconclusive, or None: no operation succeeded, or none of a frequent type did."""
    counts = count(history)
    if not any(tally["ok"] for tally in counts.values()):
        return f"none of the {len(history)} operations was ok{errors_suffix(history.operations)}"
    for f, tally in counts.items():
        if not tally["ok"] and tally["invoked"] >= MIN_INVOCATIONS and f != CRASH:
            errors = errors_suffix([op for op in history.operations if op.f == f])
            return f"none of the {tally['invoked']} operations {f} was ok{errors}"
    return None


def errors_suffix(operations: Sequence[Operation]) -> str:
    """Return a suffix for a verdict's reason, such as `; errors: 31 × "database is locked"`, or ""."""
    errors = frequent_errors(operations)
    return errors and ERRORS_PREFIX + errors


def frequent_errors(operations: Sequence[Operation]) -> str:
    """List the three most common errors. Return "" if fewer than a tenth of the operations did not succeed."""
    failed = [operation for operation in operations if operation.outcome != "ok"]
    if 10 * len(failed) < len(operations):
        return ""
    kinds: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for error, number in Counter(each.error for each in failed if each.error).items():
        kinds[re.sub(VARIABLE_PARTS_PATTERN, "…", error)][error] += number
    # Quote an error as it is if its kind has one text. Otherwise show "…" for the parts that vary.
    counts = Counter({next(iter(texts)) if len(texts) == 1 else kind: texts.total() for kind, texts in kinds.items()})
    return ", ".join(f'{number:,} × "{_truncated(error)}"' for error, number in counts.most_common(3))


def timeout_error(seconds: float) -> str:
    """The error of an operation that got no response.

    >>> timeout_error(0.25473)
    'no response within 0.255 s'
    """
    return f"no response within {float(f'{seconds:.3g}'):g} s"


def _truncated(error: str) -> str:
    words = " ".join(error.split())
    return words if len(words) <= MAX_ERROR_CHARACTERS else f"{words[: MAX_ERROR_CHARACTERS - 1]}…"


def count(history: History) -> dict[str, dict[str, int]]:
    """Count the `invoked`, `ok`, `fail` and `info` operations for each operation name."""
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
        why = inconclusive_reason(history)
        ok = sum(tally["ok"] for tally in counts.values())
        return Verdict(
            checker=self.name,
            validity=Validity.VALID if why is None else Validity.UNKNOWN,
            reason=f"{ok} of {len(history)} operations were ok" if why is None else why,
            details={"counts": counts, "vacuous": why},
        )


stats: Checker = _Stats()
"""A checker that counts operations. It returns `unknown` if too few succeeded to test anything."""
