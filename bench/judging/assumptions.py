"""Finds an assumption that may be the only reason why a history is invalid."""

from collections.abc import Iterator
from shlex import quote
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.checkers import transactions
from splitbrain.checkers.models.values import canonical, show
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History
from splitbrain.histories.initial import as_json
from splitbrain.histories.jepsen_store import Store
from splitbrain.histories.operation import Value
from splitbrain.histories.transactions.columns import READS
from splitbrain.histories.transactions.open_reads import recorded

from .checker_choice import CheckerChoice
from .readings import Alternative

_DEFAULTS: Final = {*map(canonical, (0, "", False))}
"""Values that programs give to a key which was never written."""


class Assumption(Struct, frozen=True):
    """The choice that was `taken` and the `other` one, each as a label and options.

    The other choice is judged with `initial` and `store`.
    """

    subject: str
    taken: tuple[str, str]
    other: tuple[str, str]
    store: Store
    initial: str | None = None
    asks_if: tuple[str, ...] = ("valid",)
    """The grades by the other choice at which the user is asked. An unusual choice has none, and only gets a note."""

    def alternatives(self, grade: str) -> tuple[Alternative, ...]:
        """Both answers to the question, given the grade by the other choice."""
        return Alternative(self.taken[0], "invalid", self.taken[1]), Alternative(self.other[0], grade, self.other[1])

    def notes(self, grade: str, sentence: str) -> tuple[str, ...]:
        """The result of the other choice, if it is worth telling."""
        return (f"with {self.other[1]} it is {grade}: {sentence}",) if self.asks_if or grade == "valid" else ()


def doubted(by: CheckerChoice, verdict: Verdict, store: Store) -> Assumption | None:
    """The assumption behind an invalid verdict that the history gives reason to doubt, if there is one."""
    if by.guessed and store.final and by.model is not None and by.model.name == "counter":
        return Assumption(
            "which reads must have the sum",
            ("all reads", "--model counter"),
            ("reads marked :final?", "--workload pn_counter"),
            replace(store, workload="pn-counter"),
        )
    findings: Any = verdict.details.get("findings", ())
    is_unwritten = any(each["anomaly"] == "value nobody wrote" for each in findings)
    if not is_unwritten or verdict.checker not in transactions.EVERY or by.history.initial is not None:
        return None
    values = {canonical(value): value for value in _unwritten(by.history)}
    if len(values) != 1:
        return None
    ((identity, value),) = values.items()
    other = show(value), f"--initial {quote(as_json(value))}"
    subject = "what keys hold before their first write"
    asks_if = ("valid", "unknown") if identity in _DEFAULTS else ()
    return Assumption(subject, ("nothing", "--initial null"), other, store, as_json(value), asks_if)


def _unwritten(history: History) -> Iterator[Value]:
    """The values that transactions read from a register to which nobody wrote them."""
    given = transactions.transactions_of(history)
    steps = [(f, key, recorded(value)) for t in range(len(given)) for f, key, value, *_ in given.steps_of(t)]
    written = {canonical((key, value)) for f, key, value in steps if f not in READS}
    for _, key, value in steps:
        if value is not None and not isinstance(value, tuple) and canonical((key, value)) not in written:
            yield value
