"""The names that `--model` takes, with their arguments: models, and checkers of collections.

Models are exact. The checkers are quick, and need no answer to every question. A new one is one more line of MODELS, or
of CHECKERS.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from types import FunctionType
from typing import Any, Final

import msgspec
from msgspec import Struct

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.argument_errors import argument_error
from splitbrain.histories.value import to_value
from splitbrain.support.loading import resolve

from ..checker import Checker
from .model import Model


def holding(home: str, integer: bool = False) -> Callable[[str], Model]:
    """For names such as `register:0`: a function that makes the model from its initial value, written in JSON."""

    def told(text: str) -> Model:
        initial, make = _first(text, integer), resolve(home, __package__)
        by_key = isinstance(initial, dict)
        model: Model = resolve(".initial_values:by_key", __package__)(make, initial) if by_key else make(initial)
        return model

    return told


def _first(text: str, integer: bool) -> Any:
    """The first value in a text of JSON, or a dictionary with one for each key."""
    try:
        found = msgspec.json.decode(text)
        values = {
            key: to_value(each) for key, each in (found if found and isinstance(found, dict) else {"": found}).items()
        }
    except (msgspec.DecodeError, UnicodeError, RecursionError, HistoryError):
        raise UsageError("the initial value of a model must be JSON, as in register:0") from None
    if integer and {*map(type, values.values())} - {int}:
        raise UsageError("the initial value of a counter or an account must be an integer")
    return values if isinstance(found, dict) else values[""]


def bank(text: str) -> Model:
    """A bank from the text after its name: first balances, `overdraft`, or both with a comma between them."""
    balance = None if text == "overdraft" else _first(text.removesuffix(",overdraft"), integer=True)
    balance = tuple(balance.items()) if isinstance(balance, dict) else balance
    model: Model = resolve(".bank_inference:bank_of", __package__)(balance, overdraft=text.endswith("overdraft"))
    return model


def lock(home: str, anybody: str = "") -> Callable[[str], Model]:
    """For names such as `mutex:single`: a function that makes the lock from the words after its name.

    `single`: all operations are on one lock; `anybody`: any process may release it.
    """
    return lambda text: _lock(text, resolve(home, __package__), resolve(anybody, __package__) if anybody else None)


def _lock(text: str, make: Callable[[], Model], anybody: Callable[[], Model] | None = None) -> Model:
    words = {"single": "one lock for all values", **({"anybody": "may release it"} if anybody else {})}
    said = text.split(",")
    if not words.keys() >= {*said}:
        raise UsageError(f"this lock accepts: {', '.join(f'{word} ({why})' for word, why in words.items())}")
    model = anybody() if anybody and "anybody" in said else make()
    return replace(model, adapt=resolve(".lock_names:single", __package__)) if "single" in said else model


def permits(text: str) -> Model:
    """A semaphore from the number of its permits, and perhaps more words."""
    number, comma, words = text.partition(",")
    if not number.isdecimal() or not int(number):
        raise UsageError("a semaphore needs a number of permits, as in semaphore:2")
    make = partial(resolve(".locks:semaphore", __package__), int(number))
    return _lock(words, make) if comma else make()


class ModelKind(Struct, frozen=True):
    """How to make a model: `make()`, or `told(text)` with the text after its name, as in `register:0`.

    `home` names the function that makes it, `suits` that which says whether the answers of a history can be those of
    this model; without it the model is never inferred.
    """

    home: str
    told: Callable[[str], Model] | None = None
    suits: str = ""

    def make(self) -> Model:
        """The model, holding nothing at first."""
        model: Model = resolve(self.home, __package__)()
        return model


MODELS: Final[Mapping[str, ModelKind]] = {
    "register": ModelKind(".registers:register", holding(".registers:register"), ".model_inference:register"),
    "cas-register": ModelKind(
        ".registers:cas_register", holding(".registers:cas_register"), ".model_inference:register"
    ),
    "kv": ModelKind(".key_values:kv", holding(".key_values:kv_holding"), ".model_inference:kv"),
    "set": ModelKind(".grow_only_sets:grow_only_set", None, ".model_inference:elements"),
    "counter": ModelKind(".counters:counter", holding(".counters:counter", integer=True), ".model_inference:sums"),
    "queue": ModelKind(".queues:queue", None, ".model_inference:single_elements"),
    "unordered-queue": ModelKind(".bag:unordered_queue"),
    "stack": ModelKind(".stacks:stack", None, ".model_inference:anything"),
    "priority-queue": ModelKind(
        ".priority_queues:priority_queue", lambda text: resolve(".priority_queues:priority_queue", __package__)(text)
    ),
    "mutex": ModelKind(
        ".mutexes:mutex", lock(".mutexes:mutex", ".locks:mutex_of_anybody"), ".model_inference:no_fences"
    ),
    "reentrant-mutex": ModelKind(".locks:reentrant_mutex", lock(".locks:reentrant_mutex")),
    "fenced-mutex": ModelKind(".locks:fenced_mutex", lock(".locks:fenced_mutex"), ".model_inference:fences"),
    "semaphore": ModelKind(".locks:unknown_semaphore", permits),
    "versioned": ModelKind(".versioned:versioned", holding(".versioned:versioned"), ".model_inference:versioned"),
    "objects": ModelKind(
        ".object_stores:object_store", holding(".object_stores:object_store"), ".model_inference:tagged"
    ),
    "versioned-register": ModelKind(".versioned_register:versioned_register", None, ".versioned_register:suits"),
    "multi-register": ModelKind(".multi_register:multi_register", None, ".model_inference:transactions"),
    "transactions": ModelKind(".transactions:transactions", None, ".model_inference:anything"),
    "bank": ModelKind(".bank_inference:bank_of", bank, ".model_inference:anything"),
    "rmw-register": ModelKind(
        ".rmw_registers:rmw_register", holding(".rmw_registers:rmw_register"), ".model_inference:modified"
    ),
    "cas-register0": ModelKind(".knossos:cas_register0"),
}
"""In the order in which they are tried on a history."""


class CheckerKind(Struct, frozen=True):
    """A checker: its home, the names of the operations that it looks at, and what it finds.

    `words` are what may be said after its name, each with the option that it sets.
    """

    home: str
    operations: str
    finds: str
    words: Mapping[str, Mapping[str, Any]] = {}

    def make(self, word: str = "") -> Checker:
        """The checker, with the option that the word sets."""
        found = resolve(self.home, __package__)
        checker: Checker = found(**self.words.get(word, {})) if callable(found) else found
        return checker


CHECKERS: Final[Mapping[str, CheckerKind]] = {
    "set-full": CheckerKind(
        "..sets:set_full",
        "add read",
        "lost, unknown and duplicated elements",
        {"linearizable": {"linearizable": True}},
    ),
    "total-queue": CheckerKind(
        "..queues:total_queue",
        "enqueue dequeue drain",
        "lost, unknown and duplicated queue elements",
        {"redelivery": {"at_most_once": False}},
    ),
    "watch": CheckerKind(
        "..watches:watches",
        "put delete compact watch follow drain",
        "changes that a stream lost, repeated or reordered",
    ),
    "unique-ids": CheckerKind("..unique_ids:unique_ids", "generate", "duplicate ids"),
    "counter-bounds": CheckerKind("..counters:counter", "add inc decr read", "reads outside the possible range"),
    "lock": CheckerKind(
        "..locks:lock",
        "acquire release",
        "two holders of one lock, fencing tokens that do not increase",
        {"leases": {"leases": True}},
    ),
}

NAMES: Final = (*MODELS, *CHECKERS)
"""All that `splitbrain check --model` takes."""

ALIASES: Final = {"fifo-queue": "queue", "lock": "mutex", "map": "kv"}
"""What others call some of them."""


def by_name(name: str) -> Model:
    """The model of that name, such as `register`, or `register:0` for one that holds 0 at first, any value in JSON.

    Raises UsageError, naming the models there are.
    """
    kind, colon, text = name.partition(":")
    kind = ALIASES.get(kind, kind)
    if kind not in MODELS:
        raise UsageError(f"no model named {kind!r}: choose one of {', '.join(NAMES)}")
    if not colon:
        return MODELS[kind].make()
    told = MODELS[kind].told
    if told is None:
        others = ", ".join(other for other, each in MODELS.items() if each.told)
        raise UsageError(f"the model {kind} takes no argument; these models do: {others}")
    try:
        return replace(told(text), name=f"{kind}:{text}")
    except UsageError as error:
        raise UsageError(f"{name!r}: {error}") from None


def named(name: str) -> Model | Checker:
    """The model or the checker of that name, such as `set-full`, or `set-full:linearizable`.

    Raises UsageError if there is none.
    """
    kind, colon, word = name.partition(":")
    if kind not in CHECKERS:
        return by_name(name)
    words = CHECKERS[kind].words
    if colon and word not in words:
        said = " or ".join(f"{kind}:{other}" for other in words) or f"{kind} alone"
        raise UsageError(f"no checker named {name!r}: use {said}")
    return CHECKERS[kind].make(word)


def model_of(given: object) -> Model:
    """The model that a user gave, as a `Model` or by its name. Raises UsageError for anything else."""
    if isinstance(given, str):
        return by_name(given)
    if not isinstance(given, Model):
        instead = f"call it, as in {given.__name__}()" if isinstance(given, FunctionType) else ""
        raise argument_error("a model must be a splitbrain.Model or a name such as 'register'", given, instead)
    return given


ADVICE: Final = "choose a model with --model (see `splitbrain list models`)"


class NoModelError(UsageError):
    """Nobody says what the objects of a history are, and their operations do not tell."""
