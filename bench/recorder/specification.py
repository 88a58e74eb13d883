"""The user's statements about a recorded object, and the model operation that each of its methods stands for."""

import asyncio
import queue
from collections.abc import Mapping, Set
from dataclasses import dataclass, replace
from typing import Any, Final, Literal

from splitbrain.checkers.checker import Checker
from splitbrain.checkers.models import Model
from splitbrain.errors import UsageError
from splitbrain.histories.formats.vocabulary import COUNTER_OPS, OPERATIONS, normalize_name, operation, words

from .snapshots import Snapshot

INPUT_COUNTS: Final = {
    **dict.fromkeys(words("read delete dequeue pop peek drain acquire release generate"), 0),
    **dict.fromkeys(words("write create exchange append enqueue push add remove contains inc decr fetch-add"), 1),
    **dict.fromkeys(words("cas compare-exchange"), 2),
}
"""The supported operations of bundled models, each with its number of arguments besides the key."""

STANDARD_QUEUES: Final[Mapping[type, str]] = {
    **dict.fromkeys((queue.Queue, queue.SimpleQueue, asyncio.Queue), "queue"),
    **dict.fromkeys((queue.LifoQueue, asyncio.LifoQueue), "stack"),
    **dict.fromkeys((queue.PriorityQueue, asyncio.PriorityQueue), "priority-queue"),
}

HELPERS: Final = words("len size qsize empty is_empty full locked contains keys values items")
"""Methods that describe an object's contents. Unless the model has them, they are checked separately."""

_WITHOUT_DATA: Final = words("task_done join ping close aclose")
_UNSUPPORTED_MODELS: Final = words("bank versioned versioned-register multi-register transactions watch")
_INSERTS: Final = words("put append add insert push enqueue")
_REMOVALS: Final = words("get take pop popleft dequeue")
_QUEUE: Final = dict.fromkeys(_INSERTS, "enqueue") | dict.fromkeys(_REMOVALS, "dequeue")
_STACK: Final = dict.fromkeys(_INSERTS, "push") | dict.fromkeys(_REMOVALS, "pop")
_REGISTER: Final = {
    "get": "read",
    "value": "read",
    "get_value": "read",
    "set_value": "write",
    "put": "write",
    "invalidate": "delete",
}
_ALIASES: Final = {
    **dict.fromkeys(("queue", "unordered-queue", "total-queue"), _QUEUE),
    **dict.fromkeys(("stack", "priority-queue"), _STACK),
    "set": {"get": "read", "delete": "remove", "discard": "remove", "contains": "contains"},
}


@dataclass(frozen=True)
class Specification:
    """The arguments of `Recorder` and the model. `initial` has (key, value) pairs, where None means every key.

    `placeholder` is the meaning of a result that was stored but also stands for a missing value, as the 0 of
    `get(key, 0)` may. By default, the outcome of such a call is unknown.
    """

    keyed: bool
    names: Mapping[str, str]
    missing: tuple[object, ...]
    failed: tuple[object, ...]
    unknown: tuple[object, ...]
    initial: tuple[tuple[Snapshot | None, Snapshot], ...] | None
    evicts: bool | None
    as_text: bool | None
    model: Model | Checker | None = None
    placeholder: Literal["missing", "stored"] | None = None

    def __post_init__(self) -> None:
        if any(isinstance(each, BaseException) for each in (*self.missing, *self.failed, *self.unknown)):
            raise UsageError("pass an exception's class instead of an instance, as in unknown=TimeoutError")
        if not self.own_model and self.model_kind in _UNSUPPORTED_MODELS:
            raise UsageError(f"Recorder does not support the model {self.model_kind}: verify with your own Model")
        has_results = not all(isinstance(each, type) for each in (*self.missing, *self.failed, *self.unknown))
        if self.own_model and (self.initial or self.evicts or has_results):
            raise UsageError(
                "your own model defines the initial state and the legal results: omit initial= and evicts=, and list "
                "only exceptions in missing=, failed= and unknown="
            )

    @property
    def own_model(self) -> Model | None:
        return self.model if isinstance(self.model, Model) and self.model.is_own else None

    @property
    def model_kind(self) -> str:
        """The model's name without its argument, or "" if the model will be inferred."""
        return self.model.name.partition(":")[0] if self.model else ""

    @property
    def model_options(self) -> list[str]:
        """The parts of a lock model's argument, as in `semaphore:2,anybody`."""
        argument = self.model.name.partition(":")[2] if self.model else ""
        return argument.split(",") if argument else []

    @property
    def permits(self) -> int:
        """The number of callers that may hold the lock at once."""
        return int(self.model_options[0]) if self.model_kind == "semaphore" and self.model_options else 1

    def extended(self, **changes: Any) -> Specification:
        """Return a copy with further declarations. Names, results and exceptions are added to the existing ones."""
        return replace(
            self,
            names={**self.names, **changes.pop("names", {})},
            failed=(*self.failed, *changes.pop("failed", ())),
            unknown=(*self.unknown, *changes.pop("unknown", ())),
            **changes,
        )

    def operations(self, methods: Set[str]) -> dict[str, str]:
        """Map each checked method to its operation. Raises UsageError for a method that may change data unnoticed."""
        names = {method: self.names.get(method, method) for method in sorted(methods)}
        aliases = {} if self.own_model else self._aliases({*map(standard_name, names.values())})
        supported = self.own_model.functions if self.own_model else {*INPUT_COUNTS} - {"contains"} | {*aliases.values()}
        operations = {}
        for method, name in names.items():
            standard = standard_name(name)
            candidates = (name, standard) if self.own_model else (aliases.get(standard, standard),)
            if known := [candidate for candidate in candidates if candidate in supported]:
                operations[method] = known[0]
            elif method in self.names or method not in HELPERS | _WITHOUT_DATA:
                subject = f"the model {self.own_model.name} has no" if self.own_model else "unknown"
                raise UsageError(
                    f"{subject} operation {name}: pass f={{{method!r}: NAME}} to Recorder, where NAME is None if the "
                    f"method changes no data, or one of {', '.join(sorted(supported))}; or verify with your own model"
                )
        return operations

    def _aliases(self, names: Set[str]) -> Mapping[str, str]:
        """Choose the meanings of names such as `get`, which reads a register but removes an element from a queue."""
        if self.model:
            return _ALIASES.get(self.model_kind, _REGISTER)
        if names & {"enqueue", "dequeue", "popleft"} and not names >= {"pop", "popleft"}:
            return _QUEUE
        if "push" in names or names >= {"append", "pop"}:
            return {"append": "push"}
        if "put" in names and not self.keyed:
            raise UsageError(
                "put may write a key, a queue or a register: pass keyed=True to Recorder if its first argument is a "
                "key, or name the model, as in verify('queue') or verify('register')"
            )
        if "acquire" in names:
            raise UsageError("name the type of lock, as in verify('mutex'), 'reentrant-mutex' or 'semaphore:2'")
        if names == {"add"}:
            raise UsageError("add may update a set or a counter: call verify('set') or verify('counter')")
        is_set = (
            not self.keyed and names.isdisjoint({"write", *COUNTER_OPS}) and names & {"contains", "discard", "delete"}
        )
        return _ALIASES["set"] if is_set else _REGISTER


def declares_error(declared: tuple[object, ...], error: type[BaseException] | None) -> bool:
    """Return whether `declared` lists this exception or a base class."""
    return error is not None and any(isinstance(each, type) and issubclass(error, each) for each in declared)


def is_among(source: object, candidates: tuple[object, ...]) -> bool:
    """Like `in`, but False is not 0, and the user's own `__eq__` is never called."""
    is_plain = isinstance(source, int | float | str | bytes)
    return any(each is source or (is_plain and type(each) is type(source) and each == source) for each in candidates)


def standard_name(method: str) -> str:
    """Translate an alias such as `incr`. Unlike in a file, `get_all` is not a `get`, and `update` may not overwrite."""
    if method in OPERATIONS or method == "update":
        return method
    standard = operation(normalize_name(method)[0])
    return standard if standard in OPERATIONS else method
