"""Chooses the values of a system's knobs for the runs of a search.

A run's variant (rotation.py) names one of these rules, and its seed determines the values:

    any          every third seed has the defaults, and the others draw from the whole range
    default      no knob changes
    low          all knobs are low, because a short run reaches no higher threshold
    mostly low   each knob is low, lower still, or has its default, because one low knob can hide the bugs of another.
                 For example, small batches matter only while no snapshot has replaced the log.

A `Choice` has no low values, so all of its values are equally likely.
"""

from collections.abc import Collection, Iterable, Mapping
from math import ceil
from random import Random
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.sampling import log_uniform
from splitbrain.systems.knobs import Choice, Knob, Knobs, KnobValue, parse_integer
from splitbrain.systems.random_streams import stream

from ..definition.test import Test
from ..setup.setup import Setup
from .rotation import KnobRule

SEEDS_PER_PHASE: Final = 9
"""The position of the default runs shifts after this many seeds, because workloads also rotate in threes."""
LOW_PART: Final = 1 / 3
"""The part of a knob's logarithmic range that counts as low: 1 to 10 of 1 to 1000."""


def open_knobs(setup: Setup) -> Knobs:
    """Return the knobs that a search may vary: those that the test does not set, unless it is a recorded run."""
    test = setup.test
    if test.plan or test.requests or test.trace:
        return {}
    return {name: knob for name, knob in setup.system.knobs.items() if name not in dict(test.options)}


def draw_knobs(knobs: Knobs, seed: int, rule: KnobRule = "any") -> dict[str, KnobValue]:
    """Return the values of a run that differ from the defaults."""
    if not knobs or rule == "default" or (rule == "any" and _uses_defaults(seed)):
        return {}
    values: dict[str, KnobValue] = {}
    for name, knob in knobs.items():
        random = stream(seed, "knobs", name)  # Setting or adding a knob does not change the others.
        if isinstance(knob, Choice):
            values[name] = random.choice(knob.values)
            continue
        part = {"any": 1, "low": LOW_PART}.get(rule) or random.choice((0, LOW_PART, LOW_PART / 2, LOW_PART / 4))
        values[name] = _draw(knob, random, part) if part else knob.default
    return {name: value for name, value in values.items() if value != knobs[name].default}


def nearest_values(knobs: Knobs, options: Iterable[tuple[str, str]]) -> dict[str, KnobValue]:
    """Return the knob values among an earlier run's options, limited to the current ranges. A default stays."""
    values: dict[str, KnobValue] = {}
    for name, text in options:
        knob, value = knobs.get(name), parse_integer(text)
        if isinstance(knob, Choice) and text in knob.values:
            values[name] = text
        elif isinstance(knob, Knob) and value is not None and value != knob.off:
            values[name] = value if value == knob.default else _clamp(knob, value)
    return values


def with_knobs(test: Test, values: Mapping[str, KnobValue]) -> Test:
    """Add the values to the test's options. They are sorted as on the command line, which gives the same run id."""
    added = [(name, str(value)) for name, value in values.items()]
    return replace(test, options=tuple(sorted((*test.options, *added)))) if added else test


def without_knobs(test: Test, names: Collection[str]) -> Test:
    return replace(test, options=tuple(option for option in test.options if option[0] not in names))


def _uses_defaults(seed: int) -> bool:
    """Every third seed does, so that even a campaign of a few seeds tests both the defaults and other values."""
    return (seed + seed // SEEDS_PER_PHASE) % 3 == 0


def _draw(knob: Knob, random: Random, part: float) -> int:
    shift = 1 if knob.low == 0 else 0  # 0 has no logarithm.
    start, stop = knob.low + shift, knob.high + shift + 1
    if part < 1:
        stop = ceil(start * (stop / start) ** part)
    return _clamp(knob, int(log_uniform(random, start, stop)) - shift)


def _clamp(knob: Knob, value: int) -> int:
    return max(knob.low, min(value, knob.high))
