"""The files to which a traced server writes its assertions."""

from splitbrain.compat.flags import CompatFlags

from ..assertions.files import AssertionFiles, Deliver
from .simulation import WORKSPACE, Simulation


def traced_files(server: str, simulation: Simulation, rules: CompatFlags, deliver: Deliver) -> AssertionFiles:
    """The files of a server. Earlier runs had none, and one more variable in its environment moves its memory."""
    kind = AssertionFiles if rules.has_assertion_files else _NoFiles
    return kind(server, simulation.workspace, deliver, WORKSPACE)


class _NoFiles(AssertionFiles):
    def new(self) -> dict[str, str]:
        return {}
