"""Finds what a pass of `splitbrain check` did not verify, because the model ignores some responses.

For example, a file records `SET x 2 → 1`. The register model ignores the response of a write. If that 1 is the previous
value, a wrong one would go unnoticed, so the pass gets a caveat (`caveats_of`). If the file has nothing but such
writes, no response was checked at all (`has_only_writes`).

A `FieldMapping` records how a third-party file was read:
- `names` maps each operation name in the file (`f`) to the model's (`kind`): `{"SET": "write"}`.
- `answers` and `outcomes` hold the meanings of responses and of statuses: `{"SET": {"NOT_STORED": "fail"}}`.
- `doubted` lists the operation names that could stand for several kinds.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import model_in
from splitbrain.checkers.models.operation_names import listed_inputs, listed_outputs
from splitbrain.histories.field_mapping import ALL, COUNT, ECHO, FieldMapping
from splitbrain.histories.history import History
from splitbrain.support.advice import spelled
lazy from splitbrain.checkers.models import user_models
lazy from splitbrain.histories.formats.vocabulary import (
    CONDITIONAL,
    LOCK_HELD_TOKENS,
    MUTATING_OPS,
    known_meaning,
    normalize_name,
)

from .checker_choice import CheckerChoice

NOTHING_CHECKED: Final = "no response could have shown a violation"

_IGNORED: Final = {
    **dict.fromkeys(("register", "cas-register", "rmw-register", "kv"), ("write", "put", "delete")),
    **dict.fromkeys(("queue", "unordered-queue", "stack", "priority-queue"), ("enqueue", "push")),
    "set": ("add",),
}
"""For each model, the operations whose responses it ignores."""
_ALWAYS_POSSIBLE: Final = frozenset(
    ("write", "put", "multi_put", "delete", "append", "add", "remove", "inc", "decr", "enqueue", "push")
)
"""Operations that are legal in any state, unless they return a value."""
# Models in which a write is not always legal, so that writes alone can show a violation.
_MAY_REFUSE: Final = ("versioned", "versioned-register", "multi-register")
_NO_LOCK: Final = frozenset(("false", "no", "null", "nil", "0"))
"""Responses, besides `busy`, to a client that fails to acquire a lock or does not hold it."""


def with_ignored_responses(mapping: FieldMapping, history: History, choice: CheckerChoice) -> FieldMapping:
    """Add a mapping such as `write:<all>=ok` for each operation whose responses the model ignores."""
    meanings = dict(mapping.answers)
    for f, kind in mapping.names.items():
        if kind in _ignored_functions(choice) and _has_responses(history, kind):
            meanings[f] = {ALL: "ok", **meanings.get(f, {})}
    return replace(mapping, answers=meanings)


def caveats_of(history: History, choice: CheckerChoice, mapping: FieldMapping | None) -> list[str]:
    """Return the caveats of a pass in which a bundled model ignored responses that may reveal the state."""
    if mapping is None or not _model_name(choice):
        return []
    caveats = []
    if refusals := sorted({*_refusals(mapping)}):
        caveats.append(f"these rejections were not checked: {', '.join(refusals)}")
    if writes := [f for f in mapping.names if _may_return_old_values(f, history, choice, mapping)]:
        option = spelled("f", dict.fromkeys(writes, "exchange"))
        caveats.append(
            f"the results of {' and '.join(writes)} were not checked: if they are previous values, pass {option}"
        )
    return caveats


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


def _refusals(mapping: FieldMapping) -> Iterator[str]:
    """Yield the rejections that reveal the state but are not checked, such as `append → NOT_STORED`.

    A model allows a failed operation in any state. So it would not notice a lock that responds `busy` while it is free.
    """
    for f, meanings in (*mapping.outcomes.items(), *mapping.answers.items()):
        kind = mapping.names.get(f)
        for response, meaning in meanings.items():
            # Consider only updates whose response means a failure or a missing key.
            if kind not in MUTATING_OPS - {"exchange", "compare-exchange"} or meaning not in ("fail", "null", "absent"):
                continue

            # Unlike a generic error, these rejections say whether the lock is held, or whether the key exists.
            name = normalize_name(response)[0]
            is_lock_rejection = (
                kind in ("acquire", "release") and meaning == "fail" and name in LOCK_HELD_TOKENS | _NO_LOCK
            )
            is_key_rejection = name in ("notstored", "exists") or known_meaning(response.strip('"')) == "absent"
            # A conditional write or a delete that reports a missing key has a result, which the model does check.
            is_checked = meaning != "fail" and (kind in CONDITIONAL | {"delete"} or f in mapping.doubted)
            if is_lock_rejection or (is_key_rejection and not is_checked):
                yield f"{f} → {response}"


def _may_return_old_values(f: str, history: History, choice: CheckerChoice, mapping: FieldMapping) -> bool:
    """Return whether a write's unchecked responses resemble written values. They may be previous values or versions."""
    kind = mapping.names[f]
    is_ignored = kind in ("write", "put", "delete") and kind in _ignored_functions(choice)
    if not is_ignored or f in mapping.doubted or kind in mapping.with_meaning(COUNT):
        return False
    # `ECHO` stands for a response that equals the operation's input.
    if kind == "put" and ECHO in mapping.answers.get(f, ()) and mapping.fields.get("output"):
        return True
    responses = listed_outputs(history, kind)
    nonempty = [*filter(None, responses)]
    written = listed_inputs(history, {"write", "put"}) if nonempty else []
    # Responses of only 0 and 1 are taken as status codes, unless 1 was also written.
    is_code = {*responses} <= {0, 1} and 1 not in written
    # The responses resemble written values if the two have a type in common.
    return not is_code and not {*map(type, nonempty)}.isdisjoint(map(type, written))


def _ignored_functions(choice: CheckerChoice) -> tuple[str, ...]:
    """A set with `remove` or `contains` checks the responses of `add` too."""
    name = _model_name(choice)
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
