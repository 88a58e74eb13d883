"""A field mapping under construction: the user's options, the decisions so far, and the ambiguities.

Options are keyed by (flag, name): `--fields key=reg` is `{("fields", "key"): "reg"}`. A field's *meaning* is its role,
such as `key`. A *token* is a recorded status or response, with a meaning such as `fail`. `f` is a recorded operation
name, and its *kind* is the name that models use.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from splitbrain.support.advice import advice_with

from ...field_mapping import (
    ALL,
    BLANK_ERROR,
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
from ..vocabulary import READ_OPS, VAGUE_ALIASES, WRITE_OPS, known_meaning, operation, set_operations, size_queries

UNUSED_ARGUMENT: Final = UnsupportedChoice(
    "an argument that matters",
    advice_with("no bundled model supports it: use a custom model with {}", "model", "module:NAME"),
    is_of_extra_field=True,
)

_SHARED_MEANINGS: Final = ("rounded", "retry")
"""A field with one of these meanings may have another one too."""


class MappingBuilder:
    """Collects the parts of a `FieldMapping`, which documents them. The user's options always override guesses."""

    def __init__(self, options: Options, known: FieldMapping) -> None:
        self.options = options
        self.format = known.format
        self.records = known.records
        self.is_for_own_model = OWN_MODEL in options
        self.is_jepsen = known.format.startswith("jepsen")
        """Whether Jepsen wrote the file. Its words then mean the same in history.edn and history.txt."""

        self.fields = dict(known.fields)  # meaning -> field names
        self.units = dict(known.units)
        self.invocations = known.invocations  # the event types of invocations; empty if records are whole operations
        self.outcomes: dict[str, dict[str, str]] = {}  # f -> status or error token -> meaning
        self.responses: dict[str, dict[str, str]] = {}  # f -> response token -> meaning
        self.names: dict[str, str] = {}  # f -> kind
        self.is_set = False
        """Whether the history tests a set with `remove` or `contains`."""
        self.ambiguous_names: tuple[str, ...] = ()
        self.ambiguities: dict[str, Ambiguity] = {}  # by subject
        self.spellings: dict[str, str] = {}
        self.conditions: dict[str, str] = {}
        self.used_tokens: set[str] = set()
        """The entries of `--answers` that were looked up."""
        self.needs_operation: dict[str, str] = {}
        self.possible_clients: tuple[str, ...] = ()

    def build(self) -> FieldMapping:
        """Return the mapping built so far."""
        fields = {meaning: names for meaning, names in self.fields.items() if names or self.is_user_specified(meaning)}
        return FieldMapping(
            self.format,
            fields,
            self.units,
            self.invocations,
            self.outcomes,
            self.responses,
            self.names,
            tuple(self.ambiguities.values()),
            self.records,
            self.ambiguous_names,
            self.spellings,
            tuple(self._unused_options()),
            self.conditions,
            tuple(self._literal_tokens()),
            self.needs_operation,
            self.possible_clients,
        )

    def _literal_tokens(self) -> list[str]:
        """Return the tokens that the user, or an ambiguity's first choice, maps to themselves."""
        decided = {(flag, key): meaning for (flag, key), meaning in self.options.items() if key in self.used_tokens}
        for ambiguity in self.ambiguities.values():
            decided |= next(iter(ambiguity.choices.values()), {})
        token_meanings = {key: meaning for (flag, key), meaning in decided.items() if flag == "answers"}
        return [key for key, meaning in token_meanings.items() if key.rpartition(":")[2] == meaning]

    def _unused_options(self) -> Iterator[tuple[str, str]]:
        """Yield the options that name absent tokens or operations, unless they only restate the default meaning.

        `--f` may list all of a recorder's operations, as long as one of them is in the file.
        """
        listed = {spelling for (flag, name), kind in self.options.items() if flag == "f" for spelling in (name, kind)}
        renames = not listed.isdisjoint((*self.names, *self.names.values()))
        for (flag, name), meaning in self.options.items():
            if flag == "f" and not renames and meaning not in (name, operation(name)):
                yield flag, name
            elif flag == "answers" and name not in self.used_tokens and name not in self.invocations:
                token = name.rpartition(":")[2].strip('"')
                if meaning not in ("value", known_meaning(token)):
                    yield flag, name

    def is_user_specified(self, meaning: str) -> bool:
        """Whether the user has said which field has this meaning."""
        return ("fields", meaning) in self.options

    def fields_for(self, *meanings: str) -> list[str]:
        """The fields with these meanings."""
        return [field for meaning in meanings for field in self.fields.get(meaning, ())]

    def free(self, fields: Iterable[str]) -> list[str]:
        """Return the fields that have no meaning yet."""
        taken = {field for meaning, names in self.fields.items() if meaning not in _SHARED_MEANINGS for field in names}
        # A list such as `args` is taken once its first element, `args.0`, is.
        return [field for field in fields if field not in taken and f"{field}.0" not in taken]

    def assign(self, meaning: str, *fields: str) -> None:
        """Add fields to a meaning, unless the user has specified that meaning's fields."""
        if fields and not self.is_user_specified(meaning):
            self.fields[meaning] = (*self.fields_for(meaning), *fields)

    def ask(self, subject: str, choices: Mapping[str, Options], unsupported: UnsupportedChoice | None = None) -> None:
        """Record an ambiguity if there are several choices or an unsupported one.

        The caller applies the first choice.
        """
        if len(choices) > 1 or unsupported:
            self.ambiguities.setdefault(subject, Ambiguity(subject, choices, unsupported))

    def choose_fields(self, subject: str, choices: Sequence[Mapping[str, str]]) -> None:
        """Apply the first choice that agrees with the user's options, and ask about the rest.

        A choice maps meanings to fields, as in `{"call": "start", "return": "end"}`. "" means no field.
        """
        allowed = [choice for choice in choices if self._agrees_with_user(choice)]
        if not allowed:
            return

        options_by_label = {}
        for choice in allowed:
            label = ", ".join(f"{meaning} `{name}`" if name else f"no {meaning}" for meaning, name in choice.items())
            options_by_label[label] = {("fields", meaning): field for meaning, field in choice.items()}
        self.ask(subject, options_by_label)

        for meaning, field in allowed[0].items():
            if not self.is_user_specified(meaning):
                self.fields[meaning] = tuple(filter(None, field.split("+")))

    def _agrees_with_user(self, choice: Mapping[str, str]) -> bool:
        return all(
            field in self.fields_for(meaning) for meaning, field in choice.items() if self.is_user_specified(meaning)
        )

    def assign_kinds(self, functions: Iterable[str]) -> None:
        """Determine the kind of each recorded operation name."""
        if self.is_for_own_model:
            self.names = dict.fromkeys(sorted(functions), OWN)
            return
        self.names = {f: self.options.get(("f", f)) or self.names.get(f) or operation(f) for f in sorted(functions)}
        called = {f: self.options.get(("f", f), f) for f in self.names}
        of_set = set_operations({*called.values()} - {"none"})
        self.is_set = bool(of_set)
        by_context = of_set | size_queries(called.values())
        self.names |= {f: by_context[name] for f, name in called.items() if name in by_context}
        # A vague name such as `snapshot` or `save` is the read or the write only if the file has no other.
        for kind, others in (("read", READ_OPS), ("write", WRITE_OPS)):
            vague = [f for f in self.names if f.lower() in VAGUE_ALIASES[kind] and ("f", f) not in self.options]
            if len(vague) == 1 and others.isdisjoint(ours for f, ours in self.names.items() if f not in vague):
                self.names[vague[0]] = kind

    def user_meaning(self, f: str, token: str, *, anywhere: bool = True) -> str | None:
        """Return the user's meaning for a token of operation `f`. With `anywhere`, entries without `f:` count too."""
        if not self.options:
            return None
        keys = [f"{option_token(f)}:{token}", f"{self.names.get(f)}:{token}"]
        if anywhere:
            keys += [token, token.strip('"'), f'"{token}"']
        matching_keys = [key for key in keys if ("answers", key) in self.options]
        self.used_tokens.update(matching_keys)
        return self.options["answers", matching_keys[0]] if matching_keys else None

    def choose_meaning(
        self, token: str, meanings: Sequence[str], f: str = "", unsupported: UnsupportedChoice | None = None
    ) -> str:
        """Return a token's first possible meaning, and ask about the others.

        `f` limits the question to one operation.
        """
        if len(meanings) == 1 and not unsupported:
            return meanings[0]
        if token == ALL:
            is_encoding = {"previous", "input"}.isdisjoint(meanings)
            subject = f"how the responses to {f} are encoded" if is_encoding else f"what {f} returns"
        elif token == BLANK_ERROR:
            subject = "what an empty error message means"
        elif token == ECHO:
            subject = f"why {f} returns its input"
        else:
            subject = f"what `{token}` means for {f}" if f else f"what `{token}` means"

        key = f"{option_token(f)}:{token}" if f else token
        choices = {MEANINGS.get(meaning, meaning): {("answers", key): meaning} for meaning in meanings}
        # An unknown outcome includes both a rejection and a success.
        default, *others = meanings
        only_excuses = default in ("false", "fail", "value", "ok") and others == ["info"] and not unsupported
        only_adds = [*meanings] == ["info", "ok"] and not unsupported
        self.ambiguities.setdefault(subject, Ambiguity(subject, choices, unsupported, only_excuses, only_adds))
        return default
