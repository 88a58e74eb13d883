"""Finds the families of faults that a test names, because servers must be prepared for some of them."""

from collections.abc import Collection

from splitbrain.nemesis.family import Family

from ...definition.test import Test


def named(test: Test, families: Collection[Family]) -> set[Family]:
    """Those of the families that the test names."""
    faults = (*test.schedule, *(test.plan.faults if test.plan else ()))
    names = {fault.family for fault in faults} | {name.strip() for name in test.faults.split(",") if not test.schedule}
    return {family for family in families for name in names if family == name or family.startswith(f"{name}.")}
