"""An index of a history's distinct responses, shared by the response rules.

`f` is a recorded operation name, and `names[f]` is its *kind*, the name that models use. The base class provides
`written` (all written values), `inputs(f)` and `cells_of`, which returns indices into `values`. Index 0 is null.
"""

from collections.abc import Collection, Sequence
from typing import Any, Final

from ...field_mapping import UnsupportedChoice
from ...history import History
from ..mapping.responses import ResponseViews
from ..vocabulary import CONDITIONAL, COUNTER_OPS, READ_OPS, WRITE_OPS, known_meaning
from .builder import MappingBuilder
from .hints import types

MAX_STATUS_TOKENS: Final = 4
"""If an operation returns more distinct unknown strings than this, they are values, not status tokens."""

TESTING_OPS: Final = CONDITIONAL | {"cas"}
"""Operations that return false if their condition does not hold."""


class ResponseIndex(ResponseViews):
    """The distinct responses of a history.

    Attributes:
        responses: The distinct responses for each operation name. Rules remove the ones that they have explained.
        read_responses: The distinct responses of all reads.
        placeholders: The values that the recorder uses to fill unused fields.
    """

    def __init__(self, builder: MappingBuilder, history: History) -> None:
        super().__init__(history, builder.build())
        self.builder = builder
        self.initial = history.initial
        self.responses = {
            f: self.distinct(self.cells_of(f, self.columns.output)) for f in self.names if self.names[f] != "txn"
        }
        self.read_responses = set[Any]().union(*map(self.responses.__getitem__, self.names_of(READ_OPS)))
        self.has_lists = tuple in types(self.read_responses)
        self.has_outcomes = bool(builder.fields_for("outcome", "type", "error"))
        read_inputs = set[Any]().union(*map(self.inputs, self.names_of(READ_OPS)))
        # Reads need no input, and writes no response, so a constant there is a placeholder.
        self.placeholders = read_inputs - {None} if len(read_inputs) == 1 else set()
        self.placeholders |= {
            0 for f in self.names_of(WRITE_OPS) if types(self.responses[f]) == {int} and self.responses[f] == {0}
        }
        self.kinds = {*self.names.values()}
        """The operation kinds in the history."""

    @property
    def has_counter(self) -> bool:
        """Whether the history has a counter."""
        return bool(self.kinds & COUNTER_OPS) or ("add" in self.kinds and not self.has_lists and self.are_numbers)

    def names_of(self, kinds: Collection[str]) -> list[str]:
        """The recorded names of the operations of these kinds."""
        return [f for f, kind in self.names.items() if kind in kinds]

    def updates_counter(self, f: str) -> bool:
        """Return whether the operation updates a counter, and so may return its total."""
        return self.has_counter and self.names[f] in COUNTER_OPS | {"add"}

    def has_codes(self, f: str) -> bool:
        """Return whether this is an acquire that may use C conventions: 0 for success, otherwise an error number."""
        responses = self.responses[f]
        return (
            self.names[f] == "acquire"
            and 0 in responses
            and len(responses) <= MAX_STATUS_TOKENS
            and responses.isdisjoint((1, -1))  # `write_responses.py` has a separate rule for 0 with 1 or -1.
        )

    def pairs(self, f: str) -> list[tuple[Any, Any]]:
        """Return the operation's distinct (input, response) pairs, omitting null responses."""
        id_pairs = dict.fromkeys(
            zip(self.cells_of(f, self.columns.input), self.cells_of(f, self.columns.output), strict=True)
        )
        return [(self.values[input_id], self.values[output_id]) for input_id, output_id in id_pairs if output_id]

    def rename(self, f: str, *kinds: str) -> None:
        """Assign the first kind to the operation and ask about the others, unless the user has chosen one."""
        is_user_specified = ("f", f) in self.builder.options
        if len(kinds) > 1 or is_user_specified:
            self.builder.ambiguous_names += (f,)
        if not is_user_specified:
            self.builder.ask(f"what `{f}` does", {kind: {("f", f): kind} for kind in kinds})
            self.builder.names[f] = kinds[0]

    def decide(
        self,
        f: str,
        token: str,
        meanings: Sequence[str],
        *,
        anywhere: bool = True,
        unsupported: UnsupportedChoice | None = None,
    ) -> str:
        """Record and return a token's meaning: the user's, or the first of `meanings`, asking about the others."""
        user_meaning = self.builder.user_meaning(f, token, anywhere=anywhere)
        meaning = user_meaning or self.builder.choose_meaning(token, meanings, f, unsupported)
        if user_meaning or unsupported or meanings != ["value"]:  # An unambiguous value needs no entry.
            self.builder.responses.setdefault(f, {})[token] = meaning
        return meaning


class DistinctResponse:
    """One distinct response to operation `f`. `known` is its usual meaning, if it is a known token."""

    def __init__(self, index: ResponseIndex, f: str, value: Any) -> None:
        self.index = index
        self.f = f
        self.value = value
        self.kind = index.names[f]
        self.all_responses = index.responses[f]
        self.known = known_text_meaning(value)


def known_text_meaning(response: Any) -> str | None:
    """Return a string's known meaning. A number in a response is not treated as an HTTP status."""
    return known_meaning(response) if type(response) is str and not response.isdecimal() else None
