"""A field mapping under construction: the user's options, the decisions so far, and the ambiguities."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from ...field_mapping import (
    ALL,
    ECHO,
    MEANINGS,
    OWN,
    OWN_MODEL,
    Ambiguity,
    FieldMapping,
    Options,
    UnsupportedChoice,
    option_token,
)
from ..vocabulary import READ_OPS, VAGUE, WRITE_OPS, known_meaning, operation, set_operations

UNUSED_ARGUMENT: Final = UnsupportedChoice(
    "an argument that matters", "no bundled model supports it: use a custom model with --model module:NAME"
)

_SHARED: Final = ("rounded", "retry")
"""A field with one of these meanings may have another one too."""


class MappingBuilder:
    """Collects the parts of a `FieldMapping`. The user's options always override guesses."""

    def __init__(self, options: Options, known: FieldMapping) -> None:
        self.options, self.format, self.records = options, known.format, known.records
        self.is_for_own_model = OWN_MODEL in options
        self.is_jepsen = known.format.startswith("jepsen")
        """Whether Jepsen wrote the file. Its words then mean the same in history.edn and history.txt."""
        self.fields, self.units, self.invocations = dict(known.fields), dict(known.units), known.invocations
        self.outcomes: dict[str, dict[str, str]] = {}
        self.answers: dict[str, dict[str, str]] = {}
        self.names: dict[str, str] = {}
        self.is_set = False
        """Whether the history tests a set with `remove` or `contains`."""
        self.doubted: tuple[str, ...] = ()
        self.questions: dict[str, Ambiguity] = {}
        self.spellings: dict[str, str] = {}
        self.conditions: dict[str, str] = {}
        self.used: set[str] = set()
        """The entries of `--answers` that were looked up."""

    def reading(self) -> FieldMapping:
        """Return the mapping built so far."""
        fields = {meaning: names for meaning, names in self.fields.items() if names or self.is_given(meaning)}
        return FieldMapping(
            self.format,
            fields,
            self.units,
            self.invocations,
            self.outcomes,
            self.answers,
            self.names,
            tuple(self.questions.values()),
            self.records,
            self.doubted,
            self.spellings,
            tuple(self._unused()),
            self.conditions,
            tuple(self._literal()),
        )

    def _literal(self) -> list[str]:
        """Return the tokens that the user, or an ambiguity's first choice, maps to themselves."""
        decided = {(flag, key): meaning for (flag, key), meaning in self.options.items() if key in self.used}
        for question in self.questions.values():
            decided |= next(iter(question.choices.values()), {})
        answers = {key: meaning for (flag, key), meaning in decided.items() if flag == "answers"}
        return [key for key, meaning in answers.items() if key.rpartition(":")[2] == meaning]

    def _unused(self) -> Iterator[tuple[str, str]]:
        """Yield the options that name absent tokens or operations, unless they only restate the default meaning.

        `--f` may list all of a recorder's operations, as long as one of them is in the file.
        """
        listed = {each for (flag, name), kind in self.options.items() if flag == "f" for each in (name, kind)}
        renames = not listed.isdisjoint((*self.names, *self.names.values()))
        for (flag, name), meaning in self.options.items():
            if flag == "f" and not renames and meaning not in (name, operation(name)):
                yield flag, name
            elif flag == "answers" and name not in self.used and name not in self.invocations:
                token = name.rpartition(":")[2].strip('"')
                if meaning not in ("value", known_meaning(token)):
                    yield flag, name

    def is_given(self, meaning: str) -> bool:
        """Whether the user has said which field has this meaning."""
        return ("fields", meaning) in self.options

    def having(self, *meanings: str) -> list[str]:
        """The fields with these meanings."""
        return [field for meaning in meanings for field in self.fields.get(meaning, ())]

    def free(self, fields: Iterable[str]) -> list[str]:
        """Return the fields that have no meaning yet."""
        taken = {field for meaning, names in self.fields.items() if meaning not in _SHARED for field in names}
        return [field for field in fields if field not in taken and f"{field}.0" not in taken]

    def give(self, meaning: str, *fields: str) -> None:
        """Add fields to a meaning, unless the user has specified that meaning's fields."""
        if fields and not self.is_given(meaning):
            self.fields[meaning] = (*self.having(meaning), *fields)

    def ask(self, subject: str, choices: Mapping[str, Options], doubt: UnsupportedChoice | None = None) -> None:
        """Record an ambiguity if there are several choices or an unsupported one.

        The caller applies the first choice.
        """
        if len(choices) > 1 or doubt:
            self.questions.setdefault(subject, Ambiguity(subject, choices, doubt))

    def choose(self, subject: str, choices: Sequence[Mapping[str, str]]) -> None:
        """Apply the first choice that agrees with the user's options, and ask about the rest. Each maps meanings to
        fields.
        """
        allowed = [each for each in choices if all(f in self.having(m) for m, f in each.items() if self.is_given(m))]
        labels = (", ".join(f"{m} `{f}`" if f else f"no {m}" for m, f in each.items()) for each in allowed)
        options = ({("fields", meaning): field for meaning, field in each.items()} for each in allowed)
        self.ask(subject, dict(zip(labels, options, strict=True)))
        if not allowed:
            return
        for meaning, field in allowed[0].items():
            if not self.is_given(meaning):
                self.fields[meaning] = tuple(filter(None, field.split("+")))

    def name(self, functions: Iterable[str]) -> None:
        """Determine the kind of each recorded operation name."""
        if self.is_for_own_model:
            self.names = dict.fromkeys(sorted(functions), OWN)
            return
        self.names = {f: self.options.get(("f", f)) or self.names.get(f) or operation(f) for f in sorted(functions)}
        called = {f: self.options.get(("f", f), f) for f in self.names}
        of_set = set_operations({*called.values()} - {"none"})
        self.is_set = bool(of_set)
        self.names |= {f: of_set[name] for f, name in called.items() if name in of_set}
        for kind, others in (("read", READ_OPS), ("write", WRITE_OPS)):
            vague = [f for f in self.names if f.lower() in VAGUE[kind] and ("f", f) not in self.options]
            if len(vague) == 1 and others.isdisjoint(ours for f, ours in self.names.items() if f not in vague):
                self.names[vague[0]] = kind

    def given_meaning(self, f: str, said: str, *, anywhere: bool = True) -> str | None:
        """Return the user's meaning for the token `said` of operation `f`. With `anywhere`, fall back to unqualified
        entries.
        """
        if not self.options:
            return None
        keys = [
            f"{option_token(f)}:{said}",
            f"{self.names.get(f)}:{said}",
            *[said, said.strip('"'), f'"{said}"'] * anywhere,
        ]
        matching_keys = [key for key in keys if ("answers", key) in self.options]
        self.used.update(matching_keys)
        return self.options["answers", matching_keys[0]] if matching_keys else None

    def meaning(self, said: str, meanings: Sequence[str], f: str = "", doubt: UnsupportedChoice | None = None) -> str:
        """Return a token's first possible meaning, and ask about the others.

        `f` limits the question to one operation.
        """
        if len(meanings) == 1 and not doubt:
            return meanings[0]
        key, subject = (
            (f"{option_token(f)}:{said}", f"what `{said}` means for {f}") if f else (said, f"what `{said}` means")
        )
        of_all = f"what {f} returns" if "previous" in meanings else f"how the responses to {f} are encoded"
        subject = {ALL: of_all, ECHO: f"why {f} returns its input"}.get(said, subject)
        choices = {MEANINGS.get(each, each): {("answers", key): each} for each in meanings}
        only_excuses = [*meanings] == ["false", "info"] and not doubt  # An unknown outcome includes a rejection.
        self.questions.setdefault(subject, Ambiguity(subject, choices, doubt, only_excuses))
        return meanings[0]
