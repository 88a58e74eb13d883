"""Knobs: settings of a system, such as a compaction threshold, that a search varies (as in FoundationDB).

A test holds a knob's value as text in `Test.options`. A knob that is absent there has its default.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from inspect import signature
from typing import Final

from splitbrain.errors import UsageError

RESERVED_NAMES: Final = ("servers", "bug", "values", "consistency", "isolation", "availability")
"""The options that Splitbrain itself interprets."""
MAX_VALUE: Final = 2**63 - 1

type KnobValue = int | str


@dataclass(frozen=True)
class Knob:
    """An integer setting, and the range in which the system must work. Searches and campaigns vary it in most runs, and
    favor low values. `-o NAME=VALUE` sets it for all runs.

    >>> from splitbrain.systems import raft
    >>> raft.system.knobs["compact_after"]
    Knob(default=6, low=1, high=64, off=None)

    Args:
        default: The value in all other runs. It may lie outside the range.
        low: The smallest value, which is 0 or more.
        high: The largest value.
        off: A value outside the range that turns the feature off. It is never drawn, but `-o` accepts it.
    """

    default: int
    low: int
    high: int
    off: int | None = None

    def __post_init__(self) -> None:
        for name, value in vars(self).items():
            if type(value) is not int and (name, value) != ("off", None):
                raise UsageError(f"Knob: {name} is {value!r:.80}: pass an integer, in a smaller unit if necessary")
        if not 0 <= self.low <= self.high <= MAX_VALUE:
            raise UsageError(f"Knob: the range is {self.low} to {self.high}: choose 0 <= low <= high < 2**63")
        if self.off is not None and self.low <= self.off <= self.high:
            raise UsageError(f"Knob: off={self.off} is within the range: remove it, or narrow the range")
        if abs(self.default) > MAX_VALUE:
            raise UsageError(f"Knob: default={self.default} has more than 63 bits: use a larger unit")


@dataclass(frozen=True, init=False)
class Choice:
    """A knob whose values are texts, with each of which the system must work.

    >>> Choice("on", "off").default
    'on'

    Args:
        values: Two or more texts, as separate arguments. The first is the default.
    """

    values: tuple[str, ...]

    def __init__(self, *values: str) -> None:
        if len(values) < 2 or not all(isinstance(value, str) for value in values):
            raise UsageError(f'Choice: the values are {values!r:.80}: pass several texts, as in Choice("on", "off")')
        object.__setattr__(self, "values", values)

    @property
    def default(self) -> str:
        return self.values[0]


type Knobs = Mapping[str, Knob | Choice]


def describe_range(knob: Knob | Choice) -> str:
    """Describe the values that `-o` accepts. For example: 1 to 100, or 1000, or -1 for off."""
    if isinstance(knob, Choice):
        return " | ".join(knob.values)
    choices = [f"{knob.low} to {knob.high}"]
    if not knob.low <= knob.default <= knob.high and knob.default != knob.off:
        choices.append(str(knob.default))
    if knob.off is not None:
        choices.append(f"{knob.off} for off")
    return ", or ".join(choices)


def parse_integer(text: str) -> int | None:
    """Parse a plain decimal integer. Programs receive the text, and may misread `010` or `1_000`."""
    return int(text) if re.fullmatch(r"0|-?[1-9][0-9]{0,18}", text) else None


def knob_values(knobs: Knobs, options: Iterable[tuple[str, str]]) -> dict[str, KnobValue]:
    """Return the value of every knob under a test's options. Raises UsageError for an invalid value."""
    given = {name: _parse(name, knobs[name], text) for name, text in options if name in knobs}
    return {name: knob.default for name, knob in knobs.items()} | given


def require_knobs(knobs: object) -> None:
    """Raise UsageError unless the argument maps valid names to knobs."""
    if not isinstance(knobs, Mapping) or not all(isinstance(knob, Knob | Choice) for knob in knobs.values()):
        raise UsageError(
            "knobs must map names to knobs, as in {'batch_size': Knob(default=64, low=1, high=64)} or "
            "{'pre_vote': Choice('on', 'off')}"
        )
    for name in knobs:
        if not (isinstance(name, str) and name.isidentifier()):
            raise UsageError(f"{name!r:.80} is not a valid knob name: use an identifier, such as batch_size")
        if name in RESERVED_NAMES:
            raise UsageError(f"the knob {name} has the name of a built-in option: rename it")


def takes_keyword(function: Callable[..., object], name: str, positional_count: int) -> bool:
    """Return whether the function accepts this keyword argument after its positional ones."""
    try:
        signature(function).bind_partial(*[None] * positional_count, **{name: None})
    except TypeError, ValueError:
        return False
    return True


def _parse(name: str, knob: Knob | Choice, text: str) -> KnobValue:
    if isinstance(knob, Choice):
        if text not in knob.values:
            raise UsageError(f"{name} must be one of {', '.join(knob.values)}, not {text!r:.80}")
        return text
    value = parse_integer(text)
    if value is None or not (knob.low <= value <= knob.high or value in (knob.default, knob.off)):
        raise UsageError(f"{name} must be an integer from {describe_range(knob)}, not {text!r:.80}")
    return value
