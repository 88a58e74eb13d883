"""`Model` is a sequential specification, with optional properties that checkers may rely on."""

from collections.abc import Callable, Hashable, Iterable, Sequence, Set
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.histories.argument_errors import mistaken
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .values import canonical, same, show


class Anything:
    """The type of ANY."""

    def __repr__(self) -> str:
        return "anything"


ANY: Final = Anything()
"""Stands for an output that the model leaves open, in a step."""

State: TypeAlias = Hashable
Step: TypeAlias = "tuple[Hashable, State]"
"""An output that is allowed (a value, ANY, or what the model's `agrees` understands), and the state that follows."""


class Access(Struct, frozen=True):
    """What one operation read and wrote, for models that hold one value which is replaced whole, as registers do.

    It took effect only where the value was `reads` (with `differs`: only where it was another than that), and left the
    value `writes`. Each is in `canonical` form, or ANY if the operation did not do that. Of an operation of unknown
    outcome: if it took effect.
    """

    reads: Hashable = ANY
    writes: Hashable = ANY
    differs: Hashable = ANY


class Marks(Struct, frozen=True):
    """An index of writes. An operation can observe a write only if it `needs` a mark that the write `leaves`."""

    leaves: tuple[Hashable, ...] = (None,)
    needs: tuple[Hashable, ...] = (None,)


def describe(operation: Operation) -> str:
    """One short line: `write(3)`, `read() → 3`, `cas(1, 2) → ?` for an unknown outcome, `→ refused` for a failure."""
    value = operation.input
    arguments = "" if value is None and operation.f in ("read", "get") else show(value)
    call = f"{operation.f}({arguments[1:-1] if isinstance(value, tuple) else arguments})"
    if operation.outcome == "info":
        return f"{call} → ?"
    if operation.outcome == "fail":
        return f"{call} → refused"
    return call if operation.output is None and arguments else f"{call} → {show(operation.output)}"


Anomaly: TypeAlias = tuple[str, tuple[Operation, ...]]
"""The name of what is wrong, a short noun phrase, and operations that help to see it."""

UNNAMED: Final = "not linearizable"


def unnamed(_culprit: Operation, _kept: Sequence[Operation], _operations: Sequence[Operation]) -> Anomaly:
    """The name of an anomaly for models that have no better one."""
    return UNNAMED, ()


def one_object(_operation: Operation) -> None:
    """The partition of a model whose operations may be on several keys."""


class Adapted(Struct, frozen=True):
    """A history in the words of a model, and the model that fits it; `notes` say what had to be decided for that."""

    model: "Model"
    history: History
    notes: tuple[str, ...] = ()


@dataclass(frozen=True, repr=False)
class Model:
    """A sequential specification of one object, with hints that let checkers leave operations out.

    `step(state, operation)` gives the outputs that the operation may answer in that state, each with the state that
    follows; it looks at `f`, at `input` and at what `beside` names, never at `output` or `outcome`. No step at all: not
    possible in that state. States are hashable and never changed. `functions` are the `f` it knows.

    The hints must hold of every operation (of outcome `ok` or `info`), or verdicts are wrong; the defaults are safe.

    * `is_read(op)`: taking effect with the output that it answered, `op` leaves every state as it is.
    * `is_reset(op)`: the state after `op`, answering as it did, is the same whatever the state before.
    * `observes(op, mutator)`: the answer of `op` could have been another had `mutator` not taken effect. Precisely:
      take a legal sequence, and leave out operations that none of those that stay observes, or that have a reset
      between them and the observer which stays. What stays (and, when its outcome is unknown, changed the state) is
      still legal. True is always safe.
    * `marks(op)`: `observes` is false unless the two share a mark, which spares asking it for every pair.
    * `access(op)`: for models whose state is one value that operations read and replace whole, how `op` does so.

    Three hints are for evidence alone; without them it is larger.

    * `blind(op)`: an operation that observes nothing and leaves the state that `op` left, wherever `op` can have taken
      effect with the output that it answered. None where there is none such.
    * `among(operations)`: the same model, knowing that there are no operations on the object but these, so that
      `is_reset` says more of them. (Who puts all keys that are ever used leaves nothing of what was there.)
    * `narrowed(op, elements)`: the operation as it would be if the object held only these elements, each in `canonical`
      form; None for one on another element. For objects that hold elements which have nothing to do with each other.

    `specialised(operations)` is a model that gives the same verdict on these operations, all those on one object, and
    is quicker to search. A model that has it may look at answers in `step`, so it cannot follow a run as it goes on.

    `partition(op)` names the object that the operation is on: histories are judged one object at a time.

    `agrees(answered, allowed)` says whether what an operation answered counts as an output that `step` gave.
    `beside(op)` is what `step` looks at beside `f` and `input`; operations that are equal in all three step alike.

    `adapt(model, history)` puts a history from elsewhere in the words of the model, before it is checked: operations
    that it knows by another name, locks that the value names. It never changes what happened.

    `summary` says in a line what the operations do, `others` are names of operations that `adapt` knows, and `assumes`
    is what the model takes for granted and a reader of its verdict should know.

    `anomaly(culprit, kept, operations)` names what is wrong, with operations that help to see it. `culprit` is the
    operation at whose return the history could no longer be linearized, `kept` the operations (it among them) that show
    this, `operations` all those of the object. Nothing depends on the name but what people read.
    """

    name: str
    functions: Set[str]
    initial: State
    step: Callable[[Any, Operation], tuple[Step, ...]]
    is_read: Callable[[Operation], bool] = lambda _: False
    is_reset: Callable[[Operation], bool] = lambda _: False
    observes: Callable[[Operation, Operation], bool] = lambda _operation, _mutator: True
    access: Callable[[Operation], Access] | None = None
    blind: Callable[[Operation], Operation | None] = lambda _: None
    among: "Callable[[Sequence[Operation]], Model] | None" = None
    narrowed: Callable[[Operation, Set[Hashable]], Operation | None] | None = None
    partition: Callable[[Operation], Value] = lambda operation: operation.key
    agrees: Callable[[Value, Hashable], bool] = same
    beside: Callable[[Operation], Hashable] = lambda _: None
    adapt: Callable[["Model", History], Adapted] = Adapted
    summary: str = ""
    others: Set[str] = frozenset()
    assumes: str = ""
    anomaly: Callable[[Operation, Sequence[Operation], Sequence[Operation]], Anomaly] = unnamed
    describe: Callable[[Operation], str] = describe
    describe_state: Callable[[State], str] = show
    specialised: "Callable[[Sequence[Operation]], Model] | None" = None
    marks: Callable[[Operation], Marks] = lambda _: Marks()

    def __post_init__(self) -> None:
        """Take any collection of names. Raises UsageError for what no model can be made of."""
        if (
            not isinstance(self.name, str)
            or isinstance(self.functions, str)
            or not isinstance(self.functions, Iterable)
        ):
            raise UsageError("a model needs a name and a set of operation names: Model('tally', {'add', 'read'}, …)")
        if not callable(self.step):
            raise mistaken("the `step` of a model must be a function of a state and an operation", self.step)
        _require_hash(self.initial)
        object.__setattr__(self, "functions", frozenset(self.functions))

    def __repr__(self) -> str:
        """Its name and operations in a line."""
        return f"<Model: {self.name}, with {', '.join(sorted(self.functions))}>"

    @property
    def is_own(self) -> bool:
        """Whether the user wrote its step. Such a model sees the operations of a file as they were recorded."""
        module = str(getattr(getattr(self.step, "func", self.step), "__module__", ""))
        return not module.startswith(("splitbrain.checkers.models.", "splitbrain.bench.workloads."))

    def knowing(self, operations: Sequence[Operation]) -> "Model":
        """The model with all that it can say of these operations, all those on one object."""
        return self if self.among is None else self.among(operations)

    def __reduce__(self) -> "tuple[Callable[[bytes], Model], tuple[bytes]]":
        """Models are made of functions, many of them without a name, which pickle alone cannot send."""
        import cloudpickle  # type: ignore[import-untyped]  # only who sends models elsewhere needs it

        return _received, (cloudpickle.dumps(vars(self)),)

    def after(self, state: State, operation: Operation) -> tuple[State, ...]:
        """The states that may follow when the operation takes effect in `state` and answers as it did.

        None: it cannot. The output of an operation whose outcome is not `ok` is unknown, and matches all.
        """
        steps = self.step(state, operation)
        following = []
        for output, reached in steps:
            if output is ANY or operation.outcome != "ok" or self.agrees(operation.output, output):
                following.append(reached)
        return tuple(following if len(following) < 2 else {canonical(each): each for each in following}.values())


def _require_hash(state: object) -> None:
    try:
        hash(state)
    except TypeError:
        instead = "use a tuple or a frozenset"
        raise mistaken("the state of a model must be hashable", state, instead) from None


def _received(data: bytes) -> Model:
    import pickle

    return Model(**pickle.loads(data))
