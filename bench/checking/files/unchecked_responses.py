"""Finds the responses that a bundled model or checker ignores, although they say more than that an update succeeded.

For example, a file records `SET x 2 → 7`. The register model ignores the response of a write. If that 7 is the previous
value, a wrong one would go unnoticed, so its meaning is an ambiguity. If the file has nothing but writes, no response
was checked at all (`has_only_writes`).

In a file's `FieldMapping`, `names` maps each recorded operation name (`f`) to the model's (`kind`), and `answers` holds
the meanings of responses that the user has declared or the reader has inferred.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final

from splitbrain.checkers.checker import model_in
from splitbrain.checkers.models.operation_names import functions, listed_inputs, listed_outputs
from splitbrain.checkers.transactions import EVERY as LEVELS
from splitbrain.histories.column_functions import (
    GREATER,
    LESS,
    compare_columns,
    distinct,
    distinct_values,
    filter_rows,
    rows_with,
    take_rows,
)
from splitbrain.histories.columns import Columns
from splitbrain.histories.field_mapping import (
    ALL,
    COUNT,
    Ambiguity,
    FieldMapping,
    Options,
    UnsupportedChoice,
    option_token,
)
from splitbrain.histories.formats.rows.lazy_values import LazyValues
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.support.advice import advice_with
lazy from splitbrain.checkers.models import user_models
lazy from splitbrain.histories.formats.vocabulary import is_blank, known_meaning

from .checker_choice import CheckerChoice

NOTHING_CHECKED: Final = "no response could have shown a violation"

_TRANSACTIONS: Final = ("write", "txn")
_IGNORED: Final = {
    **dict.fromkeys(("register", "cas-register", "cas-register0", "rmw-register", "kv"), ("write", "put", "delete")),
    **dict.fromkeys(("queue", "unordered-queue", "total-queue", "stack", "priority-queue"), ("enqueue", "push")),
    **dict.fromkeys(("set", "set-full", "converged-set"), ("add", "broadcast")),
    **dict.fromkeys(("mutex", "reentrant-mutex", "semaphore", "lock"), ("acquire", "release")),
    **dict.fromkeys(("multi-register", *LEVELS), _TRANSACTIONS),
    "fenced-mutex": ("release",),
    "versioned": ("put",),
    "objects": ("delete", "delete-if"),
    "transactions": ("multi_put",),
    "bank": ("transfer",),
    "watch": ("compact",),
    "kafka": ("assign", "subscribe"),
}
"""For each model or checker, the operations whose responses it ignores, except for refusals and lists of steps."""
_ALWAYS_POSSIBLE: Final = frozenset(
    ("write", "put", "multi_put", "delete", "append", "add", "remove", "inc", "decr", "enqueue", "push")
)
"""Operations that are legal in any state, unless they return a value."""
# Models in which a write is not always legal, so that writes alone can show a violation.
_MAY_REFUSE: Final = ("versioned", "versioned-register", "multi-register")
_EVENT_FORMATS: Final = ("events", "elle", "jepsen", "jepsen-log")
_OTHER_RESULTS: Final = UnsupportedChoice(
    "other results",
    advice_with("no bundled model checks them: record null instead, or pass {}", "model", "module:NAME"),
    only_adds=True,
)


def has_informative_updates(history: History, mapping: FieldMapping) -> bool:
    """Return whether `response_ambiguities` may find something in the file, whichever model is chosen."""
    ignored = {kind for kinds in _IGNORED.values() for kind in kinds}
    # Decoding the steps of all transactions would take longer than the check.
    return any(kind == "txn" or _has_responses(history, f) for f, kind in mapping.names.items() if kind in ignored)


def response_ambiguities(
    history: History, choice: CheckerChoice, grade: str, user_names: Mapping[str, str]
) -> Iterator[Ambiguity]:
    """Yield an ambiguity for each update with unchecked responses. A `Recorder` examines its own."""
    mapping = history.reading or FieldMapping()
    repeats_arguments = _repeats_arguments(mapping)
    if history.source.is_literal or not (grade == "valid" or (grade == "invalid" and repeats_arguments)):
        return
    if "transactions" in vars(history):  # The native reader accepts only lists of steps as responses.
        return
    ignored = _ignored_functions(choice)
    for kind in sorted(functions(history).intersection(ignored)):
        names = [f for f, ours in {**mapping.names, **user_names}.items() if ours == kind] or [kind]
        undeclared = [f for f in names if ALL not in mapping.answers.get(f, ())]
        if grade == "valid":
            answered = () if repeats_arguments else set(mapping.doubted).intersection(user_names)
            undeclared = [f for f in undeclared if f not in answered and not _may_be_exchange(f, mapping)]
        if not undeclared:
            continue
        responses = _unchecked_responses(history, kind, mapping, names, checks_lists=ignored == _TRANSACTIONS)
        if not responses:
            continue
        choices: dict[str, Options] = {}
        wildcards = [("answers", f"{option_token(f)}:{ALL}") for f in undeclared]
        if history.reread is not None:
            choices["only success"] = dict.fromkeys(wildcards, "ok")
        written = listed_inputs(history, {"write", "put"} if kind == "delete" else {kind})
        may_be_values = not {*map(type, responses)}.isdisjoint(map(type, written))
        if may_be_values and repeats_arguments and kind != "delete" and choices:
            choices["the values that were written"] = dict.fromkeys(wildcards, "input")
        elif grade == "invalid":
            continue
        if may_be_values and kind in ("write", "put", "delete") and grade == "valid":
            choices["previous values"] = {("f", f): "exchange" for f in undeclared}
        example = option_token(responses[0])[:40]
        yield Ambiguity(f"what responses such as `{undeclared[0]} → {example}` are", choices, _OTHER_RESULTS)


def _repeats_arguments(mapping: FieldMapping) -> bool:
    """Return whether completions repeat their arguments. Different ones may be those that the system applied."""
    return mapping.format in _EVENT_FORMATS or bool(mapping.invocations and "value" in mapping.fields)


def _may_be_exchange(f: str, mapping: FieldMapping) -> bool:
    """Return whether the reader asks if `f` returns previous values, so that its responses are checked as such."""
    return any({("f", f): "exchange"} in each.choices.values() for each in mapping.questions)


def _unchecked_responses(
    history: History, kind: str, mapping: FieldMapping, names: Sequence[str], *, checks_lists: bool
) -> list[Value]:
    """Return the distinct responses that are neither echoes, nor acknowledgements, nor tokens with a meaning."""
    columns = history.columns
    updates = rows_with(columns.f, {cell for cell in distinct(columns.f) if columns.values[cell] == kind})
    rows = filter_rows(updates, columns.outcome, {0})
    if checks_lists:
        rows = filter_rows(rows, columns.output, _scalar_cells(columns))
    cells = take_rows(columns.output, rows)
    if not any(cells) or (kind == "acquire" and _are_fencing_tokens([columns.values[cell] for cell in cells])):
        return []
    differing = filter_rows(rows, compare_columns(columns.input, columns.output), {LESS, GREATER})
    responses = distinct_values(take_rows(columns.output, differing), columns.values)
    all_responses = distinct_values(cells, columns.values)
    # A constant says nothing about the state, unless it is a value that was written, or may be a balance.
    is_constant = len(rows) > 1 and len({*map(repr, all_responses)}) == 1
    may_be_balance = kind == "transfer" and str not in map(type, all_responses)
    if is_constant and not may_be_balance and all_responses[0] not in listed_inputs(history, {kind, "write", "put"}):
        return []
    # One 0 or 1 is no code where the other responses are null, or where the input was expected.
    is_exception = cells.count(0) == len(cells) - 1 and (len(cells) > 1 or _repeats_arguments(mapping))
    tokens = {token for f in names for token in mapping.answers.get(f, ())}
    # But the null may have replaced the other code, and a lock has no value to return.
    is_exception &= tokens.isdisjoint(("0", "1")) and kind not in ("acquire", "release")

    def is_acknowledgement(response: Value) -> bool:
        if type(response) is int:  # The reader asks about 0 and 1 wherever they may be failures or counts.
            return not is_exception if response in (0, 1) else known_meaning(response) == "ok"
        return response in (True, False, ()) or is_blank(response) or known_meaning(response) == "ok"

    return [each for each in responses if not is_acknowledgement(each) and option_token(each) not in tokens]


def _are_fencing_tokens(responses: Sequence[Value]) -> bool:
    """Return whether several integers increase, which is all that a fenced lock requires of them."""
    tokens = [response for response in responses if type(response) is int]
    return len(tokens) == len(responses) > 1 and all(earlier < later for earlier, later in pairwise(tokens))


def _scalar_cells(columns: Columns) -> set[int]:
    """Return the indexes of the values that are no lists, without decoding the steps of transactions."""
    values = columns.values
    cells = rows_with(values.step_counts, {0}) if isinstance(values, LazyValues) else range(len(values))
    return {cell for cell in cells if type(values[cell]) is not tuple}


def has_only_writes(history: History, choice: CheckerChoice, mapping: FieldMapping | None) -> bool:
    """Return whether all successful operations are writes that the bundled model allows in any state."""
    succeeded = {f for f, outcome in history.counts if outcome == "ok"}
    if _model_name(choice) in ("", *_MAY_REFUSE) or not succeeded <= _ALWAYS_POSSIBLE:
        return False
    # A response that counts elements is checked, even for an operation whose responses are otherwise ignored.
    counting = mapping.with_meaning(COUNT) if mapping else set()
    checked = succeeded.difference(_ignored_functions(choice)) | counting
    return not any(_has_responses(history, f) for f in checked)


def accepts_anything(choice: CheckerChoice) -> bool:
    """Return whether the user's model seems to allow every response. This heuristic never changes the verdict."""
    if choice.model is None or not choice.model.is_own:
        return False
    return user_models.accepts_anything(choice.model, choice.history)


def _ignored_functions(choice: CheckerChoice) -> tuple[str, ...]:
    """Return the operations whose responses the choice ignores."""
    name = _model_name(choice)
    if choice.model is None and choice.checkers and not name:
        name = choice.checkers[0].name
    # The checker `lock` checks fencing tokens, and a set with `remove` or `contains` the responses of `add`.
    if name == "lock" and int in map(type, listed_outputs(choice.history, "acquire")):
        name = "fenced-mutex"
    if name == "set" and any(f in ("remove", "delete", "contains") for f, _ in choice.history.counts):
        return ()
    return _IGNORED.get(name, ())


def _model_name(choice: CheckerChoice) -> str:
    """Return the bundled model's name without its initial values, or "" if no bundled model is used."""
    model = choice.model
    if choice.is_from_workload and len(choice.checkers) == 1:
        model = model_in(choice.checkers[0])
    return "" if model is None or model.is_own else model.name.replace(":", " ").partition(" ")[0]


def _has_responses(history: History, f: str) -> bool:
    return any(response is not None for response in listed_outputs(history, f))
