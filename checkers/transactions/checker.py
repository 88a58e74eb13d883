"""The isolation level checker, for workloads and for `splitbrain check`.

It uses these fields of `Transactions`: `omitted` is the reason why some steps could not be analyzed, such as a value
that was written twice. `expanded` says that deletes and scans were rewritten as register steps. `unsure` lists the
indeterminate transactions with known reads.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Final

from msgspec import structs

from splitbrain.histories.history import History
from splitbrain.histories.transactions.columns import OK, Transactions
from splitbrain.support.advice import Advice, spelled
from splitbrain.support.garbage_collection import without_collector
from splitbrain.support.time_limit import OutOfTimeError, in_time, time_limit

from ..checker import Budget, Checker
from ..consistency.clients import SPLIT_SESSIONS_REASON, missing_clients_reason, rejoin_sessions
from ..linearizability.remaining_budget import Deadline
from ..models.transaction_responses import missing_results
from ..signatures import Signature, Signatures
from ..verdict import Validity, Verdict
from .levels import (
    ITEM_LEVELS,
    LEVELS,
    STRICT,
    UNCOMMITTED,
    display_name,
    level_named,
    respects_sessions,
    respects_time,
    weaker,
    without_time,
)
from .steps import operations_at, signatures_in, transactions_of, with_open_reads
from .verdict import IsolationVerdict, LevelVerdict, judge
lazy from ..linearizability import linearizable
lazy from ..models.multi_register import multi_register
lazy from .evidence import evidence_of
lazy from .unknown_outcomes import cases, with_seen_commits

_NO_TIMES_REASON: Final = "the history has no times"
_TIMEOUT_REASON: Final = "the time ran out before all transactions were read"
_UNKNOWN_OUTCOMES_REASON: Final = (
    "it holds without the reads of transactions of unknown outcome, but no order was found with them"
)


@dataclass(frozen=True)
class Isolation:
    """Checks whether transactions satisfy an isolation level.

    The default is strict serializability, without the real-time or session order that a history does not record. An
    explicit level is never weakened: it is unknown if it needs such an order, unless a weaker level is violated.
    """

    level: str = ""
    echoed: bool = False
    """Whether a null response to a transaction that reads is a violation. Otherwise it makes the level unknown."""
    _is_default: bool = field(default=False, init=False, repr=False)

    def __post_init__(self) -> None:
        if not self.level:
            object.__setattr__(self, "level", STRICT)
            object.__setattr__(self, "_is_default", True)

    @property
    def name(self) -> str:
        """The checker's name in reports, which is its level."""
        return self.level

    def signatures(self, history: History) -> Signatures:
        declared = signatures_in(history)
        return {**declared, "txn": Signature(mismatch=missing_results)} if self.echoed else declared

    def check(self, history: History, budget: Budget) -> Verdict:
        """Check the history's transactions. The budget limits the searches that registers need."""
        *_, verdict = self.stages(history, budget)
        return verdict

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        """Yield the verdict, then again with any counterexamples."""
        has_times = history.labels.times != "none"
        checkable = self if has_times else replace(self, level=without_time(self.level))
        clock = Deadline(budget)
        try:
            with time_limit(clock.spent):
                result, verdict = checkable._with_unknown_outcomes(history, clock)
        except OutOfTimeError:
            yield _unknown(self.level, _TIMEOUT_REASON)
            return

        if unproven := checkable._unproven_session_levels(history, verdict, clock):
            proven = {name: LevelVerdict(name, Validity.VALID) for name in _valid_levels(verdict)}
            result = structs.replace(result, levels={**result.levels, **proven, **unproven})
            drops_sessions = self._is_default and history.labels.anonymous and checkable.level in unproven
            verdict = verdict_of(result, "serializable" if drops_sessions else checkable.level)
        if not has_times:
            verdict = self._without_times(verdict)
        yield verdict

        if result.levels[checkable.level].anomaly:
            yield replace(verdict, evidence=evidence_of(result, checkable.level, history))

    def _without_times(self, verdict: Verdict) -> Verdict:
        """Complete a verdict in which session order has replaced real time."""
        verdict = _with_timed_levels(verdict)
        if self._is_default or not respects_time(self.level) or verdict.validity is not Validity.VALID:
            return verdict
        reason = f"{_NO_TIMES_REASON}: record them, or pass {spelled('level', verdict.checker)}, which holds"
        return replace(_unknown(self.level, reason), details=verdict.details)

    def _unproven_session_levels(self, history: History, verdict: Verdict, clock: Deadline) -> dict[str, LevelVerdict]:
        """Return an unknown verdict for each level that holds for the processes, but maybe not for the clients."""
        valid = _valid_levels(verdict)
        doubtful = {*filter(respects_sessions, valid)}
        for level in filter(respects_time, valid):  # Real time orders a client's transactions across its processes.
            doubtful -= {level, *weaker(level)}
        if not doubtful:
            return {}
        if reason := missing_clients_reason(history):
            return {level: LevelVerdict(level, Validity.UNKNOWN, reason) for level in doubtful}
        try:
            with time_limit(clock.spent):
                joined = rejoin_sessions(history)
                if joined is None:
                    return {}
                result, joined_verdict = self._with_unknown_outcomes(joined, clock)
        except OutOfTimeError:
            return {level: LevelVerdict(level, Validity.UNKNOWN, _TIMEOUT_REASON) for level in doubtful}
        return {
            level: LevelVerdict(level, Validity.UNKNOWN, result.levels[level].reason or SPLIT_SESSIONS_REASON)
            for level in doubtful - _valid_levels(joined_verdict)
        }

    def _with_unknown_outcomes(self, history: History, clock: Deadline) -> tuple[IsolationVerdict, Verdict]:
        """Check the history, counting either all or none of the reads and writes of each indeterminate transaction."""
        with without_collector():
            transactions = transactions_of(history)
        if not transactions.unsure or self.level == UNCOMMITTED:
            return self._decide(history, transactions, clock)
        history, transactions = with_seen_commits(history, transactions)
        result, verdict = self._decide(history, transactions, clock)
        if verdict.validity is not Validity.VALID:
            return result, verdict
        # If the pass may rely on the write of an unsure transaction, it must also hold with definite outcomes.
        for case in cases(history, transactions):
            case_result, case_verdict = self._decide(case, transactions_of(case), clock)
            if case_verdict.validity is Validity.VALID:
                return case_result, case_verdict
            verdict = _unknown(self.level, _UNKNOWN_OUTCOMES_REASON)
        return result, verdict

    def _decide(
        self, history: History, transactions: Transactions, clock: Deadline
    ) -> tuple[IsolationVerdict, Verdict]:
        """Decide by dependency graphs, and fall back to slower methods if needed, as with repeated values."""
        levels = [
            level for level in (*LEVELS, self.level) if history.labels.times != "none" or not respects_time(level)
        ]
        with without_collector():
            result = judge(transactions, levels, self.level, clock.spent)
            verdict = verdict_of(result, self.level)
        if verdict.validity is not Validity.UNKNOWN:
            return result, verdict
        with suppress(OutOfTimeError):
            if decided := self._by_slower_methods(history, result, levels, clock):
                return decided
        if transactions.omitted and clock.spent():  # With more time, the slower methods might decide.
            return result, verdict_of(result, self.level, limit_reason="the time ran out")
        return result, verdict

    def _by_slower_methods(
        self, history: History, result: IsolationVerdict, levels: Sequence[str], clock: Deadline
    ) -> tuple[IsolationVerdict, Verdict] | None:
        transactions = result.transactions
        searched = None
        if OK in transactions.outcome and not result.anomalies and not clock.spent():
            searched = _by_linearizability(history, result, self.level, clock)
            if searched is not None and searched.validity is not Validity.UNKNOWN:
                return result, searched

        # Retry with open reads, for which the search chooses among the writers of a repeated value.
        if transactions.omitted and not transactions.expanded and not clock.spent():
            with without_collector():
                opened = judge(with_open_reads(history), levels, self.level, clock.spent)
            if opened.levels[self.level].validity is not Validity.UNKNOWN:
                return opened, verdict_of(opened, self.level)

        return None if searched is None else (result, searched)


def isolation(level: str | None = None) -> Checker:
    """Return a checker for an isolation level, or for the default one. Raise UsageError for an unknown level."""
    return Isolation() if level is None else Isolation(level_named(level))


def verdict_of(found: IsolationVerdict, level: str, *, limit_reason: str = "") -> Verdict:
    """Convert the results for all levels to the checker's verdict on one level.

    If the level is unknown only because steps were omitted, `limit_reason` is reported instead of the omission.
    """
    transactions = found.transactions
    own = found.levels[level]
    if limit_reason and own.reason == transactions.omitted:
        own = structs.replace(own, reason=limit_reason)
    count = transactions.outcome.count(OK)
    validity, reason = own.validity, found.headline
    if validity is Validity.VALID:
        reason = f"{display_name(level)} holds for {count:,} transactions"
        if found.strongest and found.strongest != level:
            reason += f", and so does {display_name(found.strongest)}"
        if found.weakest_violated:
            reason += f"; {found.levels[found.weakest_violated].clause}, but is not required"
    elif validity is Validity.UNKNOWN or level in ITEM_LEVELS or found.weakest_violated not in (level, *weaker(level)):
        # The headline might not mention this level's result.
        reason = own.clause + _strongest_suffix(found)
    if not count:
        validity = Validity.UNKNOWN
        reason = "no transaction committed"
    elif not any(transactions.steps_of(t) for t, outcome in enumerate(transactions.outcome) if outcome == OK):
        return Verdict(level, Validity.UNKNOWN, "all committed transactions are empty", judged=0)
    elif validity is Validity.VALID and not transactions.omitted and not _has_reads(transactions):
        reason += ", but none of them read anything, so no violation was possible"
    return Verdict(level, validity, reason, details=_details(found))


def _unknown(level: str, reason: str) -> Verdict:
    return Verdict(level, Validity.UNKNOWN, LevelVerdict(level, Validity.UNKNOWN, reason).clause)


def _valid_levels(verdict: Verdict) -> set[str]:
    levels: Any = verdict.details.get("levels", {})
    valid = {name for name, each in levels.items() if each["verdict"] is Validity.VALID}
    return valid | {verdict.checker} if verdict.validity is Validity.VALID else valid


def _strongest_suffix(result: IsolationVerdict) -> str:
    return f"; {display_name(result.strongest)} holds" if result.strongest else ""


def _has_reads(transactions: Transactions) -> bool:
    steps = (
        step for t, outcome in enumerate(transactions.outcome) if outcome == OK for step in transactions.steps_of(t)
    )
    return any(step[0] not in ("w", "append") for step in steps)


def _with_timed_levels(verdict: Verdict) -> Verdict:
    """Add the real-time levels for a history without times. Each is unknown unless its session variant is violated."""
    levels: Any = verdict.details.get("levels")
    if not levels:
        return verdict
    unknown = {"verdict": Validity.UNKNOWN, "reason": _NO_TIMES_REASON, "anomaly": None}
    weak = {name: levels[without_time(name)] for name in LEVELS if respects_time(name)}
    timed = {name: each if each["verdict"] is Validity.INVALID else unknown for name, each in weak.items()}
    return replace(verdict, details={**verdict.details, "levels": {**levels, **timed}})


def _by_linearizability(history: History, undecided: IsolationVerdict, level: str, clock: Deadline) -> Verdict | None:
    """Decide by a search through states, which needs no unique values but knows only strict serializability.

    Return None if the search does not apply, or says nothing about the level.
    """
    transactions = undecided.transactions
    if transactions.expanded:  # The model knows neither deletes nor scans.
        return None
    if transactions.unawaited and history.labels.times == "none":  # The search needs each process to be a sequence.
        return None
    unused_process = 1 + max(transactions.process)
    operations = []
    for t, operation in enumerate(in_time(operations_at(history, transactions.rows))):
        steps = tuple(step[:3] for step in transactions.steps_of(t))
        if isinstance(operation.input, tuple) and len(steps) < len(operation.input):
            return None
        process = unused_process + t if t in transactions.unawaited else operation.process
        output = operation.output and steps
        operations.append(structs.replace(operation, process=process, f="txn", input=steps, output=output))
    model = multi_register()
    proven = without_time(STRICT) if history.labels.times == "none" else STRICT
    adapted = model.adapt(model, history.with_operations(operations)).history
    result = linearizable(model).check(adapted, clock.left())
    # The model ignores the versions that the database reported (`revisions`), which may contradict its order.
    if result.validity is Validity.VALID and not transactions.revisions:
        held = (name for name in LEVELS if name in (proven, *weaker(proven)))
        levels = {name: {"verdict": result.validity, "reason": "", "anomaly": None} for name in held}
        return Verdict(
            level,
            result.validity,
            f"{display_name(proven)} holds for {transactions.outcome.count(OK):,} transactions",
            details={"levels": levels},
        )
    if result.validity is Validity.INVALID and level == proven:
        why = undecided.levels[level].reason + _strongest_suffix(undecided)
        return replace(
            result,
            checker=proven,
            reason=f"{display_name(proven)} is violated; weaker levels are unknown because {why}",
        )
    if result.validity is Validity.UNKNOWN and transactions.omitted:
        option = Advice("--time or --memory", "budget=")
        limit = f"the search reached its limit: increase {option}, or write each value only once"
        return verdict_of(undecided, level, limit_reason=limit)
    return None


def _details(result: IsolationVerdict) -> Mapping[str, object]:
    """For `results.json` and `--json`: levels, anomalies, and the operations that show them."""
    rows = result.transactions.rows
    return {
        "levels": {
            name: {"verdict": each.validity, "reason": each.reason, "anomaly": each.anomaly and each.anomaly.name}
            for name, each in result.levels.items()
        },
        "findings": [
            {"anomaly": name, "value": each.key, "operations": [rows[t] for t in each.transactions]}
            for name, each in result.anomalies.items()
        ],
    }
