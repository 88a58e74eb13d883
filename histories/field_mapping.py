"""Describes how a third-party file is interpreted, and converts this to and from command-line options.

A field's *meaning* is its role, such as `key` or `client`. A *token* is a recorded status or response, spelled as in
`--answers`, and has a meaning from `MEANINGS`. An operation's *kind* is the name that models use for it.

For example, `{"cmd": "SET", "reg": "x", "status": "lost"}` may be read with `--fields f=cmd,key=reg,outcome=status`,
`--answers lost=info` and `--f SET=write`. `formats/inference/` builds mappings, and `formats/mapping/` applies them.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Final

import msgspec
from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.support.advice import Advice, advice_with
from splitbrain.support.option_lists import assignments, quoted, split, unquoted
from splitbrain.support.shell import quote

lazy from .formats.field_names import RANKS

type Options = Mapping[tuple[str, str], str]
"""Entries of `--fields`, `--answers` and `--f`: `--fields key=term` is `{("fields", "key"): "term"}`.

Several fields may have no meaning, so `--fields none=term` is `{("none", "term"): ""}`. The choices of an ambiguity may
also have options of the check: `--model queue` is `{("check", "model"): "queue"}`.
"""

NO_OPTIONS: Final[Options] = {}

OWN_MODEL: Final = ("model", "")
"""The option that reads a file for a model of the user: names, inputs and outputs stay as they were recorded.

Its value has a line for each operation of the model.
"""
OWN: Final = "<own>"
"""The kind of every operation under `OWN_MODEL`, so that no rule for a known operation applies."""

type RawOption = str | Mapping[str, str] | Iterable[str] | None
"""An unparsed option: `client=worker,input=args.value`, or from Python `{"client": "worker"}`."""

type TokenMeanings = Mapping[str, Mapping[str, str]]
"""Recorded operation name -> token -> meaning."""

MEANINGS: Final = {
    "ok": "succeeded",
    "fail": "definitely failed",
    "info": "outcome unknown",
    "null": "nothing",
    "absent": "not found",
    "unchanged": "not modified",
    "value": "a value",
    "invoke": "an invocation",
    "previous": "the string before the append",
    "count": "a count of elements",
    "input": "the values that were written",
    "decoded": "written values in a different encoding",
}
"""The possible meanings of a token, with their labels. A token may also map to a JSON value such as `false` or `0`."""

COUNT: Final = "count"

ECHO: Final = "<input>"
ALL: Final = "<all>"
OTHER: Final = "<other>"
"""Wildcard tokens: a response equal to the input, all responses, and all unrecognized errors."""
SPACES: Final = "<spaces>"
"""The token for spaces around unquoted keys and values. They are padding (`null`), or belong to the `value`."""
TEXT_KEYS: Final = "key:<all>"
"""The token for keys such as "1" beside 1. They are the same key (`decoded`), or another one (`value`)."""
BLANK_ERROR: Final = "<blank>"
"""The token for `error=""` where other operations have null. In Python, `str(TimeoutError())` is empty."""


class UnsupportedChoice(Struct, frozen=True):
    """A possible interpretation of a file that cannot be checked, so no option selects it."""

    label: str
    advice: str | Advice
    only_adds: bool = False
    """Whether it can only add violations, so that an invalid history stays invalid."""
    is_of_extra_field: bool = False
    """Whether it is a meaning of an ignored field. One question covers all such fields."""


MISREAD_VALUES: Final = UnsupportedChoice(
    "another field or encoding",
    advice_with("pass {}, or record read and written values in one form", "fields", "input=NAME,output=NAME"),
)


class Ambiguity(Struct, frozen=True):
    """A question that the file leaves open. `choices` maps labels to options, and the first choice was applied."""

    subject: str
    choices: Mapping[str, Options]
    doubt: UnsupportedChoice | None = None
    only_excuses: bool = False
    """Whether the other choices can only remove violations, so that a valid history stays valid."""
    only_adds: bool = False
    """Whether they can only add violations, so that an invalid history stays invalid."""

    @property
    def default(self) -> Options:
        """The options of the choice that was applied."""
        return next(iter(self.choices.values()), NO_OPTIONS)

    def __str__(self) -> str:
        taken, *others = map(command_line, self.choices.values())
        need = f", and may need {' or '.join(others)}" if others else ""
        doubt = f"; if it is {self.doubt.label}, {self.doubt.advice}" if self.doubt else ""
        return f"the file does not say {self.subject}: it was read with {taken}{need}{doubt}"


class FieldMapping(Struct, frozen=True):
    """The meanings of one file's fields and tokens. `str()` returns the options that reproduce this mapping."""

    format: str = "records"  # a known format, or `records` if the fields were inferred
    fields: Mapping[str, tuple[str, ...]] = {}
    """The field names for each meaning. Ignored fields are listed under `none`."""
    units: Mapping[str, str] = {}
    """The unit of `time`, `call`, `return` and `duration`."""
    invocations: tuple[str, ...] = ()
    """The event types that mark an invocation."""
    outcomes: TokenMeanings = {}  # for tokens in status and error fields
    answers: TokenMeanings = {}  # for tokens in responses
    names: Mapping[str, str] = {}
    """The kind of each recorded operation name."""
    questions: tuple[Ambiguity, ...] = ()
    records: int = 0  # the number of records in the file
    doubted: tuple[str, ...] = ()
    """Operations with ambiguous names. Their options are shown even if they are not renamed."""
    spellings: Mapping[str, str] = {}
    """Table cells that parse to the same value as a differently spelled cell. `value` keeps one as distinct text."""
    unused: tuple[tuple[str, str], ...] = ()
    """The user's options that name a token or an operation that does not occur in the file."""
    conditions: Mapping[str, str] = {}
    """Tokens in the `ifmatch` field that are not tags: `null` means no condition, `absent` expects a missing key."""
    literal: tuple[str, ...] = ()
    """Ambiguous tokens that were taken literally, such as `release:fail`. Their options are shown."""
    needs_operation: Mapping[str, str] = {}
    """Tokens in `--answers` that were not applied to a response that may be data, each with its operation."""
    possible_clients: tuple[str, ...] = ()
    """The guessed client field and the ignored fields that could replace it, if the guess is in doubt."""

    def with_meaning(self, meaning: str) -> set[str]:
        """Return the operation kinds for which `<all>` has this meaning."""
        return {self.names[f] for f, words in self.answers.items() if words.get(ALL) == meaning}

    @property
    def is_for_own_model(self) -> bool:
        return OWN in self.names.values()

    @property
    def options(self) -> Options:
        """The options that reproduce this mapping."""
        options = self._field_options()
        options |= {("answers", token): "invoke" for token in self.invocations if token != "invoke"}
        options |= self._token_options()
        options |= {("answers", key): key.rpartition(":")[2] for key in self.literal}
        options |= {("answers", token): meaning for token, meaning in self.spellings.items()}
        options |= {("answers", f"ifmatch:{token}"): meaning for token, meaning in self.conditions.items()}
        renamed = (f for f, kind in self.names.items() if kind not in (f, OWN) or f in self.doubted)
        return options | {("f", f): self.names[f] for f in renamed}

    def _field_options(self) -> dict[tuple[str, str], str]:
        """Return `--format` and `--fields`. A known format lists only its ignored fields."""
        options = {} if self.format == "records" else {("format", ""): self.format}
        for meaning in sorted(self.fields, key=lambda meaning: (*_DISPLAY_ORDER, meaning).index(meaning)):
            if self.format != "records" and meaning != "none":
                continue
            unit = self.units.get(meaning, "")
            needs_unit = unit != "ns" or "duration" in self.fields
            options |= field_option(meaning, *self.fields[meaning], unit=unit if needs_unit else "")
        return options

    def _token_options(self) -> Options:
        """Return `--answers` for outcomes and responses. A token is prefixed with its operation where that matters."""
        outcomes = [(f, *entry) for f, tokens in self.outcomes.items() for entry in tokens.items()]
        responses = [(f, *entry) for f, tokens in self.answers.items() for entry in tokens.items()]
        meanings: dict[str, set[str]] = {}
        for _, token, meaning in (*outcomes, *responses):
            meanings.setdefault(token, set()).add(meaning)

        options = {}
        for entries in (outcomes, responses):
            for f, token, meaning in entries:
                is_literal_or_wildcard = entries is responses and re.fullmatch(f"{_LITERAL}|{ECHO}|{ALL}", token)
                if len(meanings[token]) > 1 or is_literal_or_wildcard:
                    options["answers", f"{option_token(f)}:{token}"] = meaning
                elif token != meaning:
                    options["answers", token] = meaning
        return options

    def __str__(self) -> str:
        return command_line(self.options)


def require_effect(unused: Iterable[tuple[str, str]], options: Options, mapping: FieldMapping | None = None) -> None:
    """Raise `UsageError` if any option was unused. The `mapping` may know a more specific reason."""
    for flag, name in unused:
        what = "no operation has this name" if flag == "f" else "no outcome or response has this value"
        option = command_line({(flag, name): options[flag, name]})
        if flag == "answers" and mapping and (f := mapping.needs_operation.get(name)):
            specific = command_line({(flag, f"{option_token(f)}:{name}"): options[flag, name]})
            why = f"{name} may also be a written value"
            raise UsageError(f"{option} has no effect, because {why}: name the operation, as in {specific}")
        raise UsageError(f"{option} has no effect, because {what}: correct or remove the option")


def field_option(meaning: str, *names: str, unit: str = "") -> Options:
    """Return the option that assigns the meaning to these fields."""
    if meaning == "none":
        return {("none", name): "" for name in names}
    return {("fields", meaning): "+".join(names) + (f":{unit}" if unit and names else "")}


def check_option(name: str, value: str) -> Options:
    """Return `--model`, `--initial` or `--workload` with this value."""
    return {("check", name): value}


def spelled_fields(meaning: str, *names: str, unit: str = "") -> str:
    """Spell `field_option` for advice."""
    return command_line(field_option(meaning, *names, unit=unit))


def option_token(value: object) -> str:
    """Spell a value for `--answers`: an unambiguous string as it is, and anything else as JSON."""
    if type(value) is str and value.isalpha() and value not in ("null", "true", "false"):
        return value
    if isinstance(value, str):
        if re.fullmatch(r'(?! )[^,:="]+(?<! )', value) and value.isprintable() and not re.fullmatch(_LITERAL, value):
            return value
        value = value.encode(errors="replace").decode()
    return msgspec.json.encode(value, enc_hook=str).decode()


def command_line(options: Options) -> str:
    """Format the options as shell arguments, or as keyword arguments during `splitbrain.check`."""
    flags: dict[str, list[str]] = {"format": [], "fields": [], "answers": [], "f": []}
    for (flag, name), meaning in options.items():
        if flag == "f":
            flags[flag].append(assignments({name: meaning}))
        elif flag == "check":
            flags[name] = [meaning]
        elif flag != "none":
            flags[flag].append(f"{name}={quoted(meaning, ',')}" if name else meaning)
    if unused := [quoted(name, ",+") for flag, name in options if flag == "none"]:
        flags["fields"].append(f"none={'+'.join(unused)}")
    texts = {flag: ",".join(entries) for flag, entries in flags.items() if entries}
    shell = " ".join(f"--{flag} {quote(text)}" for flag, text in texts.items())
    arguments: dict[str, object] = {**texts}
    if "initial" in texts:  # In Python it is no JSON text, and None means that it is not given.
        arguments["initial"] = {} if texts["initial"] == "null" else msgspec.json.decode(texts["initial"])
    return str(Advice(shell, python=", ".join(f"{flag}={argument!r}" for flag, argument in arguments.items())))


def option_text(raw_option: RawOption) -> str:
    """Convert `fields` or `answers` from Python to the text of its command-line option."""
    return ",".join(_entries(raw_option))


def parse(fields: RawOption = "", answers: RawOption = "") -> Options:
    """Parse `--fields` and `--answers`. Raises `UsageError` if that is not possible."""
    options: dict[tuple[str, str], str] = {}
    for entry in _entries(fields):
        name, equals, names = map(str.strip, entry.partition("="))
        meaning = (
            name
            if name in (*RANKS, *_EXTRA_FIELD_MEANINGS)
            else next((candidate for candidate in RANKS if name in RANKS[candidate]), None)
        )
        if not equals or meaning is None:
            known = ", ".join((*RANKS, *_EXTRA_FIELD_MEANINGS))
            raise UsageError(f"invalid field mapping {entry!r}: use MEANING=NAME, where MEANING is one of {known}")
        options |= field_option(meaning, *map(unquoted, split(names, "+")))
    for entry in _entries(answers):
        name, equals, meaning = map(str.strip, entry.rpartition("="))
        meaning = "info" if meaning == "unknown" else meaning
        if not equals or not (meaning in MEANINGS or re.fullmatch(_LITERAL, meaning)):
            raise UsageError(
                f"invalid response mapping {entry!r}: use WORD=MEANING, where MEANING is one of {', '.join(MEANINGS)}"
            )
        options["answers", name or '""'] = meaning
    return options


_EXTRA_FIELD_MEANINGS: Final = ("txn", "low", "high", "where", "rows", "table", "none")
"""The field meanings that only statement logs have, and `none` for ignored fields."""
_DISPLAY_ORDER: Final = (
    "client",
    "type",
    "f",
    "key",
    "input",
    "value",
    "output",
    "outcome",
    "error",
    "time",
    "call",
    "return",
)
_LITERAL: Final = r"null|true|false|\[\]|-?(?:0|[1-9][0-9]*)"


def _entries(raw_option: RawOption) -> list[str]:
    if isinstance(raw_option, Mapping):
        texts = {name: "null" if meaning is None else str(meaning) for name, meaning in raw_option.items()}
        return [f"{name}={quoted(text, ',')}" for name, text in texts.items()]
    return split(raw_option if isinstance(raw_option, str) else ",".join(map(str, raw_option or ())), ",")
