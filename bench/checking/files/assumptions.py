"""The ambiguities that only a check reveals, because they depend on the model or the verdict.

For example, keys are assumed to start empty. If transactions read 0 from keys that were never written, `--initial 0` is
another choice. ambiguous_input.py checks these choices together with those of the file's reader.

A valid history confirms the assumptions about its model and its initial values, so only a violation questions them.
"""

from collections.abc import Iterator
from typing import Any, Final

from splitbrain.checkers.consistency.clients import doubtful_client_fields
from splitbrain.checkers.models.catalogue import split_bank_argument
from splitbrain.checkers.models.initial_values import SINGLE_VALUE_MODELS
from splitbrain.checkers.models.model_inference import may_have_versions
from splitbrain.checkers.models.operation_names import functions
from splitbrain.checkers.models.values import canonical, is_default
from splitbrain.checkers.responses import STATUS_CODES
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.field_mapping import (
    Ambiguity,
    Options,
    UnsupportedChoice,
    check_option,
    field_option,
    option_token,
)
from splitbrain.histories.formats.field_names import may_number_requests
from splitbrain.histories.history import History
from splitbrain.histories.initial import as_json
from splitbrain.histories.operation import BY_KEY, Value
lazy from splitbrain.checkers import transactions
lazy from splitbrain.checkers.models.bank_reads import may_have_partial_reads
lazy from splitbrain.checkers.unread_writes import is_from_jepsen
lazy from splitbrain.histories.formats.inference.queues import PUT_AND_GET_SUBJECT, count_signs_of_a_queue
lazy from splitbrain.histories.transactions.columns import READS
lazy from splitbrain.histories.transactions.open_reads import recorded

from .check_result import CheckResult
from .options import CheckOptions

_MIN_SIGNS_OF_A_QUEUE: Final = 3
"""With fewer stale reads, `put` and `get` with a key are the usual example of a faulty store."""
_REQUEST_ID: Final = UnsupportedChoice("none of them", "record each operation's session")


def assumptions_behind(result: CheckResult, options: CheckOptions) -> Iterator[Ambiguity]:
    """Yield the assumptions that may be the only reason why the result is not valid."""
    if status_codes := _status_codes(result):
        yield status_codes
    if result.verdicts[0].validity is not Validity.INVALID:
        return
    initial_values = _other_initial_values(result) if options.initial is None else ()
    for subject, choices in (*_other_models(result, options), *_other_bank_reads(result), *initial_values):
        yield Ambiguity(subject, choices, only_excuses=True)


def client_ambiguity(history: History) -> Ambiguity | None:
    """Offer each field that may identify the sessions, if the guessed one hardly ever repeats."""
    fields = doubtful_client_fields(history)
    if not fields:
        return None
    choices = {f"client `{field}`": field_option("client", field) for field in fields}
    return Ambiguity("which field is the client", choices, _REQUEST_ID if may_number_requests(fields[0]) else None)


def _status_codes(result: CheckResult) -> Ambiguity | None:
    """`inc → 200` may be a total or a status. The checker lists such responses if its verdict depends on them."""
    codes: Any = result.verdicts[0].details.get(STATUS_CODES)
    mapping = result.history.reading
    if not codes or mapping is None or result.history.reread is None:
        return None
    names = [f for f, kind in mapping.names.items() if kind in codes]
    keys = [("answers", f"{option_token(f)}:{token}") for f in names for token in codes[mapping.names[f]]]
    choices = {"results": dict.fromkeys(keys, "value"), "status codes": dict.fromkeys(keys, "ok")}
    return Ambiguity(f"what the responses to {' and '.join(names)} are", choices)


def _other_models(result: CheckResult, options: CheckOptions) -> Iterator[tuple[str, dict[str, Options]]]:
    """Yield a subject and choices for each other model that the operations suit, besides the inferred one."""
    history, model = result.history, result.choice.model
    if not result.choice.is_inferred or model is None:
        return
    names = functions(history)
    inferred = check_option("model", model.name)

    # If missing keys read as 0 initially, they may do so after a delete too.
    kind, _, initial = model.name.partition(":")  # as in "register:0"
    if kind in SINGLE_VALUE_MODELS and initial in ("0", '""', "false") and "delete" in names:
        yield "the value of a deleted key", {"nothing": check_option("model", kind), initial: inferred}
    if options.initial is not None:
        return

    # Operations marked as final suggest an eventually consistent counter, whose earlier reads may be stale.
    if model.name == "counter" and options.store.final:
        final_reads = check_option("workload", "pn_counter")
        yield "which reads must return the total", {"all reads": inferred, "reads marked :final?": final_reads}
    if model.name == "kv" and names == {"get", "put"} and may_have_versions(history):
        yield "what the pairs are", {"plain values": inferred, "[value, version]": check_option("model", "versioned")}

    taken = {"a queue" if model.name == "queue" else "a register": inferred}
    if history.reading and any(each.subject == PUT_AND_GET_SUBJECT for each in history.reading.questions):
        # The reader offers a queue and a stack. No renaming of operations selects a priority queue.
        yield PUT_AND_GET_SUBJECT, taken | {"a priority queue": check_option("model", "priority-queue")}
    elif names == {"get", "put"} and count_signs_of_a_queue(history) >= _MIN_SIGNS_OF_A_QUEUE:
        yield PUT_AND_GET_SUBJECT, taken | {"a queue": check_option("model", "queue")}  # as with `key=jobs`


def _other_bank_reads(result: CheckResult) -> Iterator[tuple[str, dict[str, Options]]]:
    """In Jepsen's tests, a read without an input covers the whole bank. Another recorder may read a few accounts."""
    history, model = result.choice.history, result.choice.model
    kind, _, argument = model.name.partition(":") if model and not model.is_own else ("", "", "")
    if kind != "bank" or {"whole", "partial"} & {*split_bank_argument(argument)[1]}:
        return
    if not is_from_jepsen(history) and may_have_partial_reads(history):
        prefix = f"bank:{argument}," if argument else "bank:"
        choices = {"all": f"{prefix}whole", "only those that it returned": f"{prefix}partial"}
        yield "the accounts that a read covers", {label: check_option("model", name) for label, name in choices.items()}


def _other_initial_values(result: CheckResult) -> Iterator[tuple[str, dict[str, Options]]]:
    """Propose the values that transactions read but never wrote, unless a key has several of them."""
    if not result.has_unwritten_value:
        return
    reads = {canonical(read): read for read in _unwritten_reads(result.choice.history)}.values()  # distinct pairs
    values = {canonical(value): value for _, value in reads}
    values_by_key = {str(key): value for key, value in reads}
    if not reads or len(values_by_key) < len(reads):
        return
    initial: Value = next(iter(values.values())) if len(values) == 1 else (BY_KEY, tuple(values_by_key.items()))
    if len(reads) > 1 or is_default(initial):  # A single value other than 0, "" or false is a corrupt read.
        choices = {"nothing": "null", "the values that were read": as_json(initial)}
        yield "the initial value of the keys", {label: check_option("initial", text) for label, text in choices.items()}


def _unwritten_reads(history: History) -> Iterator[tuple[Value, Value]]:
    """Yield each (key, value) that a transaction read from a register, but that no transaction wrote."""
    table = transactions.transactions_of(history)
    steps = [(f, key, recorded(value)) for t in range(len(table)) for f, key, value, *_ in table.steps_of(t)]
    written = {canonical((key, value)) for f, key, value in steps if f not in READS}
    for _, key, value in steps:
        if value is not None and not isinstance(value, tuple) and canonical((key, value)) not in written:
            yield key, value
