"""The arguments of a check, from the command line or from Python."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from msgspec import Struct

from splitbrain.checkers.checker import Checker
from splitbrain.checkers.models import Model
from splitbrain.histories.jepsen_store import Store
from splitbrain.histories.reading import Options, parse

if TYPE_CHECKING:
    from ..definition.workload import Workload


class Asked(Struct, frozen=True):
    """The user's choices: the model, checker or workload that judges a history, and how its file is read."""

    chosen: Model | Checker | None = None
    workload: "Workload | None" = None
    format: str | None = None
    engine: str | None = None
    names: Mapping[str, str] = {}
    fields: str = ""
    answers: str = ""
    is_shared: bool = False
    """Whether the options are for several files, of which one may lack a word that they name."""
    initial: str | None = None
    """The first values, in JSON."""
    store: Store = Store()
    """The facts that Jepsen or Maelstrom stored beside the file."""
    level: str | None = None
    """The level of isolation or consistency that is asked for, by its usual name."""

    @property
    def options(self) -> Options:
        """The options that say how a file is read."""
        return {**parse(self.fields, self.answers), **{("f", f): ours for f, ours in self.names.items()}}
