"""The rule for errors: one that is not known to be a timeout or a lost connection may be an answer.

An operation of unknown outcome proves nothing, so a history whose errors are all taken for that is easily valid. But
`StoreError` may say that a read found nothing, or that a write was refused. So such an error becomes a question.
"""

from collections.abc import Sequence
from typing import Final

from ...field_mapping import MEANINGS, OTHER, OWN, Ambiguity, option_token
from ..error_texts import is_lost, is_silent_on_key
from ..vocabulary import MUTATING_OPS, READ_OPS, TAKING, UNSPECIFIC, is_known_word, stems
from .draft import MappingBuilder
from .response_index import TESTING

_NAMED: Final = 4
"""With more doubtful errors of one operation, an option names them all as `<other>`."""


def is_unspecific(error: object) -> bool:
    """Whether the word says only that something went wrong, as `error` and false do."""
    return stems(str(error))[0] in UNSPECIFIC


def answers_in(error: object, kind: str) -> Sequence[str]:
    """The answers that this error of such an operation may stand for."""
    if is_lost(error) or (is_known_word(error) and not is_unspecific(error)):
        return []
    if kind in READ_OPS - {"generate", "size"}:
        return [*["absent"] * (not is_silent_on_key(error)), *["fail"] * (kind in TAKING)]
    if kind in TESTING and not is_silent_on_key(error):
        return ["fail", "false"]
    if kind == "delete" and not is_silent_on_key(error):
        return ["fail", "absent"]
    return ["fail"] if kind in MUTATING_OPS | {"txn", OWN} else []


class DoubtfulErrors:
    """The errors that were taken for unknown outcomes, and may be answers. They make one question together.

    An answer only adds to what a history must explain. So if it is valid with all errors as answers, it is valid with
    any of them, and a thousand different messages need no more readings than one.
    """

    def __init__(self, draft: MappingBuilder) -> None:
        self.draft = draft
        self.meanings: dict[str, dict[str, Sequence[str]]] = {}

    def decide(self, f: str, said: str, meanings: Sequence[str]) -> str:
        """The meaning that the user gives to all other errors; else the first one, until the question is answered."""
        if given := self.draft.given_meaning(f, OTHER):
            return given
        self.meanings.setdefault(f, {})[said] = meanings
        return meanings[0]

    def ask(self) -> None:
        """Note the question. Its second choice takes each error in its second meaning, and so on."""
        entries: dict[str, Sequence[str]] = {}
        for f, errors in self.meanings.items():
            named = errors if len(errors) <= _NAMED else {OTHER: max(errors.values(), key=len)}
            entries |= {f"{option_token(f)}:{said}": meanings for said, meanings in named.items()}
        choices = {}
        for place in range(max(map(len, entries.values()), default=0)):
            options = {("answers", key): meanings[min(place, len(meanings) - 1)] for key, meanings in entries.items()}
            label = " or ".join(dict.fromkeys(MEANINGS.get(each, each) for each in options.values()))
            choices[f"{label}, otherwise" if label in choices else label] = options
        if len(choices) > 1:
            # `fail` of a read drops it, as `info` does. Of a change, it says more.
            firsts = ((f, meanings[0]) for f, errors in self.meanings.items() for meanings in errors.values())
            only_adds = all(first == "info" or self.draft.names.get(f) in READ_OPS - TAKING for f, first in firsts)
            self.draft.questions[self._subject()] = Ambiguity(self._subject(), choices, only_adds=only_adds)

    def _subject(self) -> str:
        first, *others = sorted({said for errors in self.meanings.values() for said in errors})
        first = first if len(first) <= 60 else f"{first[:60]}…"
        if others:
            return f"what `{first}` and {len(others):,} other error{'s' * (len(others) > 1)} mean"
        return f"what `{first}` means for {' and '.join(self.meanings)}"
