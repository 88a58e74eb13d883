"""Gives each isolation level a verdict, such as "snapshot isolation holds; serializable is violated (write skew)".

analysis.py finds violations, and each counts only if verification.py confirms it. A pass becomes unknown if steps were
left out, for the reason in `transactions.omitted`. Three cases need a further analysis:

- The `ITEM_LEVELS` (monotonic atomic view and repeatable read) allow phantoms. If there are scans, they are checked on
  `transactions.items()`, in which a scan reads only the rows that it returned.
- Read uncommitted is checked again without the appends that may have been rolled back.
- If a level depends on *open reads*, which several writes could explain, the possible writers are tried in turn.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.transactions.columns import Transactions
from splitbrain.histories.transactions.problems import Problem
from splitbrain.support.time_limit import OutOfTimeError, time_limit, while_time_lasts

from ..anomaly_names import anomaly_name
from ..verdict import Validity
from .analysis import IsolationAnalysis
from .levels import (
    EVERY,
    ITEM_LEVELS,
    LEVELS,
    REPEATABLE,
    UNCOMMITTED,
    display_name,
    level_named,
    respects_sessions,
    strongest,
    weaker,
    weakest,
)
from .read_uncommitted import orders_only
from .violation import Violation
lazy from .ambiguous_reads import Cases
lazy from .anomalies import Anomaly, Reason, anomaly_in, anomaly_of
lazy from .inference import inferred_cycle
lazy from .messages import Explanation
lazy from .verification import is_confirmed

TOO_MANY_CASES: Final = "several writes would explain some reads, and there are too many cases to try"


class LevelVerdict(Struct, frozen=True):
    """The verdict on one level. A violated level has an `anomaly`, and an unknown one has a `reason`."""

    level: str
    validity: Validity
    reason: str = ""
    anomaly: "Anomaly | None" = None  # noqa: UP037

    @property
    def clause(self) -> str:
        """The verdict as a phrase, such as "serializable is violated (write skew)"."""
        if self.anomaly:
            return f"{display_name(self.level)} is violated ({self.anomaly.also or anomaly_name(self.anomaly.name)})"
        return f"{display_name(self.level)} {f'is unknown because {self.reason}' if self.reason else 'holds'}"


class IsolationVerdict(Struct, frozen=True, dict=True):
    """The verdicts on the requested levels, weakest first."""

    transactions: Transactions
    levels: Mapping[str, LevelVerdict]
    further: "tuple[Anomaly, ...]" = ()  # noqa: UP037
    """Anomalies in addition to the first one of each level."""

    @property
    def strongest(self) -> str | None:
        """The strongest level that holds, excluding monotonic atomic view and repeatable read (`ITEM_LEVELS`)."""
        return strongest(self._levels_with(Validity.VALID) - ITEM_LEVELS)

    @property
    def weakest_violated(self) -> str | None:
        """The weakest violated level, excluding `ITEM_LEVELS`."""
        return weakest(self._levels_with(Validity.INVALID) - ITEM_LEVELS)

    def _levels_with(self, validity: Validity) -> set[str]:
        return {name for name, each in self.levels.items() if each.validity is validity}

    @property
    def headline(self) -> str:
        """A summary, such as "snapshot isolation holds; serializable is violated (write skew)"."""
        holding = [self.strongest] if self.strongest else []
        if REPEATABLE in self._levels_with(Validity.VALID) and "serializable" in self._levels_with(Validity.INVALID):
            holding.append(REPEATABLE)
        verb = "holds" if len(holding) == 1 else "hold"
        holds = [f"{' and '.join(map(display_name, holding))} {verb}"] if holding else []
        return "; ".join((*holds, *self.limits))

    @property
    def limits(self) -> list[str]:
        """A clause each for the weakest level that is violated and the weakest that is unknown."""
        kinds = (Validity.INVALID, Validity.UNKNOWN)
        first = (next((each for each in self.levels.values() if each.validity is kind), None) for kind in kinds)
        return [each.clause for each in first if each]

    @cached_property
    def anomalies(self) -> Mapping[str, Anomaly]:
        """One anomaly per name, starting with the violations of the weakest levels."""
        by_name: dict[str, Anomaly] = {}
        for each in (*(level.anomaly for level in self.levels.values()), *self.further):
            if each is not None:
                by_name.setdefault(each.name, each)
        return by_name

    def explain(self) -> tuple[str, ...]:
        """Return lines of text that explain each anomaly."""
        if not self.anomalies:
            return ()
        lines: list[str] = []
        for anomaly in self.anomalies.values():
            explanation = Explanation(self.transactions, anomaly)
            lines.append(f"{anomaly_name(anomaly.title)}: {explanation.summary}.")
            lines += [f"  {line}" for line in (explanation.legend(), *explanation.steps())]
        return tuple(lines)


def judge(
    given: Transactions, levels: Sequence[str] = LEVELS, needed: str = "", spent: Callable[[], bool] = lambda: False
) -> IsolationVerdict:
    """Decide which of the levels the transactions satisfy. Each violation is confirmed independently.

    The `needed` level gets a larger search budget. Searches end as unknown once `spent()` is true.
    """
    with time_limit(spent):
        return _check_all_levels(given, {*map(level_named, levels)}, needed, spent)


def _check_all_levels(
    given: Transactions, requested: set[str], needed: str, spent: Callable[[], bool]
) -> IsolationVerdict:
    if given.items and "serializable" in requested:
        requested.add(REPEATABLE)
    base_levels = requested - ITEM_LEVELS
    if requested & ITEM_LEVELS:  # Their verdicts build on these two.
        base_levels |= {"read-committed", "serializable"}
    result = _check_levels(given, sorted(base_levels, key=EVERY.index), "" if needed in ITEM_LEVELS else needed, spent)
    for level in sorted(requested & ITEM_LEVELS, key=EVERY.index):
        try:
            result = _with_item_level(result, level, spent, is_needed=level == needed)
        except OutOfTimeError:
            result = _with_timeout(result, level)

    uncommitted = result.levels.get(UNCOMMITTED)
    # `odd` has flat (problem, transaction, step) triples. INCOMPATIBLE: neither of two reads is a prefix of the other.
    if uncommitted is None or (uncommitted.validity is Validity.VALID and Problem.INCOMPATIBLE not in given.odd[::3]):
        return result
    if uncommitted.anomaly is not None and uncommitted.anomaly.problem is Problem.UNWRITTEN:
        return result  # No rollback explains it.
    # Read uncommitted restricts only the order of writes, so lists may show appends that are rolled back later.
    try:
        rechecked = _check_levels(orders_only(given), (UNCOMMITTED,), "", spent)
    except OutOfTimeError:
        rechecked = _with_timeout(IsolationVerdict(given, {}), UNCOMMITTED)
    further = rechecked.further if needed == UNCOMMITTED else result.further
    return IsolationVerdict(given, {**result.levels, **rechecked.levels}, further)


def _with_timeout(result: IsolationVerdict, level: str) -> IsolationVerdict:
    return replace(result, levels={**result.levels, level: LevelVerdict(level, Validity.UNKNOWN, "the time ran out")})


def _with_item_level(
    result: IsolationVerdict, level: str, spent: Callable[[], bool], *, is_needed: bool
) -> IsolationVerdict:
    """Add the verdict on a level in `ITEM_LEVELS`. Apart from read committed, scans count only for returned rows."""
    transactions = result.transactions
    # Serializability implies both of these levels.
    verdict = result.levels["serializable"]
    further = result.further
    if verdict.validity is not Validity.VALID:
        checked_level = "serializable" if level == REPEATABLE else level
        item_result = _check_levels(
            transactions.items() if transactions.items else transactions,
            (checked_level,),
            checked_level if is_needed else "",
            spent,
        )
        verdict, committed = item_result.levels[checked_level], result.levels["read-committed"]
        # The level also requires read committed for all reads, including those of absent keys.
        verdict = verdict if verdict.anomaly or committed.validity is Validity.VALID else committed
        further = item_result.further if is_needed else further
    return IsolationVerdict(transactions, {**result.levels, level: replace(verdict, level=level)}, further)


def _check_levels(
    transactions: Transactions, levels: Sequence[str], needed: str, spent: Callable[[], bool]
) -> IsolationVerdict:
    analysis = IsolationAnalysis(transactions, spent)
    analysis.check(levels, needed)

    @cache
    def anomaly(level: str) -> Anomaly | None:
        with suppress(OutOfTimeError):
            return _confirmed(analysis, level, analysis.violation_of(level))
        return None

    def verdict(level: str) -> LevelVerdict:
        holds = analysis.holds.get(level)
        if holds is None:
            return LevelVerdict(level, Validity.UNKNOWN, analysis.unknown[level])
        if holds and analysis.ignores_open_reads(level):
            return LevelVerdict(level, Validity.UNKNOWN, TOO_MANY_CASES)
        if holds:
            return LevelVerdict(
                level, Validity.UNKNOWN if transactions.omitted else Validity.VALID, transactions.omitted
            )
        if confirmed := next(filter(None, map(anomaly, analysis.directly_violated(level))), None):
            return LevelVerdict(level, Validity.INVALID, anomaly=confirmed)
        how = "ran out of time before it confirmed" if spent() else "could not confirm"
        return LevelVerdict(level, Validity.UNKNOWN, f"a second check {how} the violation that was found")

    verdicts = {level: verdict(level) for level in levels}
    if undecided := [level for level in levels if verdicts[level].reason == TOO_MANY_CASES]:
        decided = {}
        with suppress(OutOfTimeError):
            decided = _by_cases(transactions, undecided, spent)
        for level, each in decided.items():
            # An anomaly also violates the stronger levels that have none yet.
            implied = [name for name in levels if each.anomaly and level in weaker(name) and not verdicts[name].anomaly]
            verdicts |= {name: replace(each, level=name) for name in (level, *implied)}
    further = (_confirmed(analysis, *each) for each in analysis.further_violations(needed or levels[-1]) if not spent())
    return IsolationVerdict(transactions, verdicts, tuple(filter(None, while_time_lasts(further))))


def _by_cases(transactions: Transactions, levels: Sequence[str], spent: Callable[[], bool]) -> dict[str, LevelVerdict]:
    """Decide the levels that hold for some assignment of writers to open reads, or that all assignments violate."""
    cases = Cases(transactions)
    decided: dict[str, LevelVerdict] = {}
    violations: dict[str, list[Anomaly | None]] = {level: [] for level in levels}
    for case in cases:
        if spent():
            return decided
        for level, each in _check_levels(case, [*violations], "", spent).levels.items():
            violations[level].append(each.anomaly)
            # One case without a violation settles the level, even if omitted steps make its verdict unknown.
            if each.validity is Validity.VALID or (transactions.omitted and each.reason == transactions.omitted):
                decided[level] = each
                del violations[level]
        if not violations:
            break
        # Steer the next case away from the latest anomaly of the weakest undecided level.
        if latest_anomaly := next(iter(violations.values()))[-1]:
            cases.avoid(latest_anomaly)
    for level, (first, *others) in violations.items():
        if cases.complete and first and all(others):
            decided[level] = LevelVerdict(level, Validity.INVALID, anomaly=replace(first, cases=1 + len(others)))
    return decided


def _confirmed(analysis: IsolationAnalysis, level: str, violation: Violation) -> Anomaly | None:
    """Return the violation as a named anomaly, or None if the independent check does not confirm it."""
    transactions, tangle, spent = analysis.transactions, violation.tangle, analysis.spent
    cycle: tuple[Reason, ...] = ()
    # A tangle is a set of transactions that no write order explains. Report a single cycle instead, if there is one.
    if tangle:
        cycle = inferred_cycle(
            analysis.registers, analysis.graph(level), tangle, spent, sessions=respects_sessions(level)
        )
    anomaly = violation.anomaly or (anomaly_in(transactions, cycle) if cycle else anomaly_of(transactions, violation))
    return anomaly if is_confirmed(transactions, anomaly, level, spent) else None
