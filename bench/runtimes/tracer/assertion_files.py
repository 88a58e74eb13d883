"""The files to which a traced server writes its assertions."""

from splitbrain.compat.flags import CompatFlags

from ..assertions.files import AssertionFiles, Deliver
from .simulation import WORKSPACE, Simulation


def traced_files(server: str, simulation: Simulation, rules: CompatFlags, deliver: Deliver) -> AssertionFiles:
    """Return a server's assertion files.

    Replays of older runs get none, because an extra environment variable would shift the server's memory layout.
    """
    kind = AssertionFiles if rules.has_assertion_files else _NoFiles
    return kind(server, simulation.workspace, deliver, WORKSPACE)


class _NoFiles(AssertionFiles):
    def assign_file(self) -> dict[str, str]:
        return {}
