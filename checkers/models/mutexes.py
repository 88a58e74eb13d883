"""A lock that one process holds at a time: `acquire`, and `release` by the process that holds it."""

from collections.abc import Sequence
from typing import cast

from splitbrain.histories.operation import Operation

from . import lock_names
from .model import ANY, Anomaly, Model, State, Step, unnamed
from .step_kinds import kind


def mutex() -> Model:
    """Return the model of a non-reentrant lock that is initially free."""
    return Model(
        name="mutex",
        functions=frozenset({"acquire", "release"}),
        initial=None,
        step=step,
        # The state after a legal operation does not depend on the state before it.
        is_reset=lambda _: True,
        observes=observes,
        # `beside` declares what `step` depends on, other than the operation's name and input.
        beside=lambda operation: operation.process,
        adapt=lock_names.by_name,
        summary="a lock, initially free; its name is the key or the value",
        assumes=lock_names.HOLDER_RELEASES,
        anomaly=anomaly,
        describe=describe,
        describe_state=lambda state: "free" if state is None else f"held by process {state}",
    )


@kind("mutex")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation. The state is the holder's process number, or None."""
    owner = cast("int | None", state)
    if operation.f == "acquire":
        return ((ANY, operation.process),) if owner is None else ()
    return ((ANY, None),) if owner == operation.process else ()


def observes(operation: Operation, mutator: Operation) -> bool:
    """An acquire and its process's later releases observe each other. All acquires observe indeterminate releases.

    A legal sequence stays legal if acquires are removed together with their releases.
    """
    if operation.f == mutator.f:
        return False
    if operation.f == "acquire" and mutator.outcome == "info":
        return True
    acquire, release = (operation, mutator) if operation.f == "acquire" else (mutator, operation)
    return acquire.process == release.process and not release.precedes(acquire)


def anomaly(culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Add the matching acquire of each release in the counterexample. The mutex engine names the anomaly."""
    included = {operation.index for operation in counterexample}
    acquires: list[Operation] = []
    releases = (each for each in counterexample if each.f == "release")
    for release in releases:
        own = [each for each in operations if each.process == release.process and each.precedes(release)]
        acquires += [each for each in own[-1:] if each.f == "acquire" and each.index not in included]
    return unnamed(culprit, counterexample, operations)[0], tuple(acquires)


def describe(operation: Operation) -> str:
    """One short line: `acquire by 3`, `release by 3 → ?` for an unknown outcome, `→ refused` for a failure."""
    end = {"ok": "", "info": " → ?", "fail": " → refused"}[operation.outcome]
    return f"{operation.f} by {operation.process}{end}"
