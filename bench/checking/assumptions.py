"""Finds an assumption that may be the only reason why a history is invalid."""

from collections.abc import Iterator
from shlex import quote
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.checkers import transactions
from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.models.initial_values import OF_VALUES
from splitbrain.checkers.models.operation_names import functions
from splitbrain.checkers.models.values import canonical, format_model_value, is_default
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History
from splitbrain.histories.initial import as_json
from splitbrain.histories.jepsen_store import Store
from splitbrain.histories.operation import BY_KEY, Value
from splitbrain.histories.transactions.columns import READS
from splitbrain.histories.transactions.open_reads import recorded
from splitbrain.reports.formatting.labels import verdict_name

from .ambiguous_input import Alternative
from .checker_choice import CheckerChoice

_LISTED: Final = 10
"""The maximum number of keys whose initial values are listed in a suggested option."""


class Assumption(Struct, frozen=True):
    """The choice that was `taken` and the `other` one, each as a label and command-line options.

    The other choice is checked with `initial`, `store` and `model`.
    """

    subject: str
    taken: tuple[str, str]
    other: tuple[str, str]
    store: Store
    initial: str | None = None
    asks_if: tuple[str, ...] = ("valid",)
    """The user is asked if the other choice gives one of these verdicts. An unusual choice has none, and gets only a
    note.
    """
    model: Model | None = None

    def alternatives(self, grade: str) -> tuple[Alternative, ...]:
        """Return both choices with their verdicts. `grade` is the verdict of the other choice."""
        return Alternative(self.taken[0], "invalid", self.taken[1]), Alternative(self.other[0], grade, self.other[1])

    def notes(self, grade: str, sentence: str) -> tuple[str, ...]:
        """Describe the other choice's verdict, unless that choice is unusual and does not make the history valid."""
        return (
            (f"with {self.other[1]} it is {verdict_name(grade)}: {sentence}",)
            if self.asks_if or grade == "valid"
            else ()
        )


def doubted(by: CheckerChoice, verdict: Verdict, store: Store) -> Assumption | None:
    """Return a doubtful assumption behind an invalid verdict, or None."""
    if by.guessed and store.final and by.model is not None and by.model.name == "counter":
        return Assumption(
            "which reads must return the total",
            ("all reads", "--model counter"),
            ("reads marked :final?", "--workload pn_counter"),
            replace(store, workload="pn-counter"),
        )
    findings: Any = verdict.details.get("findings", ())
    is_unwritten = any(each["anomaly"] == "value nobody wrote" for each in findings)
    if not is_unwritten or verdict.checker not in transactions.EVERY or by.history.initial is not None:
        return None
    unwritten = {canonical(pair): pair for pair in _unwritten(by.history)}.values()
    values, values_by_key = (
        {canonical(value): value for _, value in unwritten},
        {str(key): value for key, value in unwritten},
    )
    if not unwritten or (len(values) > 1 and len(values_by_key) < len(unwritten)):
        return None
    first: Value = next(iter(values.values())) if len(values) == 1 else (BY_KEY, tuple(values_by_key.items()))
    initial_json = as_json(first) if len(values) == 1 or len(values_by_key) <= _LISTED else '{"KEY": VALUE, …}'
    other = format_model_value(first), f"--initial {quote(initial_json)}"
    subject = "the initial value of the keys"
    asks_if = ("valid", "unknown") if is_default(first) else ()
    return Assumption(subject, ("nothing", "--initial null"), other, store, as_json(first), asks_if)


def doubted_deletes(by: CheckerChoice, history: History, store: Store) -> Assumption | None:
    """Question the value of deleted keys. If missing keys read as 0 initially, they may do so after a delete too."""
    kind, _, first = by.model.name.partition(":") if by.guessed and by.model else ("", "", "")
    if kind not in OF_VALUES or first not in ("0", '""', "false") or "delete" not in functions(history):
        return None
    name = f"{kind}:{first}"
    taken, other = ("nothing", f"--model {kind}"), (first, f"--model {quote(name)}")
    return Assumption("the value of a deleted key", taken, other, store, first, model=by_name(name))


def _unwritten(history: History) -> Iterator[tuple[Value, Value]]:
    """Yield each (key, value) that a transaction read from a register, but that no transaction wrote."""
    table = transactions.transactions_of(history)
    steps = [(f, key, recorded(value)) for t in range(len(table)) for f, key, value, *_ in table.steps_of(t)]
    written = {canonical((key, value)) for f, key, value in steps if f not in READS}
    for _, key, value in steps:
        if value is not None and not isinstance(value, tuple) and canonical((key, value)) not in written:
            yield key, value
