"""The distinct answers of a history, as the rules for answers see them."""

from collections.abc import Collection, Sequence
from typing import Any, Final

from ...field_mapping import UnsupportedChoice
from ...history import History
from ..mapping.responses import Answers
from ..vocabulary import CONDITIONAL, COUNTER_OPS, READ_OPS, WRITE_OPS, known_meaning
from .draft import MappingBuilder
from .hints import types

FEW: Final = 4
"""With more distinct unknown texts than this, the answers of an operation are values and no words."""

TESTING: Final = CONDITIONAL | {"cas"}
"""Operations that answer false if their condition does not hold."""


class ResponseIndex(Answers):
    """`said` has the distinct answers of each operation, and `placeholders` what stands where no value is needed."""

    def __init__(self, draft: MappingBuilder, history: History) -> None:
        super().__init__(history, draft.reading())
        self.draft, self.initial = draft, history.initial
        self.said = {f: self.distinct(self.of(f, self.columns.output)) for f in self.names if self.names[f] != "txn"}
        self.read = set[Any]().union(*map(self.said.__getitem__, self.named(READ_OPS)))
        self.has_lists = tuple in types(self.read)
        self.has_outcomes = bool(draft.having("outcome", "type", "error"))
        asked = set[Any]().union(*map(self.inputs, self.named(READ_OPS)))
        self.placeholders = asked - {None} if len(asked) == 1 else set()
        self.placeholders |= {0 for f in self.named(WRITE_OPS) if types(self.said[f]) == {int} and self.said[f] == {0}}
        self.kinds = {*self.names.values()}
        """The names that models have for the operations of the history."""

    @property
    def counts(self) -> bool:
        """Whether the history has a counter."""
        return bool(self.kinds & COUNTER_OPS) or ("add" in self.kinds and not self.has_lists and self.are_numbers)

    def named(self, kinds: Collection[str]) -> list[str]:
        """The recorded names of the operations of these kinds."""
        return [f for f, kind in self.names.items() if kind in kinds]

    def is_sum(self, f: str) -> bool:
        """Whether the operation changes a counter, and so may answer its sum."""
        return self.counts and self.names[f] in COUNTER_OPS | {"add"}

    def has_codes(self, f: str) -> bool:
        """Whether an acquire may answer as in C: 0 if it got the lock, else the number of an error."""
        said = self.said[f]
        return self.names[f] == "acquire" and 0 in said and len(said) <= FEW and said.isdisjoint((1, -1))

    def pairs(self, f: str) -> list[tuple[Any, Any]]:
        """The distinct inputs of the operation with their answers, where there is an answer."""
        found = dict.fromkeys(zip(self.of(f, self.columns.input), self.of(f, self.columns.output), strict=True))
        return [(self.values[given], self.values[answer]) for given, answer in found if answer]

    def rename(self, f: str, *kinds: str) -> None:
        """Take the operation for the first kind, and ask about the others."""
        self.draft.doubted += (f,) * (len(kinds) > 1 or ("f", f) in self.draft.options)
        if ("f", f) not in self.draft.options:
            self.draft.ask(f"what `{f}` does", {kind: {("f", f): kind} for kind in kinds})
            self.draft.names[f] = kinds[0]

    def decide(
        self,
        f: str,
        said: str,
        meanings: Sequence[str],
        *,
        anywhere: bool = True,
        doubt: UnsupportedChoice | None = None,
    ) -> str:
        """The meaning of a word for this operation: the user's, or the first, with a question about the others."""
        given = self.draft.given_meaning(f, said, anywhere=anywhere)
        found = given or self.draft.meaning(said, meanings, f, doubt)
        if given or doubt or meanings != ["value"]:
            self.draft.answers.setdefault(f, {})[said] = found
        return found


class Answer:
    """One distinct answer of the operation `f`. `said` has all its answers, and `known` is the usual meaning."""

    def __init__(self, survey: ResponseIndex, f: str, value: Any) -> None:
        self.survey, self.f, self.value = survey, f, value
        self.kind, self.said, self.known = survey.names[f], survey.said[f], known_text(value)


def known_text(answer: Any) -> str | None:
    """The known meaning of a text. A number in an answer is no HTTP status."""
    return known_meaning(answer) if type(answer) is str and not answer.isdecimal() else None
