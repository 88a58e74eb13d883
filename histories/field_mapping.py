"""How a file of another recorder was read, and the options with which the user can say it."""

import re
from collections.abc import Iterable, Mapping
from typing import Final, TypeAlias

import msgspec
from msgspec import Struct

from splitbrain.errors import UsageError

Options: TypeAlias = Mapping[tuple[str, str], str]
"""Entries of `--fields`, `--answers` and `--f`: `--fields key=term` is `{("fields", "key"): "term"}`.

Several fields may have no meaning, so `--fields none=term` is `{("none", "term"): ""}`.
"""

NO_OPTIONS: Final[Options] = {}

OWN_MODEL: Final = ("model", "")
"""The option that reads a file for a model of the user: names, inputs and outputs stay as they were recorded.

Its value has a line for each operation of the model.
"""
OWN: Final = "<own>"
"""The kind of every operation in such a reading, so that no rule for a known operation applies to it."""

Spelled: TypeAlias = "str | Mapping[str, str] | Iterable[str] | None"
"""An option as the user gives it: `client=worker,input=args.value`, or from Python `{"client": "worker"}`."""

Words: TypeAlias = Mapping[str, Mapping[str, str]]
"""For each recorded name of an operation, the meaning of each word."""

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
    "decoded": "written values in a different encoding",
}
"""The meanings that a word can have. An answer may also stand for a value in JSON, such as `false` or `0`."""

COUNT: Final = "count"

ECHO: Final = "<input>"
ALL: Final = "<all>"
OTHER: Final = "<other>"
"""Words that stand for an answer equal to the input, for all answers, and for all errors that are not understood."""


class UnsupportedChoice(Struct, frozen=True):
    """An answer to a question that no option can give, because nothing here can judge the file if it is true."""

    label: str
    advice: str
    only_adds: bool = False
    """Whether it can only add violations, so that an invalid history stays invalid."""


class Ambiguity(Struct, frozen=True):
    """Something that the file leaves open. Each choice has a label and its options; the first one was taken."""

    subject: str
    choices: Mapping[str, Options]
    doubt: UnsupportedChoice | None = None
    only_excuses: bool = False
    """Whether the other choices can only remove violations, so that a valid history stays valid."""
    only_adds: bool = False
    """Whether they can only add violations, so that an invalid history stays invalid."""

    def __str__(self) -> str:
        taken, *others = map(command_line, self.choices.values())
        need = f", and may need {' or '.join(others)}" if others else ""
        doubt = f"; if it is {self.doubt.label}, {self.doubt.advice}" if self.doubt else ""
        return f"the file does not say {self.subject}: it was read with {taken}{need}{doubt}"


class FieldMapping(Struct, frozen=True):
    """The meaning of the fields and words of one file. As a text, it is the options that give the same reading."""

    format: str = "records"
    fields: Mapping[str, tuple[str, ...]] = {}
    """The fields that have each meaning; under `none`, those without one."""
    units: Mapping[str, str] = {}
    """The unit of `time`, `call`, `return` and `duration`."""
    invocations: tuple[str, ...] = ()
    """The types of records that begin an operation."""
    outcomes: Words = {}
    answers: Words = {}
    names: Mapping[str, str] = {}
    """The name that models have for each recorded name of an operation."""
    questions: tuple[Ambiguity, ...] = ()
    records: int = 0
    doubted: tuple[str, ...] = ()
    """Operations whose names allow several meanings. Their options are shown even where the name stays."""
    spellings: Mapping[str, str] = {}
    """Cells of a table that are typed like differently spelled ones: `value` keeps such a cell apart, as a text."""
    unused: tuple[tuple[str, str], ...] = ()
    """The given options that name a word or an operation which this file does not have."""
    conditions: Mapping[str, str] = {}
    """Words in the field `ifmatch` that are no tags: `null` is no condition, and `absent` expects a missing key."""
    literal: tuple[str, ...] = ()
    """Words that mean what they say, but could mean something else, such as `release:fail`. Their options are shown."""

    def with_meaning(self, meaning: str) -> set[str]:
        """The operations, by the names that models have for them, all of whose answers have this meaning."""
        return {self.names[f] for f, words in self.answers.items() if words.get(ALL) == meaning}

    @property
    def is_for_own_model(self) -> bool:
        return OWN in self.names.values()

    @property
    def options(self) -> Options:
        """The options that give this reading."""
        found = {} if self.format == "records" else {("format", ""): self.format}
        for meaning, names in sorted(self.fields.items(), key=lambda each: (*_FIRST, each[0]).index(each[0])):
            if self.format != "records" and meaning != "none":
                continue
            unit = self.units.get(meaning, "")
            found |= field_option(meaning, *names, unit=unit if unit != "ns" or "duration" in self.fields else "")
        found |= {("answers", each): "invoke" for each in self.invocations if each != "invoke"}
        outcomes, answers = (
            [(f, *entry) for f, entries in words.items() for entry in entries.items()]
            for words in (self.outcomes, self.answers)
        )
        meanings: dict[str, set[str]] = {}
        for _, said, meaning in (*outcomes, *answers):
            meanings.setdefault(said, set()).add(meaning)
        for entries in (outcomes, answers):
            for f, said, meaning in entries:
                if len(meanings[said]) > 1 or (entries is answers and re.fullmatch(f"{_LITERAL}|{ECHO}|{ALL}", said)):
                    found["answers", f"{option_token(f)}:{said}"] = meaning
                elif said != meaning:
                    found["answers", said] = meaning
        found |= {("answers", key): key.rpartition(":")[2] for key in self.literal}
        found |= {("answers", said): meaning for said, meaning in self.spellings.items()}
        found |= {("answers", f"ifmatch:{said}"): meaning for said, meaning in self.conditions.items()}
        renamed = (f for f, ours in self.names.items() if ours not in (f, OWN) or f in self.doubted)
        return found | {("f", f): self.names[f] for f in renamed}

    def __str__(self) -> str:
        return command_line(self.options)


def require_effect(unused: Iterable[tuple[str, str]], options: Options) -> None:
    """Raises `UsageError` if there are options that changed nothing."""
    for flag, name in unused:
        what = "no operation has this name" if flag == "f" else "no outcome or response has this value"
        option = command_line({(flag, name): options[flag, name]})
        raise UsageError(f"{option} has no effect, because {what}: correct or remove the option")


def field_option(meaning: str, *names: str, unit: str = "") -> Options:
    """The option that gives the meaning to these fields."""
    if meaning == "none":
        return {("none", name): "" for name in names}
    return {("fields", meaning): "+".join(names) + (f":{unit}" if unit and names else "")}


def option_token(value: object) -> str:
    """The value as `--answers` names it: a text as it is, unless it could be mistaken; anything else in JSON."""
    if type(value) is str and value.isalpha() and value not in ("null", "true", "false"):
        return value
    if isinstance(value, str):
        if re.fullmatch(r'(?! )[^,:="]+(?<! )', value) and value.isprintable() and not re.fullmatch(_LITERAL, value):
            return value
        value = value.encode(errors="replace").decode()
    return msgspec.json.encode(value, enc_hook=str).decode()


def command_line(options: Options) -> str:
    """The options as they are typed in a shell."""
    from shlex import quote

    flags: dict[str, list[str]] = {"format": [], "fields": [], "answers": [], "f": []}
    for (flag, name), meaning in options.items():
        if flag != "none":
            flags[flag].append(f"{name}={meaning}" if name else meaning)
    if unused := [name for flag, name in options if flag == "none"]:
        flags["fields"].append(f"none={'+'.join(unused)}")
    return " ".join(f"--{flag} {quote(','.join(entries))}" for flag, entries in flags.items() if entries)


def parse(fields: Spelled = "", answers: Spelled = "") -> Options:
    """Parse `--fields` and `--answers`. Raises `UsageError` if that is not possible."""
    found: dict[tuple[str, str], str] = {}
    for entry in _entries(fields):
        from .formats.field_names import RANKS  # slow to load

        name, equals, names = map(str.strip, entry.partition("="))
        meaning = name if name in (*RANKS, *_OTHERS) else next((each for each in RANKS if name in RANKS[each]), None)
        if not equals or meaning is None:
            known = ", ".join((*RANKS, *_OTHERS))
            raise UsageError(f"invalid field mapping {entry!r}: use MEANING=NAME, where MEANING is one of {known}")
        found |= field_option(meaning, *names.split("+"))
    for entry in _entries(answers):
        name, equals, meaning = map(str.strip, entry.rpartition("="))
        meaning = "info" if meaning == "unknown" else meaning
        if not equals or not (meaning in MEANINGS or re.fullmatch(_LITERAL, meaning)):
            raise UsageError(
                f"invalid response mapping {entry!r}: use WORD=MEANING, where MEANING is one of {', '.join(MEANINGS)}"
            )
        found["answers", name or '""'] = meaning
    return found


_OTHERS: Final = ("txn", "low", "high", "where", "rows", "table", "none")
"""The meanings of fields that only logs of statements have, and that of fields without one."""
_FIRST: Final = ("client", "type", "f", "key", "input", "value", "output", "outcome", "error", "time", "call", "return")
_LITERAL: Final = r"null|true|false|\[\]|-?(?:0|[1-9][0-9]*)"


def _entries(spelled: Spelled) -> list[str]:
    if isinstance(spelled, Mapping):
        return [f"{name}={'null' if meaning is None else meaning}" for name, meaning in spelled.items()]
    text = spelled if isinstance(spelled, str) else ",".join(map(str, spelled or ()))
    return [each.strip() for each in re.findall(r'(?:"(?:[^"\\]|\\.)*"|[^,])+', text) if each.strip()] if text else []
