"""The verdict on each isolation level of a history, with confirmed anomalies."""

from collections.abc import Callable, Mapping, Sequence
from functools import cache, cached_property
from typing import TYPE_CHECKING

from msgspec import Struct

from ...histories.transactions.columns import Transactions
from ...histories.transactions.problems import Problem
from ..verdict import Validity
from .analysis import IsolationAnalysis, Violation
from .levels import EVERY, LEVELS, UNCOMMITTED, in_words, keeps_sessions, level_named, strongest, weakest
from .steps import orders_only

if TYPE_CHECKING:
    from .anomalies import Anomaly, Reason


class LevelVerdict(Struct, frozen=True):
    """Whether a level holds (`valid`), is violated (`invalid`), or nobody knows, for the `reason` given.

    `anomaly` is what speaks against it.
    """

    level: str
    validity: Validity
    reason: str = ""
    anomaly: "Anomaly | None" = None

    @property
    def clause(self) -> str:
        """The verdict in words."""
        if self.anomaly:
            return f"{in_words(self.level)} is violated ({self.anomaly.also or self.anomaly.name})"
        return f"{in_words(self.level)} {f'is unknown because {self.reason}' if self.reason else 'holds'}"


class IsolationVerdict(Struct, frozen=True, dict=True):
    """The verdicts by level, of those that were asked for; the weakest level comes first."""

    transactions: Transactions
    levels: Mapping[str, LevelVerdict]
    further: "tuple[Anomaly, ...]" = ()
    """Other anomalies than the first one of each level."""

    @property
    def strongest(self) -> str | None:
        """The strongest level that holds."""
        return strongest([name for name, each in self.levels.items() if each.validity is Validity.VALID])

    @property
    def weakest_violated(self) -> str | None:
        """The weakest level that is violated."""
        return weakest([name for name, each in self.levels.items() if each.validity is Validity.INVALID])

    @property
    def headline(self) -> str:
        """Both in one sentence, as in "snapshot isolation holds; serializable is violated (write skew)"."""
        return "; ".join((*([f"{in_words(self.strongest)} holds"] if self.strongest else []), *self.limits))

    @property
    def limits(self) -> list[str]:
        """A clause each for the weakest level that is violated and the weakest that is unknown."""
        kinds = (Validity.INVALID, Validity.UNKNOWN)
        first = (next((each for each in self.levels.values() if each.validity is kind), None) for kind in kinds)
        return [each.clause for each in first if each]

    @cached_property
    def anomalies(self) -> "Mapping[str, Anomaly]":
        """What speaks against the levels, by name: each once, with the weakest level that it breaks first."""
        found: dict[str, Anomaly] = {}
        for each in (*(level.anomaly for level in self.levels.values()), *self.further):
            if each is not None:
                found.setdefault(each.name, each)
        return found

    def explain(self) -> tuple[str, ...]:
        """Each anomaly in sentences."""
        if not self.anomalies:
            return ()
        from .sentences import Explanation

        lines: list[str] = []
        for anomaly in self.anomalies.values():
            explanation = Explanation(self.transactions, anomaly)
            lines.append(f"{anomaly.title}: {explanation.summary}.")
            lines += [f"  {line}" for line in (explanation.who(), *explanation.steps())]
        return tuple(lines)


def judge(
    given: Transactions, levels: Sequence[str] = LEVELS, needed: str = "", spent: Callable[[], bool] = lambda: False
) -> IsolationVerdict:
    """Decide which of these levels the transactions keep. A second function confirms each violation.

    The `needed` level gets a longer search. Searches end as unknown once `spent()` is true.
    """
    found = _judge(given, sorted({*map(level_named, levels)}, key=EVERY.index), needed, spent)
    dirty = found.levels.get(UNCOMMITTED)
    if dirty is None or (dirty.validity is Validity.VALID and Problem.INCOMPATIBLE not in given.odd[::3]):
        return found
    # Read uncommitted restricts only the order of writes, so lists may show appends that are rolled back later.
    clean = _judge(orders_only(given), (UNCOMMITTED,), "", spent)
    further = clean.further if needed == UNCOMMITTED else found.further
    return IsolationVerdict(given, {**found.levels, **clean.levels}, further)


def _judge(given: Transactions, levels: Sequence[str], needed: str, spent: Callable[[], bool]) -> IsolationVerdict:
    judgement = IsolationAnalysis(given, spent)
    judgement.judge(levels, needed)

    @cache
    def anomaly(level: str) -> "Anomaly | None":
        return _confirmed(judgement, level, judgement.against(level))

    def verdict(level: str) -> LevelVerdict:
        holds = judgement.holds.get(level)
        if holds is None:
            return LevelVerdict(level, Validity.UNKNOWN, judgement.unknown[level])
        if holds:
            return LevelVerdict(level, Validity.UNKNOWN if given.omitted else Validity.VALID, given.omitted)
        if found := next(filter(None, map(anomaly, judgement.causes(level))), None):
            return LevelVerdict(level, Validity.INVALID, anomaly=found)
        how = "ran out of time before it confirmed" if spent() else "could not confirm"
        return LevelVerdict(level, Validity.UNKNOWN, f"a second check {how} the violation that was found")

    verdicts = {level: verdict(level) for level in levels}
    further = (_confirmed(judgement, *each) for each in judgement.further(needed or levels[-1]) if not spent())
    return IsolationVerdict(given, verdicts, tuple(filter(None, further)))


def _confirmed(judgement: IsolationAnalysis, level: str, violation: Violation) -> "Anomaly | None":
    from .anomalies import anomaly_in, anomaly_of  # a valid history does not need these modules
    from .inference import inferred_cycle
    from .verification import is_confirmed

    given, some, spent = judgement.given, violation.tangle, judgement.spent
    cycle: tuple[Reason, ...] = ()
    if some:
        cycle = inferred_cycle(judgement.registers, judgement.graph(level), some, spent, sessions=keeps_sessions(level))
    anomaly = anomaly_in(given, cycle) if cycle else anomaly_of(given, violation)
    return anomaly if is_confirmed(given, anomaly, level, spent) else None
