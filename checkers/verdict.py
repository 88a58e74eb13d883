"""`Verdict` is the result of a checker: valid, invalid or unknown, with a reason and counterexamples."""

from collections.abc import Mapping, Sequence
from dataclasses import InitVar, dataclass, field
from dataclasses import replace as replace_data
from enum import StrEnum
from typing import ClassVar, Final, cast

from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.histories.argument_errors import argument_error, conversion_advice
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.loading import resolve

MAX_REPR_OPERATIONS: Final = 10
"""Maximum number of operations in the repr of `Evidence`."""


class Validity(StrEnum):
    """A checker's result: valid, invalid or unknown. `unknown` never counts as a pass."""

    VALID = "valid"
    INVALID = "invalid"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class Dependency:
    """An ordering constraint: the operation with index `before` must precede `after`, for the short reason `why`.

    `kind` is `ww`, `wr`, `rw`, `process` or `realtime`, or "" for an edge that combines several steps.
    """

    before: int
    after: int
    why: str
    kind: str = ""


@dataclass(frozen=True)
class PossibleState:
    """A state that the failing operation could have seen, and the index of the operation that produced it, if known.

    Either the model `expected` a different response ("" if it names none), or the response is legal but `excludes` the
    operation with that index.
    """

    state: str
    produced_by: int | None
    expected: str
    excludes: int | None


@dataclass(frozen=True)
class StuckPoint:
    """The end of the longest partial linearization: its length, some possible states, and the operations to show.

    Unless it `is_confirmed`, no order of the earlier responses was found in time, so it has neither length nor states.
    `omitted` has the indexes of the operations that reports only count, because they do not explain the rejection.
    """

    linearized: int
    states: tuple[PossibleState, ...]
    operations: tuple[Operation, ...]
    order: InitVar[Sequence[int]] = ()
    is_confirmed: bool = True
    omitted: tuple[int, ...] = ()

    def __post_init__(self, order: Sequence[int]) -> None:
        object.__setattr__(self, "_order", order)  # Not a field, because it is too long for JSON results.

    @property
    def partial(self) -> Sequence[int]:
        """The indexes of the linearized operations, in their order."""
        return cast(Sequence[int], vars(self)["_order"])


@dataclass(frozen=True)
class VanishedWrite:
    """The indexes of a write that was never acknowledged, and of a read that returned it before it vanished.

    `missed_as` is the anomaly of the later operation that missed the write, such as "lost write".
    """

    write: int
    read: int
    missed_as: str


@dataclass(frozen=True, repr=False)
class Evidence:
    """A counterexample: non-linearizable operations on one key, derived from the history by sound relaxations only.

    Attributes:
        optional: Indexes of operations that may take effect at any time after their call, or never.
        cut: A position in the event order. Later invocations are omitted, and operations still pending are optional.
        relaxed: Weaker replacements for the operations with the same index. Each only produces the recorded state
            without observing anything or, with `elements`, is restricted to those elements.
        context: Indexes of operations that explain but do not constrain, such as a failed write that took effect.
        anomaly: The name of the pattern, such as "stale read".
        culprit: The index of the operation to look at first.
        states: Descriptions of the possible states just before the culprit returned, given these operations.
        answers: The culprit's allowed results, given all other valid results. Empty if not verified.
        example_response: One allowed result of an update, if there are too many for `answers`.
        suspects_failed_write: Whether writes that were reported as failed would explain the violation. It is no proof.
        vanished: For the read of a vanished write, that write and that read. The culprit is the later operation.
        stuck: Where the search got stuck, if no short proof was found.
        is_proof: False if `operations` only illustrate the violation, and the verdict depends on the full history.
        line: The line of the culprit's response in a history file, if known.
        sentences: For transactions, a summary followed by details. The operations are called T1, T2, … in order.
        cycle: For transactions, why each precedes the next, and the last precedes the first.
    """

    key: Value
    operations: tuple[Operation, ...]
    anomaly: str
    culprit: int
    optional: frozenset[int] = frozenset()
    context: frozenset[int] = frozenset()
    cut: int | None = None
    relaxed: tuple[Operation, ...] = ()
    elements: tuple[Value, ...] | None = None
    states: tuple[str, ...] = ()
    answers: tuple[str, ...] = ()
    sentences: tuple[str, ...] = ()
    cycle: tuple[Dependency, ...] = ()
    suspects_failed_write: bool = False
    stuck: StuckPoint | None = None
    is_proof: bool = True
    line: int | None = field(default=None, compare=False)
    example_response: str = ""
    vanished: VanishedWrite | None = None

    def __repr__(self) -> str:
        indexes = ", ".join(str(operation.index) for operation in self.operations[:MAX_REPR_OPERATIONS])
        more = ", …" if len(self.operations) > MAX_REPR_OPERATIONS else ""
        on = "" if self.key is None else f" on key {self.key!r}"
        return f"<Evidence: {self.anomaly}{on}, operations {indexes}{more}>"

    @property
    def culprit_operation(self) -> Operation | None:
        """The operation whose index is `culprit`, if `operations` has it."""
        return next((operation for operation in self.operations if operation.index == self.culprit), None)

    @property
    def constraints(self) -> tuple[Operation, ...]:
        """The operations to linearize, with relaxations applied and without the context."""
        instead = {operation.index: operation for operation in self.relaxed}
        taken = (instead.get(each.index, each) for each in self.operations if each.index not in self.context)
        return tuple(weakened(each) if each.index in self.optional else each for each in taken)


def weakened(operation: Operation) -> Operation:
    """Return the operation with an unknown outcome: it may take effect at any time after its call, or never."""
    return replace(operation, outcome="info", output=None, return_=None, completed=None)


@dataclass(frozen=True)
class Violation:
    """A violation detected during a run: its description, and the completion that revealed it (`time` in ns)."""

    what: str
    operation: int
    time: int

    def __str__(self) -> str:
        return f"{self.what} since the completion of operation {self.operation} at {self.time / 1e9:.3f} s"


class DetailsWithOrders(dict[str, object]):
    """A verdict's details. Each key's linearization is not an entry, because it is too long for stored results."""

    orders: Mapping[Value, Sequence[int]] = {}


@dataclass(frozen=True, repr=False)
class Verdict:
    """The result of one checker on one history.

    `reason` is a one-sentence explanation. `details` is JSON-like data for `results.json`. `judged` is the number of
    completed operations that were checked; Splitbrain counts them if the checker omits it.
    """

    checker: str
    validity: Validity
    reason: str
    evidence: tuple[Evidence, ...] = ()
    details: Mapping[str, object] = field(default_factory=dict)
    judged: int | None = None

    def __post_init__(self) -> None:
        """Also accept the strings "valid", "invalid" and "unknown". Raise UsageError for any other validity."""
        if self.validity not in tuple(Validity):
            raise UsageError(f"a verdict must be valid, invalid or unknown, not {self.validity!r}")
        object.__setattr__(self, "validity", Validity(self.validity))

    @property
    def linearization(self) -> Mapping[Value, Sequence[int]]:
        """For a linearizable history, the indexes of each key's operations in a valid order. Otherwise it is empty.

        Failed operations are omitted, and operations with an unknown outcome may be.
        """
        return self.details.orders if self and isinstance(self.details, DetailsWithOrders) else {}

    @property
    def grade(self) -> str:
        """The verdict as a string. `check` may also return a run's verdict, such as `vacuous`."""
        return self.validity.value

    def __bool__(self) -> bool:
        """Return whether the verdict is valid, so that `assert check(history)` works as expected."""
        return self.validity is Validity.VALID

    def __repr__(self) -> str:
        return f"<Verdict: {self.grade}, {self.reason}>"

    def _repr_html_(self) -> str:
        """Render the verdict in a notebook."""
        return cast(str, resolve("splitbrain.reports.html.notebook:verdict_html")(self, self._history))

    def explain(self, history: History | None = None) -> str:
        """Describe the violation and its counterexample, or return "" if there is none.

        `history` is the checked history. It is optional for a verdict from `splitbrain.check`.
        """
        known = self._history if history is None else history
        if known is None:
            raise UsageError("explain() needs the history that was checked: verdict.explain(history)")
        if not isinstance(known, History):
            raise argument_error("explain() takes the history that was checked", known, conversion_advice(known))
        # These rows cover verdicts that have no counterexample.
        if rows := resolve("splitbrain.reports.counterexample.explain:named_rows")(self, known):
            return "\n".join((self.reason, *rows))
        return "\n".join(resolve("splitbrain.reports.counterexample.explain:explain")(self, known))

    def of(self, history: History) -> Verdict:
        """Return this verdict with its history attached, for display in notebooks."""
        attached = replace_data(self)
        object.__setattr__(attached, "_history", history)
        return attached

    # `of` sets it per instance. `ClassVar` keeps it out of the dataclass fields.
    _history: ClassVar[History | None] = None


def caveats_in(verdicts: Sequence[Verdict]) -> list[str]:
    """Return the caveats of valid verdicts. Each names writes whose loss a checker could not rule out."""
    return [str(verdict.details["caveat"]) for verdict in verdicts if "caveat" in verdict.details]
