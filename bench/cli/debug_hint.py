"""Offers the command that writes the core file of a crash."""

from pathlib import Path

from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.model.signal_crash import has_replayable_signal
from splitbrain.reports.terminal.brief import command_line
from splitbrain.reports.terminal.line import Line

from ..definition.test import Test
from ..runner.replay_command import replay_command
from ..runtimes.registry import runtime_kind_for


def debug_hint(test: Test, record: RunRecord, directory: Path) -> list[Line]:
    """Return the command if a simulated server died of a signal, and the run is expected to replay."""
    if has_replayable_signal(record) and runtime_kind_for(test).capabilities(test).is_traced:
        return [command_line("Debug", f"{replay_command(directory)} --stop-at crash")]
    return []
