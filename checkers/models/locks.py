"""Lock variants: reentrant locks, semaphores, fenced locks, and locks that any process may release.

All have `acquire` and `release`. Except in the last variant, only a holder may release.

Each `step` returns the allowed (output, next state) pairs: none if the operation is impossible, and ANY for an
unchecked output. The *culprit* is the operation that made the history non-linearizable.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Final, cast

from msgspec import structs

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..signatures import Shape, Signature, Signatures
from . import lock_names
from .model import ANY, Adapted, Anomaly, Model, State, Step
from .mutexes import describe
from .operation_names import listed_outputs

LOCK_OPERATIONS: Final = frozenset({"acquire", "release"})

BLIND_OPERATIONS: Final = {"acquire": "held", "release": "free"}
"""The unconditional operation that replaces each operation in a counterexample."""


def mutex_of_anybody() -> Model:
    """Return the model of a lock that any process may release, as in Knossos."""

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        if operation.f in BLIND_OPERATIONS.values():
            return ((ANY, operation.f == "held"),)
        # The state is whether the lock is held. A release needs a held lock, and an acquire a free one.
        return ((ANY, not state),) if bool(state) == (operation.f == "release") else ()

    return Model(
        name="mutex:anybody",
        functions=LOCK_OPERATIONS,
        initial=False,
        step=step,
        is_reset=lambda _: True,
        blind=lambda operation: structs.replace(operation, f=BLIND_OPERATIONS.get(operation.f, operation.f)),
        adapt=lock_names.by_name,
        describe=describe,
        describe_state=lambda state: "held" if state else "free",
    )


def reentrant_mutex() -> Model:
    """Return the model of a lock that its holder may acquire repeatedly, and must release equally often."""

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        owner, times = cast("tuple[int | None, int]", state)
        if operation.f == "acquire":
            return ((ANY, (operation.process, times + 1)),) if owner in (None, operation.process) else ()
        if owner != operation.process:
            return ()
        return ((ANY, (owner, times - 1) if times > 1 else (None, 0)),)

    def format_state(state: State) -> str:
        owner, times = cast("tuple[int | None, int]", state)
        return "free" if owner is None else f"held by process {owner}, {times} times"

    return _owned_lock_model(
        "reentrant-mutex", (None, 0), step, format_state, "a lock that its holder may acquire again"
    )


def semaphore(permits: int) -> Model:
    """Return the model of a semaphore: `acquire` takes a permit, and `release` returns one that the process holds."""

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        held = dict(cast("tuple[tuple[int, int], ...]", state))
        own = held.get(operation.process, 0)
        if operation.f == "acquire":
            return ((ANY, _state(held, operation.process, own + 1)),) if sum(held.values()) < permits else ()
        return ((ANY, _state(held, operation.process, own - 1)),) if own else ()

    def format_state(state: State) -> str:
        held = cast("tuple[tuple[int, int], ...]", state)
        return "free" if not held else ", ".join(f"{times} held by process {process}" for process, times in held)

    return _owned_lock_model("semaphore", (), step, format_state, "N permits; acquire takes one and release returns it")


def semaphore_of_anybody(permits: int) -> Model:
    """Return the model of a counting semaphore: a release by any process adds a permit, even beyond `permits`."""

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        free = cast(int, state) + (1 if operation.f == "release" else -1)
        return ((ANY, free),) if free >= 0 else ()

    return Model(
        name=f"semaphore:{permits},anybody",
        functions=LOCK_OPERATIONS,
        initial=permits,
        step=step,
        adapt=lock_names.by_name,
        anomaly=anomaly,
        describe=describe,
        describe_state=lambda free: f"{free} free",
    )


def unknown_semaphore() -> Model:
    """Return a placeholder model that raises UsageError when used, because the number of permits is missing."""

    def ask(_model: Model, _history: History) -> Adapted:
        raise UsageError("a semaphore needs a number of permits, as in semaphore:2")

    return replace(semaphore(1), adapt=ask)


def _state(held: Mapping[int, int], process: int, times: int) -> State:
    """Return the sorted (process, permits held) pairs, after setting the count of `process` to `times`."""
    return tuple(sorted((each, count) for each, count in {**held, process: times}.items() if count))


def fenced_mutex() -> Model:
    """Return the model of a lock whose `acquire` returns a strictly increasing fencing token."""

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        owner, greatest = cast("tuple[int | None, int | None]", state)
        if operation.f == "release":
            return ((ANY, (None, greatest)),) if owner == operation.process else ()
        fence = token(operation)
        if owner is not None or (fence is not None and greatest is not None and fence <= greatest):
            return ()
        return ((ANY, (operation.process, greatest if fence is None else fence)),)

    def format_state(state: State) -> str:
        owner, greatest = cast("tuple[int | None, int | None]", state)
        return f"{'free' if owner is None else f'held by process {owner}'}, last token {greatest}"

    def adapt(model: Model, history: History) -> Adapted:
        adapted = lock_names.by_name(model, history)
        return structs.replace(adapted, model=replace(model, signatures=token_signatures(adapted.history)))

    model = _owned_lock_model(
        "fenced-mutex", (None, None), step, format_state, "a lock; acquire → an increasing fencing token"
    )
    return replace(model, adapt=adapt)


def token_signatures(history: History) -> Signatures:
    """If some acquire returned a fencing token, require a token or nothing from the others."""
    has_tokens = any(_token_in(output) is not None for output in listed_outputs(history, "acquire"))
    return {"acquire": Signature(output=_Token("an integer fencing token"))} if has_tokens else {}


class _Token(Shape):
    def fits(self, value: Value) -> bool:
        return value is None or _token_in(value) is not None


TOKEN_FIELDS = ("fence", "token", "fencing-token", "fencing_token")
"""The field names for the token in a structured response."""


def token(operation: Operation) -> int | None:
    """Return an acquire's fencing token, if any: an integer result, or an integer field named in `TOKEN_FIELDS`."""
    return _token_in(operation.output) if operation.f == "acquire" and operation.outcome == "ok" else None


def _token_in(output: Value) -> int | None:
    if isinstance(output, tuple):
        fields = [each for each in output if isinstance(each, tuple) and len(each) == 2 and each[0] in TOKEN_FIELDS]
        output = fields[0][1] if fields else None
    return output if type(output) is int else None


def anomaly(culprit: Operation, counterexample: Sequence[Operation], _operations: Sequence[Operation]) -> Anomaly:
    """Name the anomaly in the culprit's acquire or release."""
    if culprit.f == "release":
        return "released without being held", ()
    fence = token(culprit)
    before = [each for each in counterexample if each.precedes(culprit) and (token(each) or 0) >= (fence or 0)]
    if fence is not None and any(token(each) is not None for each in before):
        return "token not greater than before", ()
    return "acquired while it was held", ()


def observes(operation: Operation, mutator: Operation) -> bool:
    """Operations of one process observe each other, and every acquire observes releases with unknown outcomes.

    A legal sequence stays legal if all operations of a process are removed.
    """
    may_be_free = operation.f == "acquire" and mutator.f == "release" and mutator.outcome == "info"
    return operation.process == mutator.process or may_be_free


def _owned_lock_model(
    name: str,
    initial: State,
    step: Callable[[State, Operation], tuple[Step, ...]],
    format_state: Callable[[State], str],
    summary: str,
) -> Model:
    """Build a lock model in which a process affects others only by blocking them, as `observes` requires."""
    return Model(
        name=name,
        functions=LOCK_OPERATIONS,
        initial=initial,
        step=step,
        observes=observes,
        # `beside` declares what `step` depends on, other than the operation's name and input.
        beside=lambda operation: (operation.process, token(operation)),
        adapt=lock_names.by_name,
        anomaly=anomaly,
        summary=summary,
        assumes=lock_names.HOLDER_RELEASES,
        describe=describe,
        describe_state=format_state,
    )
