"""Suggests the workload `stale_reads` after a stale read, so that one known weakness does not hide other bugs."""

from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from splitbrain.checkers.models.stale_or_lost import MAYBE_STALE, UNDECIDED
from splitbrain.errors import SplitbrainError
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.model.violation import Violation
from splitbrain.reports.terminal.line import Line
from splitbrain.systems import large_values
from splitbrain.systems.traits import clients_choose_server

from ..definition.catalogue import STALE_READS
from ..definition.test import Test
from ..runner.replay_command import command
from ..setup.setup import setup_of


def stale_read_hint(test: Test, violation: Violation | None, effects: Sequence[Effect]) -> list[Line]:
    """Return the command for that search, if clients use several servers and the system supports the workload."""
    if violation is None or violation.kind not in MAYBE_STALE or test.requests:
        return []
    if violation.kind == UNDECIDED and any(effect.losses for effect in effects):
        return []  # A server has lost disk writes, so this may already be a lost write.
    # That workload does not accept the option for large values.
    options = tuple(each for each in test.options if each != (large_values.OPTION, "large"))
    with suppress(SplitbrainError):
        # Drop the fault schedule and the early stop that a search may have set for this particular run.
        tolerant = replace(test, workload=STALE_READS, plan=None, options=options, heal_on_violation=False)
        setup = setup_of(tolerant)
        if clients_choose_server(setup.system) or len({*setup.contacts}) < 2:
            return []
        if "splitbrain run" in (words := command(tolerant)):  # not a line of Python
            return [Line(f"If stale reads are by design, look for lost writes: {words} --until-failure", "command")]
    return []
