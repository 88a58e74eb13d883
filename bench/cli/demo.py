"""`splitbrain demo`"""

from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.nemesis.fault import Fault
from splitbrain.reports.terminal.brief import pass_lines
from splitbrain.reports.terminal.line import Line
from splitbrain.reports.terminal.verbose import headline
from splitbrain.support.units import MILLISECOND

from ..definition.test import Test
from ..exit_codes import OWN_ERROR, VALID
from ..pipeline.run import Recording, run
from ..runner.replay_command import replay_command
from ..storage.run_directory import link_latest
from .common_options import runs_dir
from .run_output import run_and_show
from .terminal import show

ISOLATE_LEADER: Final = Fault(
    unit=0, family="partition", on="leader", shape="isolate", at=400 * MILLISECOND, lasts=900 * MILLISECOND
)
DEMO: Final = Test(
    system="raft",
    bug="reads-locally",
    seed=4,
    servers=3,
    clients=3,
    keys=1,
    operations=40,
    time=1500 * MILLISECOND,
    schedule=ISOLATE_LEADER,
)
"""The fault schedule is fixed, so the seed determines only operations and message delays.

With this seed, a client reads from the old leader after another client has written to the new one.
"""

# The folder in the runs directory.
CAMPAIGN: Final = "demo"
SHRINK_SECONDS: Final = 60.0

INTRODUCTION: Final = (
    "Raft with a planted bug: the leader serves reads without confirming that it still leads.",
    "",
)


@click.command()
@runs_dir
def command(runs_dir: Path) -> int:
    """Find a planted split-brain bug, then test the same cluster without it.

    A Raft cluster runs in the simulator while its leader is partitioned, first with the bug and then without.
    Afterward, `splitbrain explain` shows the trace of the failure.
    """
    show([*map(Line, INTRODUCTION)])
    directory = runs_dir / CAMPAIGN / "with-bug"
    # Take the faults from the test (None), and print `splitbrain replay` as the command that reproduces the run.
    recording = Recording(None, replay_command(directory))
    broken = run_and_show(
        DEMO, directory, "the demo", budget=Budget(), recording=recording, shrink_seconds=SHRINK_SECONDS
    )
    link_latest(runs_dir, broken.directory)
    if broken.was_stopped:
        raise KeyboardInterrupt
    if broken.record.grade != "invalid" or not any(verdict.evidence for verdict in broken.verdicts):
        return _report_demo_failure(f"the planted bug was not found with seed {DEMO.seed}")
    correct = run(replace(DEMO, bug=None), runs_dir / CAMPAIGN / "without-bug")
    # A result is true if the run passed.
    verdict = pass_lines(correct.record, len(correct.history)) if correct else [headline(correct.record)]
    show([Line(""), Line("The same seed and faults, without the bug:"), *verdict])
    if correct.record.grade != "valid":
        return _report_demo_failure(f"the correct system is {correct.record.grade} with seed {DEMO.seed}")
    return VALID


def _report_demo_failure(reason: str) -> int:
    click.echo(f"splitbrain: the demo failed: {reason}: please report this", err=True)
    return OWN_ERROR
