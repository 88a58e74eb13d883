"""The files to which a traced server writes its assertions."""

from typing import Final

from ..assertions.files import AssertionFiles, Deliver
from .simulation import WORKSPACE, Simulation

FIRST_PLANNER: Final = 3
"""Runs of earlier planners were recorded without these files. One more variable in its environment moves a program's
memory, which gives etcd, Redis and PostgreSQL other runs. So such runs get no file, and still replay exactly."""


def traced_files(server: str, simulation: Simulation, planner: int, deliver: Deliver) -> AssertionFiles:
    """The files of a server in a test with this version of the planner."""
    kind = AssertionFiles if planner >= FIRST_PLANNER else _NoFiles
    return kind(server, simulation.workspace, deliver, WORKSPACE)


class _NoFiles(AssertionFiles):
    def new(self) -> dict[str, str]:
        return {}
