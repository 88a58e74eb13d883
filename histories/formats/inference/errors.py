"""Asks about errors that may be definite results, as opposed to timeouts and lost connections.

An indeterminate operation adds no constraint, so treating every error as indeterminate can hide violations. For
example, `StoreError` may mean that a read found nothing, or that a write was rejected.

The meanings are `info` (indeterminate), `fail` (had no effect), `absent` (the key was missing) and `false` (the
condition did not hold). An error is *silent on the key* if it is about the service, such as `NotLeader`.
"""

from collections.abc import Sequence
from typing import Final

from ...field_mapping import MEANINGS, OTHER, OWN, Ambiguity, option_token
from ..error_texts import is_lost, is_silent_on_key
from ..vocabulary import MUTATING_OPS, READ_OPS, REMOVING_READS, UNSPECIFIC, is_known_word, stems
from .builder import MappingBuilder
from .response_index import TESTING_OPS

_MAX_NAMED_ERRORS: Final = 4
"""If an operation has more ambiguous errors than this, the option refers to all of them as `<other>`."""


def is_unspecific(error: object) -> bool:
    """Whether the word says only that something went wrong, as `error` and false do."""
    return stems(str(error))[0] in UNSPECIFIC


def definite_meanings(error: object, kind: str) -> Sequence[str]:
    """Return the definite meanings that the error may have for this operation kind."""
    if is_lost(error) or (is_known_word(error) and not is_unspecific(error)):
        return []
    if kind in READ_OPS - {"generate", "size", "is-empty"}:
        meanings = [] if is_silent_on_key(error) else ["absent"]
        return [*meanings, "fail"] if kind in REMOVING_READS else meanings  # A failed dequeue removed nothing.
    if kind in TESTING_OPS and not is_silent_on_key(error):  # cas and conditional writes
        return ["fail", "false"]
    if kind == "delete" and not is_silent_on_key(error):
        return ["fail", "absent"]
    return ["fail"] if kind in MUTATING_OPS | {"txn", OWN} else []


class AmbiguousErrors:
    """Collects the errors that may be definite results, and combines them into one ambiguity.

    A definite result only adds constraints. A history that is valid with all errors as results is therefore valid with
    any subset, so a thousand different messages need no more checks than one.
    """

    def __init__(self, builder: MappingBuilder) -> None:
        self.builder = builder
        self.meanings: dict[str, dict[str, Sequence[str]]] = {}  # operation name -> error -> meanings, default first

    def decide(self, f: str, token: str, meanings: Sequence[str]) -> str:
        """Return the user's meaning for `<other>` if there is one. Otherwise, record the error and return its first
        meaning.
        """
        if user_meaning := self.builder.user_meaning(f, OTHER):
            return user_meaning
        self.meanings.setdefault(f, {})[token] = meanings
        return meanings[0]

    def ask(self) -> None:
        """Record the ambiguity. Choice n gives each error its nth meaning, or its last if it has fewer."""
        entries: dict[str, Sequence[str]] = {}
        for f, errors in self.meanings.items():
            named = errors if len(errors) <= _MAX_NAMED_ERRORS else {OTHER: max(errors.values(), key=len)}
            entries |= {f"{option_token(f)}:{token}": meanings for token, meanings in named.items()}
        choices = {}
        for index in range(max(map(len, entries.values()), default=0)):
            options = {("answers", key): meanings[min(index, len(meanings) - 1)] for key, meanings in entries.items()}
            label = " or ".join(dict.fromkeys(MEANINGS.get(meaning, meaning) for meaning in options.values()))
            choices[f"{label}, otherwise" if label in choices else label] = options
        if len(choices) > 1:
            # For a read, `fail` and `info` both drop the operation. For an update, `fail` is the stronger claim.
            firsts = ((f, meanings[0]) for f, errors in self.meanings.items() for meanings in errors.values())
            only_adds = all(
                first == "info" or self.builder.names.get(f) in READ_OPS - REMOVING_READS for f, first in firsts
            )
            self.builder.ambiguities[self._subject()] = Ambiguity(self._subject(), choices, only_adds=only_adds)

    def _subject(self) -> str:
        first, *others = sorted({token for errors in self.meanings.values() for token in errors})
        first = first if len(first) <= 60 else f"{first[:60]}…"
        if others:
            return f"what `{first}` and {len(others):,} other error{'s' if len(others) > 1 else ''} mean"
        return f"what `{first}` means for {' and '.join(self.meanings)}"
