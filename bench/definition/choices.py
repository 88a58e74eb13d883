"""The settings that a search chose for a test (`Test.chosen`), as opposed to those that the user asked for.

A correct system need not support them. So such a test's failure may be unconfirmed, whichever command runs it.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.nemesis.selection import SWARM, names_jumps
from splitbrain.reports.model.reason_codes import CLOCK_JUMP, LARGE_VALUES, SKIPPED_TIME
from splitbrain.systems.large_values import OPTION

from .defaults import defaults_of
from .recorded_walk import is_reduced, with_steps, without_walk
from .test import Test

RISKY_SIZES: Final = ("servers", "keys", "clients")
"""The sizes that a system may not support, the most likely first."""
REFUSABLE_SIZES: Final = ("keys", "clients")
"""The sizes that an error response can refuse. With more servers, errors show a cluster that does not form."""
DENSE_WALKS: Final = "dense-walks"
"""Marks a test that stands for the walks of its seed. Recordings of 0.13 and earlier have no steps to repeat."""


def with_choices(test: Test, sizes: Iterable[tuple[str, int]] = ()) -> Test:
    """Record these sizes as chosen, and the risky moves of the test's plan, which shrinking removes."""
    names = {*test.chosen, *(name for name, _ in sizes if name in RISKY_SIZES)}
    aim = test.plan.aim if test.plan else None
    if aim is not None and "idle" in aim.moves:
        names.add(SKIPPED_TIME)
    if aim is not None and aim.enlarges_values:
        names.add(LARGE_VALUES)
    steps = (test.plan.steps or test.plan.hint) if test.plan else ()
    if any(verb == "jump" for step in steps for verb, _ in step.split()) and not names_jumps(test.faults):
        names.add(CLOCK_JUMP)
    return test if names == {*test.chosen} else replace(test, chosen=tuple(sorted(names)))


def without_choices(test: Test, *names: str) -> Test:
    return replace(test, chosen=tuple(name for name in test.chosen if name not in names))


def options_of_user(test: Test) -> tuple[tuple[str, str], ...]:
    """Return the test's options without the large values that the search chose."""
    return tuple(pair for pair in test.options if pair[0] != OPTION or LARGE_VALUES not in test.chosen)


def chosen_sizes(test: Test) -> list[str]:
    """Return the risky sizes that the search chose, unless shrinking has undone that."""
    sizes: list[str] = [name for name in RISKY_SIZES if name in test.chosen]
    if not (sizes and is_reduced(test)):
        return sizes
    defaults = defaults_of(test.system, test.workload, test.mode, test.options)
    return [name for name in sizes if getattr(test, name) > defaults[name]]


def as_new_walks(test: Test) -> Test:
    """Return the test that performs the steps of a recorded walk. Unlike its times, they fit any seed and any code."""
    if test.plan is not None and test.plan.hint:
        return with_steps(test, test.plan.hint)
    return replace(without_walk(test), chosen=tuple(sorted({*test.chosen, DENSE_WALKS})))


def stands_for_walks(test: Test) -> bool:
    return DENSE_WALKS in test.chosen and not test.requests


def with_workload(test: Test) -> Test:
    """Replace explicit requests with the whole workload. A shrunk test keeps its faults, and regains its length."""
    if not is_reduced(test):
        return without_walk(test)
    defaults: Mapping[str, Any] = defaults_of(test.system, test.workload, test.mode, test.options)
    sizes = {name: max(getattr(test, name), defaults[name]) for name in ("operations", "time", "clients", "keys")}
    return replace(test, requests=(), trace=(), open_ended=True, **sizes)


def with_random_faults(test: Test) -> Test:
    """Return the test with the whole workload, and with the faults of its seed instead of recorded ones."""
    faults = SWARM if is_reduced(test) else test.faults
    return replace(with_workload(test), plan=None, schedule=(), faults=faults)
