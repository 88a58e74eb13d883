"""Reads the lines that the SDKs of Antithesis write (their protocol 1.1), and the same lines without optional fields.

{"antithesis_assert": {"assert_type": "always", "message": "no gaps", "condition": false}}
{"snapshot sent": {"to": "s2"}}
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final, Literal

import msgspec

from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.model.assertions import AssertionKind

from .protocol import Fact

ASSERTION_KEY: Final = "antithesis_assert"
SETUP_KEY: Final = "antithesis_setup"
FACT_KEY: Final = "splitbrain_fact"
IGNORED_KEYS: Final = ("antithesis_sdk", "antithesis_guidance")
"""The SDK's version, and fuzzer guidance. An assertion with guidance also writes a separate assertion line."""

MAX_NAME_LENGTH, MAX_DETAILS_LENGTH = 300, 600
"""The maximum characters of a message or path, and of details."""

_DECODER: Final = json.JSONDecoder(strict=False)  # the SDK for C++ does not escape control characters
# Strings are matched too, so that a "nan" inside one stays unchanged.
_STRING_OR_NON_FINITE: Final = re.compile(r'"(?:\\.|[^"\\])*"|-?nan\b|\binf\b')
_JSON_NON_FINITE: Final = {"nan": "NaN", "-nan": "NaN", "inf": "Infinity"}


class Location(msgspec.Struct, frozen=True):
    file: str | None = None
    function: str | None = None
    begin_line: int | None = None


_PLACEHOLDER_LOCATION: Final = Location("file", "function", 0)
"""The placeholders that the SDK for Java writes in a program that was built without its instrumentor."""


class Evaluation(msgspec.Struct, frozen=True):
    """One result of an assertion. If `hit` is false, it is a catalogue entry, which only declares the assertion.

    The SDKs encode five kinds of assertion in two fields:

        kind                    assert_type    must_hit   violated by a hit
        always                  always         true       if `condition` is false
        always_or_unreachable   always         false      if `condition` is false
        sometimes               sometimes      any        never
        reachable               reachability   true       never
        unreachable             reachability   false      always
    """

    assert_type: Literal["always", "sometimes", "reachability"]
    message: str
    condition: bool | None = None
    hit: bool = True
    must_hit: bool | None = None  # Whether the assertion should be reached.
    location: Location | None = None
    details: Any = None

    def __post_init__(self) -> None:
        is_reachability = self.assert_type == "reachability"
        # Without `must_hit`, only the condition distinguishes `reachable` from `unreachable`.
        needs_condition = self.must_hit is None if is_reachability else self.hit
        if needs_condition and self.condition is None:
            raise ValueError("`condition` must be true or false")

    @property
    def kind(self) -> AssertionKind:
        if self.assert_type == "reachability":
            must_reach = self.condition if self.must_hit is None else self.must_hit
            return "reachable" if must_reach else "unreachable"
        if self.assert_type == "always" and self.must_hit is False:
            return "always_or_unreachable"
        return self.assert_type

    @property
    def is_met(self) -> bool:
        """Whether the assertion was reached and, for a `sometimes`, was true."""
        return self.hit and (self.assert_type != "sometimes" or bool(self.condition))

    @property
    def is_violated(self) -> bool:
        return self.hit and (self.kind == "unreachable" or (self.assert_type == "always" and not self.condition))

    @property
    def name(self) -> str:
        """The message, safe to print."""
        return truncate_text(self.message, MAX_NAME_LENGTH) or self.source_location or self.kind

    @property
    def source_location(self) -> str:
        """The source location, such as `store.py:25`, or "" if the file is unknown."""
        if self.location is None or not self.location.file:
            return ""
        file = truncate_text(self.location.file, MAX_NAME_LENGTH)
        line = self.location.begin_line
        return f"{file}:{line}" if line else file

    @property
    def function(self) -> str:
        return truncate_text(self.location.function or "", MAX_NAME_LENGTH) if self.location else ""


class Event(msgspec.Struct, frozen=True):
    """A custom event that a server reports."""

    name: str
    details: Any

    @property
    def text(self) -> str:
        return f"{truncate_text(self.name, MAX_NAME_LENGTH)} {format_details(self.details)}".rstrip()


def entries_in(line: str) -> Iterator[Evaluation | Event | Fact]:
    """Yield the entries of a line. Raise ValueError if part of it cannot be parsed.

    The Rust SDK writes the newline separately, so two threads can put their objects on one line.
    """
    if "nan" in line or "inf" in line:  # as the SDK for C++ writes such numbers
        line = _STRING_OR_NON_FINITE.sub(lambda match: _JSON_NON_FINITE.get(match[0], match[0]), line)
    while line := line.strip():
        try:
            entry, end = _DECODER.raw_decode(line)
        except ValueError:
            raise ValueError("it is not JSON") from None
        except RecursionError:
            raise ValueError("its JSON is nested too deeply") from None
        if not isinstance(entry, dict):
            raise ValueError("it is not a JSON object")
        line = line[end:]
        if "assert_type" in entry:
            raise ValueError(f'the assertion must be wrapped in {{"{ASSERTION_KEY}": …}}')
        for name, value in entry.items():
            if name == ASSERTION_KEY:
                yield _evaluation(value)
            elif name == FACT_KEY:
                yield _fact(value)
            elif name == SETUP_KEY:
                yield Event("setup complete", value.get("details") if isinstance(value, dict) else value)
            elif name not in IGNORED_KEYS:
                yield Event(name, value)


def format_details(details: object) -> str:
    """Format details as JSON that is safe to print, or as "" if there are none."""
    try:
        return (
            "" if details in (None, {}) else truncate_text(json.dumps(details, ensure_ascii=False), MAX_DETAILS_LENGTH)
        )
    except RecursionError:
        return "details that are nested too deeply"


def _fact(value: object) -> Fact:
    try:
        fact: Fact = msgspec.convert(value, Fact)
    except msgspec.ValidationError as error:
        raise ValueError(str(error)) from None
    return fact


def _evaluation(value: object) -> Evaluation:
    """Validate and convert a decoded assertion.

    The Python SDK writes a condition unchanged, such as `[]`, and uses its truth value. So conditions from SDKs, which
    all write `display_type`, are coerced to bool. Other writers must use true or false. The string "false" is always
    rejected as a likely mistake.
    """
    # A missing condition and the string "false" are left unchanged, for the validation below.
    if isinstance(value, dict) and "display_type" in value and value.get("condition", "false") != "false":
        value = {**value, "condition": bool(value["condition"])}
    try:
        evaluation = msgspec.convert(value, Evaluation)
    except msgspec.ValidationError as error:
        kinds = "; expected always, sometimes or reachability" if "$.assert_type" in str(error) else ""
        message = value.get("message") if isinstance(value, dict) else None
        context = f"in “{truncate_text(message, 60)}”, " if isinstance(message, str) else ""
        raise ValueError(f"{context}{error}{kinds}") from None
    return (
        msgspec.structs.replace(evaluation, location=None)
        if evaluation.location == _PLACEHOLDER_LOCATION
        else evaluation
    )
