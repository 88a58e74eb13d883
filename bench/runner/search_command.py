"""Formats the command that searches for a failure again, to confirm its fix."""

from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.schedule_file import is_schedule_file
from splitbrain.nemesis.selection import SWARM

from ..definition.defaults import defaults_of
from ..definition.recorded_walk import without_walk
from ..definition.test import Test
from .replay_command import command

SIZE_FIELDS: Final = ("time", "operations", "clients", "keys", "servers")


def search_command(failed: Test) -> str:
    """Return `run --until-failure` with the test's options. Defaults replace explicit requests and faults."""
    test = replace(without_walk(failed), plan=None, heal_on_violation=False)
    if test.requests or test.trace:
        defaults = defaults_of(test.system, test.workload, test.world, test.options)
        sizes = {name: defaults[name] for name in SIZE_FIELDS}
        test = replace(test, requests=(), trace=(), faults=SWARM, open_ended=True, **sizes)
    if test.schedule and not is_schedule_file(test.faults):
        test = replace(test, schedule=(), faults=SWARM)
    return f"{command(test)} --until-failure"
