"""An index of a history's distinct responses, shared by the response rules."""

from collections.abc import Collection, Sequence
from typing import Any, Final

from ...field_mapping import UnsupportedChoice
from ...history import History
from ..mapping.responses import Answers
from ..vocabulary import CONDITIONAL, COUNTER_OPS, READ_OPS, WRITE_OPS, known_meaning
from .draft import MappingBuilder
from .hints import types

FEW: Final = 4
"""If an operation returns more distinct unknown strings than this, they are values, not status tokens."""

TESTING: Final = CONDITIONAL | {"cas"}
"""Operations that return false if their condition does not hold."""


class ResponseIndex(Answers):
    """The distinct responses of a history.

    Attributes:
        responses: The distinct responses for each operation name. Rules remove the ones that they have explained.
        read_responses: The distinct responses of all reads.
        placeholders: The values that the recorder uses to fill unused fields.
    """

    def __init__(self, builder: MappingBuilder, history: History) -> None:
        super().__init__(history, builder.reading())
        self.builder = builder
        self.initial = history.initial
        self.said = {f: self.distinct(self.of(f, self.columns.output)) for f in self.names if self.names[f] != "txn"}
        self.read = set[Any]().union(*map(self.said.__getitem__, self.named(READ_OPS)))
        self.has_lists = tuple in types(self.read)
        self.has_outcomes = bool(builder.having("outcome", "type", "error"))
        read_inputs = set[Any]().union(*map(self.inputs, self.named(READ_OPS)))
        self.placeholders = read_inputs - {None} if len(read_inputs) == 1 else set()
        self.placeholders |= {0 for f in self.named(WRITE_OPS) if types(self.said[f]) == {int} and self.said[f] == {0}}
        self.kinds = {*self.names.values()}
        """The operation kinds in the history."""

    @property
    def counts(self) -> bool:
        """Whether the history has a counter."""
        return bool(self.kinds & COUNTER_OPS) or ("add" in self.kinds and not self.has_lists and self.are_numbers)

    def named(self, kinds: Collection[str]) -> list[str]:
        """The recorded names of the operations of these kinds."""
        return [f for f, kind in self.names.items() if kind in kinds]

    def is_sum(self, f: str) -> bool:
        """Return whether the operation updates a counter, and so may return its total."""
        return self.counts and self.names[f] in COUNTER_OPS | {"add"}

    def has_codes(self, f: str) -> bool:
        """Return whether this is an acquire that may use C conventions: 0 for success, otherwise an error number."""
        responses = self.said[f]
        return self.names[f] == "acquire" and 0 in responses and len(responses) <= FEW and responses.isdisjoint((1, -1))

    def pairs(self, f: str) -> list[tuple[Any, Any]]:
        """Return the operation's distinct (input, response) pairs, omitting null responses."""
        id_pairs = dict.fromkeys(zip(self.of(f, self.columns.input), self.of(f, self.columns.output), strict=True))
        return [(self.values[input_id], self.values[output_id]) for input_id, output_id in id_pairs if output_id]

    def rename(self, f: str, *kinds: str) -> None:
        """Assign the first kind to the operation and ask about the others, unless the user has chosen one."""
        is_user_specified = ("f", f) in self.builder.options
        if len(kinds) > 1 or is_user_specified:
            self.builder.doubted += (f,)
        if not is_user_specified:
            self.builder.ask(f"what `{f}` does", {kind: {("f", f): kind} for kind in kinds})
            self.builder.names[f] = kinds[0]

    def decide(
        self,
        f: str,
        said: str,
        meanings: Sequence[str],
        *,
        anywhere: bool = True,
        doubt: UnsupportedChoice | None = None,
    ) -> str:
        """Record and return a token's meaning: the user's, or the first of `meanings`, asking about the others."""
        user_meaning = self.builder.given_meaning(f, said, anywhere=anywhere)
        meaning = user_meaning or self.builder.meaning(said, meanings, f, doubt)
        if user_meaning or doubt or meanings != ["value"]:
            self.builder.answers.setdefault(f, {})[said] = meaning
        return meaning


class Answer:
    """One distinct response to operation `f`. `known` is its usual meaning, if it is a known token."""

    def __init__(self, index: ResponseIndex, f: str, value: Any) -> None:
        self.index = index
        self.f = f
        self.value = value
        self.kind = index.names[f]
        self.said = index.said[f]
        self.known = known_text(value)


def known_text(answer: Any) -> str | None:
    """Return a string's known meaning. A number in a response is not treated as an HTTP status."""
    return known_meaning(answer) if type(answer) is str and not answer.isdecimal() else None
