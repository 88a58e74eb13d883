"""Suggests the simulator after a failure in real time, because a simulated failure replays and shrinks."""

from contextlib import suppress

from msgspec.structs import replace

from splitbrain.errors import SplitbrainError
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.terminal.line import Line

from ..definition.defaults import defaults_of
from ..definition.test import Test
from ..exit_codes import INVALID, exit_code_for
from ..pipeline.preparation import prepare
from ..runner.replay_command import command
from ..runtimes.registry import runtime_kind_for


def simulator_hint(test: Test, record: RunRecord) -> list[Line]:
    """Return the command that searches for this failure in simulated mode, if the simulator supports the test."""
    if exit_code_for(record.grade) != INVALID or test.remote is not None or not runtime_kind_for(test).can_be_simulated:
        return []
    simulated = replace(test, mode="simulated", network="loopback")
    # The default rate depends on the mode. Keep only a rate that the user chose.
    if test.rate == defaults_of(test.system, test.workload, test.mode).get("rate"):
        simulated = replace(simulated, rate=defaults_of(test.system, test.workload, "simulated").get("rate"))
    with suppress(SplitbrainError):
        # Raises if the simulator does not support the test.
        prepare(simulated)
        if (words := command(simulated)).startswith("splitbrain run"):  # not a line of Python
            return [Line(f"To find a failure that replays and shrinks: {words} --until-failure", "dim")]
    return []
