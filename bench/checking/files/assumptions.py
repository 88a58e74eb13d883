"""Finds an assumption that may be the only reason why a history is invalid.

For example, keys are assumed to start empty. If transactions read 0 from keys that were never written, the history is
checked again with `--initial 0`, and the user sees both verdicts.

A `Store` is the metadata that Jepsen or Maelstrom saved beside a history, such as the name of its workload.
"""

from collections.abc import Iterator
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.checkers import transactions
from splitbrain.checkers.consistency.causal import causal
from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.models.bank_reads import may_have_partial_reads
from splitbrain.checkers.models.initial_values import SINGLE_VALUE_MODELS
from splitbrain.checkers.models.model_inference import may_have_versions
from splitbrain.checkers.models.operation_names import functions
from splitbrain.checkers.models.values import canonical, format_model_value, is_default
from splitbrain.checkers.unread_writes import is_from_jepsen
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.formats.inference.queues import PUT_AND_GET_SUBJECT, count_signs_of_a_queue
from splitbrain.histories.history import History
from splitbrain.histories.initial import as_json
from splitbrain.histories.jepsen_store import Store
from splitbrain.histories.operation import BY_KEY, Value
from splitbrain.histories.transactions.columns import READS
from splitbrain.histories.transactions.open_reads import recorded
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.support.advice import Advice, spelled
from splitbrain.support.shell import quote

from .ambiguous_input import Alternative
from .checker_choice import CheckerChoice
from .options import CheckOptions

_MAX_LISTED_KEYS: Final = 10
"""The maximum number of keys whose initial values are listed in a suggested option."""
_MIN_SIGNS_OF_A_QUEUE: Final = 3
"""With fewer stale reads, a store that is also a valid queue is invalid, and gets a note."""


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
    has_note: bool = True
    """Whether the other verdict is mentioned if the user is not asked."""

    def alternatives(self, grade: str) -> tuple[Alternative, ...]:
        """Return both choices with their verdicts. `grade` is the verdict of the other choice."""
        taken_label, taken_options = self.taken
        other_label, other_options = self.other
        return Alternative(taken_label, "invalid", taken_options), Alternative(other_label, grade, other_options)

    def notes(self, grade: str, sentence: str) -> tuple[str, ...]:
        """Describe the other choice's verdict, unless that choice is unusual and does not make the history valid."""
        if not self.has_note or (not self.asks_if and grade != "valid"):
            return ()
        _, options = self.other
        return (f"with {options} it is {verdict_name(grade)}: {sentence}",)


def doubtful_assumption(choice: CheckerChoice, verdict: Verdict, store: Store) -> Assumption | None:
    """Return a doubtful assumption behind an invalid verdict, or None."""
    # Operations marked as final suggest an eventually consistent counter, whose earlier reads may be stale.
    if choice.is_inferred and store.final and choice.model is not None and choice.model.name == "counter":
        return Assumption(
            "which reads must return the total",
            ("all reads", spelled("model", "counter")),
            ("reads marked :final?", "--workload pn_counter"),
            replace(store, workload="pn-counter"),
        )
    findings: Any = verdict.details.get("findings", ())
    has_unwritten_value = any(finding["anomaly"] == "value nobody wrote" for finding in findings)
    # `EVERY` has the isolation levels, whose checkers are named after them. Registers have a `causal` checker too.
    is_isolation = verdict.checker in transactions.EVERY and causal not in choice.checkers
    if has_unwritten_value and is_isolation and choice.history.initial is None:
        return _assumption_about_initial_values(choice.history, store)
    return None


def assumption_about_deletes(choice: CheckerChoice, history: History, store: Store) -> Assumption | None:
    """Question the value of deleted keys. If missing keys read as 0 initially, they may do so after a delete too."""
    if not choice.is_inferred or not choice.model:
        return None
    kind, _, initial = choice.model.name.partition(":")  # as in "register:0"
    if kind not in SINGLE_VALUE_MODELS or initial not in ("0", '""', "false") or "delete" not in functions(history):
        return None
    name = f"{kind}:{initial}"
    taken = ("nothing", spelled("model", kind))
    other = (initial, _model_option(name))
    return Assumption("the value of a deleted key", taken, other, store, initial, model=by_name(name))


def assumption_about_versions(choice: CheckerChoice, history: History, store: Store) -> Assumption | None:
    """Question whether pairs are plain values, if they could also be values with their versions."""
    if not choice.is_inferred or not choice.model or choice.model.name != "kv":
        return None
    if functions(history) != {"get", "put"} or not may_have_versions(history):
        return None
    taken = ("plain values", spelled("model", "kv"))
    other = ("[value, version]", spelled("model", "versioned"))
    return Assumption("what the pairs are", taken, other, store, model=by_name("versioned"))


def assumption_about_priorities(choice: CheckerChoice, history: History, store: Store) -> Assumption | None:
    """Offer a priority queue if `put` and `get` may use a queue. No renaming of operations selects that model."""
    if not choice.is_inferred or not choice.model or not history.reading:
        return None
    if all(ambiguity.subject != PUT_AND_GET_SUBJECT for ambiguity in history.reading.questions):
        return None
    taken = ("a queue" if choice.model.name == "queue" else "a register", _model_option(choice.model.name))
    other = ("a priority queue", spelled("model", "priority-queue"))
    return Assumption(PUT_AND_GET_SUBJECT, taken, other, store, model=by_name("priority-queue"), has_note=False)


def assumption_about_keyed_queues(choice: CheckerChoice, history: History, store: Store) -> Assumption | None:
    """Offer a queue for `put` and `get` with a key, which may be a queue's name, as in `key=jobs`."""
    if not choice.is_inferred or not choice.model or functions(history) != {"get", "put"}:
        return None
    signs = count_signs_of_a_queue(history)
    if not signs:
        return None
    taken = ("a register", _model_option(choice.model.name))
    other = ("a queue", spelled("model", "queue"))
    is_likely = signs >= _MIN_SIGNS_OF_A_QUEUE
    asks_if = ("valid",) if is_likely else ()
    return Assumption(
        PUT_AND_GET_SUBJECT, taken, other, store, asks_if=asks_if, model=by_name("queue"), has_note=not is_likely
    )


def assumption_about_bank_reads(choice: CheckerChoice, options: CheckOptions) -> Assumption | None:
    """Question whether a read without an input covers the whole bank, as it does in Jepsen's tests."""
    name = choice.model.name if choice.model and not choice.model.is_own else ""
    if name.partition(":")[0] != "bank" or "whole" in name or "partial" in name:
        return None
    if is_from_jepsen(choice.history) or not may_have_partial_reads(choice.history):
        return None
    whole_name, partial_name = (f"{name}{',' if ':' in name else ':'}{option}" for option in ("whole", "partial"))
    return Assumption(
        "the accounts that a read covers",
        ("all", _model_option(whole_name)),
        ("only those that it returned", _model_option(partial_name)),
        options.store,
        options.initial,
        model=by_name(partial_name),
        has_note=False,
    )


def _model_option(name: str) -> str:
    return str(Advice(f"--model {quote(name)}", f"model={name!r}"))


def _assumption_about_initial_values(history: History, store: Store) -> Assumption | None:
    """Propose the values that were read but never written as initial values, unless a key has several of them."""
    reads = {canonical(read): read for read in _unwritten_reads(history)}.values()  # distinct (key, value) pairs
    values = {canonical(value): value for _, value in reads}
    values_by_key = {str(key): value for key, value in reads}
    is_uniform = len(values) == 1
    if not reads or (not is_uniform and len(values_by_key) < len(reads)):
        return None

    initial: Value = next(iter(values.values())) if is_uniform else (BY_KEY, tuple(values_by_key.items()))
    argument = as_json(initial) if is_uniform or len(values_by_key) <= _MAX_LISTED_KEYS else '{"KEY": VALUE, …}'
    in_python = repr(initial) if is_uniform else argument
    return Assumption(
        "the initial value of the keys",
        taken=("nothing", str(Advice("--initial null", "initial={}"))),
        other=(format_model_value(initial), str(Advice(f"--initial {quote(argument)}", f"initial={in_python}"))),
        store=store,
        initial=as_json(initial),
        asks_if=("valid", "unknown") if is_default(initial) else (),  # Only 0, "" and false are usual initial values.
    )


def _unwritten_reads(history: History) -> Iterator[tuple[Value, Value]]:
    """Yield each (key, value) that a transaction read from a register, but that no transaction wrote."""
    table = transactions.transactions_of(history)
    steps = [(f, key, recorded(value)) for t in range(len(table)) for f, key, value, *_ in table.steps_of(t)]
    written = {canonical((key, value)) for f, key, value in steps if f not in READS}
    for _, key, value in steps:
        if value is not None and not isinstance(value, tuple) and canonical((key, value)) not in written:
            yield key, value
