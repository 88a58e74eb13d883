"""Finds the answers of a file that its model does not judge, and the passes in which it judged none."""

from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.models.operation_names import listed_answers
from splitbrain.histories.history import History
from splitbrain.histories.reading import ALL, COUNT, Reading

from .checker_choice import CheckerChoice

NOTHING_JUDGED: Final = "no answer could have been wrong"

_IGNORED: Final = {
    **dict.fromkeys(("register", "cas-register", "rmw-register", "kv"), ("write", "put", "delete")),
    **dict.fromkeys(("queue", "unordered-queue", "stack", "priority-queue"), ("enqueue", "push")),
    "set": ("add",),
}
"""For each model, the operations that may answer anything."""
_ALWAYS_POSSIBLE: Final = frozenset(("write", "put", "delete", "append", "add", "inc", "decr", "enqueue", "push"))
"""The operations that cannot be wrong if they have no answer."""
_MAY_REFUSE: Final = ("versioned", "versioned-register", "multi-register", "transactions")


def with_ignored_answers(reading: Reading, history: History, choice: CheckerChoice) -> Reading:
    """The reading with `write:<all>=ok` for each operation that has answers which the model ignores."""
    answers = dict(reading.answers)
    for f, kind in reading.names.items():
        if kind in _IGNORED.get(_name(choice), ()) and _has_answers(history, kind):
            answers[f] = {ALL: "ok", **answers.get(f, {})}
    return replace(reading, answers=answers)


def has_only_writes(history: History, choice: CheckerChoice, reading: Reading | None) -> bool:
    """Whether all answered operations are changes that a bundled model allows in any state."""
    answered = {f for f, outcome in history.counts if outcome == "ok"}
    if _name(choice) in ("", *_MAY_REFUSE) or not answered <= _ALWAYS_POSSIBLE:
        return False
    counting = reading.with_meaning(COUNT) if reading else set()
    judged = answered.difference(_IGNORED.get(_name(choice), ())) | counting
    return not any(_has_answers(history, f) for f in judged)


def accepts_anything(choice: CheckerChoice) -> bool:
    """Whether the user's model seems to allow every answer. That is no proof, so the grade stays."""
    if choice.model is None or not choice.model.is_own:
        return False
    from splitbrain.checkers.models import own_models

    return own_models.accepts_anything(choice.model, choice.history)


def _name(choice: CheckerChoice) -> str:
    """The name of the bundled model without its first values; "" if there is none."""
    model = choice.model
    return "" if model is None or model.is_own else model.name.replace(":", " ").partition(" ")[0]


def _has_answers(history: History, f: str) -> bool:
    return any(each is not None for each in listed_answers(history, f))
