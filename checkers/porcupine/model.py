"""Sequential specifications: deterministic ones, and nondeterministic ones by the power-set construction."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from .context import StepContext
from .history import Event, Operation
from .unknown import UnknownOutput, outcomes


def describe_operation(input: Any, output: Any) -> str:
    """Format an operation as the `repr` of its input and output."""
    return f"{input!r} → {output!r}"


def _no_step(_state: Any, _input: Any, _output: Any) -> Any:
    """The placeholder for an omitted `step`."""
    raise NotImplementedError


@dataclass(frozen=True, slots=True, kw_only=True)
class Model:
    """A sequential specification.

    `init()` returns the initial state. `step(state, input, output)` returns whether the operation is legal in that
    state, and the next state. It must be pure, and never mutate the state. The output of a pending operation is an
    UnknownOutput. Pass a slow step as `step_context(context, state, input, output)` instead, so that it can check the
    deadline.

    Hashable states need neither `equal` nor `hash`. Other states require `equal(a, b)`. An optional `hash(state)`,
    which must be equal for equal states, speeds up the search.

    `partition` and `partition_event` split the operations or events into independent parts, such as one per key. The
    history is linearizable if each part is. The `describe_*` functions provide text for the visualization.
    `describe_operation` receives an UnknownOutput for a pending operation.
    """

    init: Callable[[], Any]
    step: Callable[[Any, Any, Any], tuple[bool, Any]] = _no_step
    step_context: Callable[[StepContext, Any, Any, Any], tuple[bool, Any]] | None = None
    equal: Callable[[Any, Any], bool] | None = None
    hash: Callable[[Any], int] | None = None
    partition: Callable[[Sequence[Operation]], Sequence[Sequence[Operation]]] | None = None
    partition_event: Callable[[Sequence[Event]], Sequence[Sequence[Event]]] | None = None
    describe_operation: Callable[[Any, Any], str] = describe_operation
    describe_state: Callable[[Any], str] = repr
    describe_metadata: Callable[[Any], str] = repr

    def __post_init__(self) -> None:
        if self.step is _no_step:
            object.__setattr__(self, "step", _without_limit(self.step_context))

    def within(self, context: StepContext) -> Callable[[Any, Any, Any], tuple[bool, Any]]:
        """Return the step function bound to the context. A `step_context` raises StepTimeout after the deadline."""
        with_context = self.step_context
        if with_context is None:
            return self.step

        def step(state: Any, input: Any, output: Any) -> tuple[bool, Any]:
            result = with_context(context, state, input, output)
            context.check()  # Discard the result of a step that may have given up.
            return result

        return step


@dataclass(frozen=True, slots=True, kw_only=True)
class NondeterministicModel:
    """A sequential specification with several possible initial and next states.

    `init()` returns the possible initial states, and `step(state, input, output)` the possible next states. An empty
    result means that the operation is illegal in that state. The other fields are as in Model.
    """

    init: Callable[[], Iterable[Any]]
    step: Callable[[Any, Any, Any], Iterable[Any]] = _no_step
    step_context: Callable[[StepContext, Any, Any, Any], Iterable[Any]] | None = None
    equal: Callable[[Any, Any], bool] | None = None
    hash: Callable[[Any], int] | None = None
    partition: Callable[[Sequence[Operation]], Sequence[Sequence[Operation]]] | None = None
    partition_event: Callable[[Sequence[Event]], Sequence[Sequence[Event]]] | None = None
    describe_operation: Callable[[Any, Any], str] = describe_operation
    describe_state: Callable[[Any], str] = repr
    describe_metadata: Callable[[Any], str] = repr

    def __post_init__(self) -> None:
        if self.step is _no_step:
            object.__setattr__(self, "step", _without_limit(self.step_context))

    def to_model(self) -> Model:
        """Return a deterministic model whose states are sets of this model's states.

        Its step checks the deadline before each state in the set.
        """

        def init() -> tuple[Any, ...]:
            return self._distinct(self.init())

        def step(context: StepContext, states: tuple[Any, ...], input: Any, output: Any) -> tuple[bool, Any]:
            one = self.step if self.step_context is None else partial(self.step_context, context)
            unknown = isinstance(output, UnknownOutput)
            successors: list[Any] = []
            for state in states:
                context.check()
                if unknown:
                    for possible in outcomes(one, state, input):
                        successors.extend(possible)
                else:
                    successors.extend(one(state, input, output))
            return bool(successors), self._distinct(successors)

        return Model(
            init=init,
            step_context=step,
            equal=self._equal,
            hash=None if self.equal and not self.hash else self._hash,
            partition=self.partition,
            partition_event=self.partition_event,
            describe_operation=self.describe_operation,
            describe_state=lambda states: "{" + ", ".join(map(self.describe_state, states)) + "}",
            describe_metadata=self.describe_metadata,
        )

    # A set of states is a tuple in order of discovery: the order of a Python set of strings differs between runs.

    def _distinct(self, states: Iterable[Any]) -> tuple[Any, ...]:
        if not self._compares:
            return tuple(dict.fromkeys(states))
        distinct: list[Any] = []
        for state in states:
            if not self._among(distinct, state):
                distinct.append(state)
        return tuple(distinct)

    def _equal(self, a: tuple[Any, ...], b: tuple[Any, ...]) -> bool:
        if not self._compares:
            return set(a) == set(b)
        return len(a) == len(b) and all(self._among(b, state) for state in a)

    def _hash(self, states: tuple[Any, ...]) -> int:
        if self.hash is None:
            return hash(frozenset(states))
        return hash(frozenset(map(self.hash, states)))

    @property
    def _compares(self) -> bool:
        return self.equal is not None or self.hash is not None

    def _among(self, states: Iterable[Any], state: Any) -> bool:
        if self.equal is None:
            return state in states
        return any(self.equal(other, state) for other in states)


def _without_limit(step: Callable[..., Any] | None) -> Callable[[Any, Any, Any], Any]:
    """Bind a `step_context` to a context without a deadline, for callers that use `step` directly."""
    if step is None:
        raise TypeError("a model needs step or step_context")
    return partial(step, StepContext())
