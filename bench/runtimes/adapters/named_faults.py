"""Finds the fault families that a test requests explicitly, because servers must be prepared for some of them."""

from collections.abc import Collection

from splitbrain.nemesis.family import Family, type_of
from splitbrain.nemesis.selection import SWARM

from ...definition.test import Test


def requested_families(test: Test, families: Collection[Family]) -> set[Family]:
    """Return the subset of `families` that the test requests, by name or group (`clock` for `clock.jump`)."""
    # `schedule` is an explicit list of faults, and `plan` holds the faults of an earlier run.
    faults = (*test.schedule, *(test.plan.faults if test.plan else ()))
    names: set[str] = {fault.family for fault in faults}
    if not test.schedule:  # A schedule replaces `--faults`.
        names |= {name.strip() for name in test.faults.split(",")}
    return {family for family in families if family in names or (names - {SWARM}) & {*type_of(family).groups}}
