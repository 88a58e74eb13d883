"""`Verdict` is the result of a checker: valid, invalid or unknown, with a reason and evidence."""

from collections.abc import Mapping, Sequence
from dataclasses import InitVar, dataclass, field
from dataclasses import replace as replace_data
from enum import StrEnum
from typing import ClassVar, Final, cast

from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.histories.argument_errors import as_history, mistaken
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.loading import resolve

SHOWN: Final = 10
"""How many operations evidence names in its line."""


class Validity(StrEnum):
    """`unknown` never counts as a pass."""

    VALID = "valid"
    INVALID = "invalid"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class Dependency:
    """Of two operations, by index, `before` has to come first; `why` in a few words.

    `kind` is `ww`, `wr`, `rw`, `process` or `realtime`, and "" for several steps in one.
    """

    before: int
    after: int
    why: str
    kind: str = ""


@dataclass(frozen=True)
class PossibleState:
    """A state that the failing operation could have met, and the index of the operation that produced it, if known.

    Either the model has `expected` another response ("" if it names none), or the response fits but `excludes` the
    operation with that index.
    """

    state: str
    produced_by: int | None
    expected: str
    excludes: int | None


@dataclass(frozen=True)
class StuckPoint:
    """The end of the longest partial linearization: its length, some possible states, and the operations to show."""

    linearized: int
    states: tuple[PossibleState, ...]
    operations: tuple[Operation, ...]
    order: InitVar[Sequence[int]] = ()

    def __post_init__(self, order: Sequence[int]) -> None:
        object.__setattr__(self, "_order", order)  # It is no field, because it is too long for JSON results.

    @property
    def partial(self) -> Sequence[int]:
        """The indexes of the linearized operations, in their order."""
        return cast(Sequence[int], vars(self)["_order"])


@dataclass(frozen=True, repr=False)
class Evidence:
    """Operations of one key that cannot be linearized, reached from the whole history by sound relaxations only.

    `optional` holds the indexes of those operations that are kept as "may have happened at any time after the call, or
    never". With `cut`, only what happened before that position in the order of events is looked at: operations
    invoked later are left out, those still open there are optional. `relaxed` holds operations that take the place of
    those with their index and say less: one that only leaves the state that the recorded one left, whatever it found,
    or, with `elements`, one that tells only of these elements. `context` holds the indexes of operations that only
    explain, and constrain nothing (a refused write that became visible).

    `anomaly` is the name of the pattern ("stale read", "value nobody wrote", …), `culprit` the index of the operation
    at which a reader should look first, `states` what the state can have been just before it returned, in words, given
    these operations, and `answers` what it could have answered, given all other answers: empty if not verified.
    `formerly` is the less exact name that earlier versions gave to this anomaly; "" if they gave the same.

    If no short proof is found, `stuck` describes the point where the search got stuck. `is_proof` is false if the
    `operations` only illustrate the violation, and the verdict also rests on the rest of the history.

    Of transactions, the checker itself says what is wrong, in `sentences`, the first of which sums it up. They call the
    operations T1, T2, … in their order here. `cycle` says why each comes before the next, the last before the first.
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
    formerly: str = ""
    stuck: StuckPoint | None = None
    is_proof: bool = True

    def __repr__(self) -> str:
        """What is wrong, and which operations show it, in a line."""
        shown = ", ".join(str(operation.index) for operation in self.operations[:SHOWN])
        more = ", …" if len(self.operations) > SHOWN else ""
        on = "" if self.key is None else f" on key {self.key!r}"
        return f"<Evidence: {self.anomaly}{on}, operations {shown}{more}>"

    @property
    def constraints(self) -> tuple[Operation, ...]:
        """What has to be linearized: nothing of the context, relaxed and optional operations as they are taken."""
        instead = {operation.index: operation for operation in self.relaxed}
        taken = (instead.get(each.index, each) for each in self.operations if each.index not in self.context)
        return tuple(weakened(each) if each.index in self.optional else each for each in taken)


def weakened(operation: Operation) -> Operation:
    """The operation as if nobody had seen its outcome: it may take effect at any time after its call, or never."""
    return replace(operation, outcome="info", output=None, return_=None, completed=None)


@dataclass(frozen=True)
class Violation:
    """What was seen while a run went on: `what` is wrong since an operation completed, at a time (nanoseconds)."""

    what: str
    operation: int
    time: int

    def __str__(self) -> str:
        return f"{self.what} since the completion of operation {self.operation} at {self.time / 1e9:.3f} s"


@dataclass(frozen=True, repr=False)
class Verdict:
    """The judgement of one checker on one history.

    `reason` is one sentence for people. `details` is JSON-like data for `results.json`. `judged` is the number of
    answered operations that the checker judged. A checker may leave it out, and the gate (gate.py) then counts them.
    """

    checker: str
    validity: Validity
    reason: str
    evidence: tuple[Evidence, ...] = ()
    details: Mapping[str, object] = field(default_factory=dict)
    judged: int | None = None

    def __post_init__(self) -> None:
        """Take the words "valid", "invalid" and "unknown" too. Raises UsageError for any other."""
        if self.validity not in tuple(Validity):
            raise UsageError(f"a verdict must be valid, invalid or unknown, not {self.validity!r}")
        object.__setattr__(self, "validity", Validity(self.validity))

    @property
    def grade(self) -> str:
        """The validity as a word. The verdict of `check` may also have another grade of a run, such as `vacuous`."""
        return self.validity.value

    def __bool__(self) -> bool:
        """Whether it is valid, so that `assert check(history)` says what it seems to say."""
        return self.validity is Validity.VALID

    def __repr__(self) -> str:
        """The judgement in a line."""
        return f"<Verdict: {self.grade}, {self.reason}>"

    def _repr_html_(self) -> str:
        """What a notebook shows."""
        return cast(str, resolve("splitbrain.reports.notebook:verdict_html")(self, self._history))

    def explain(self, history: History | None = None) -> str:
        """The evidence in words: what is wrong, and the operations that show it; "" if nothing is.

        `history` is the one that was judged. It can be left out where `splitbrain.check` gave the verdict.
        """
        known = self._history if history is None else history
        if known is None:
            raise UsageError("explain() needs the history that was checked: verdict.explain(history)")
        if not isinstance(known, History):
            raise mistaken("explain() takes the history that was checked", known, as_history(known))
        if rows := resolve("splitbrain.reports.explain:named_rows")(self, known):  # it has no evidence
            return "\n".join((self.reason, *rows))
        return "\n".join(resolve("splitbrain.reports.explain:explain")(self, known))

    def of(self, history: History) -> "Verdict":
        """This verdict with the history that it is about, which a notebook shows with it."""
        remembering = replace_data(self)
        object.__setattr__(remembering, "_history", history)
        return remembering

    _history: ClassVar[History | None] = None
