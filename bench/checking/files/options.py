"""The arguments of a check, from the command line or from Python."""

from collections.abc import Mapping

from msgspec import Struct

from splitbrain.checkers.checker import Checker, model_in
from splitbrain.checkers.models import Model
from splitbrain.histories.field_mapping import OWN_MODEL, Options, parse
from splitbrain.histories.jepsen_store import Store

lazy from ...definition.workload import Workload


class CheckOptions(Struct, frozen=True):
    """The user's choices: the model, checker or workload for a history, and how to read its file."""

    chosen: Model | Checker | None = None
    workload: "Workload | None" = None  # noqa: UP037
    format: str | None = None
    engine: str | None = None
    # The values of `--f` (the file's operation names to the model's), `--fields` and `--answers`.
    names: Mapping[str, str] = {}
    fields: str = ""
    responses: str = ""
    is_shared: bool = False
    """Whether the options apply to several files. Then it is not an error if one file does not use an option."""
    initial: str | None = None
    """The initial values, as JSON."""
    store: Store = Store()
    """The facts that Jepsen or Maelstrom stored beside the file."""
    level: str | None = None
    """The canonical name of the requested isolation or consistency level."""

    @property
    def own_model(self) -> Model | None:
        """The user-defined model, chosen directly or through the workload, or None."""
        models = map(model_in, self.workload.checkers) if self.workload and self.chosen is None else [self.chosen]
        return next((model for model in models if isinstance(model, Model) and model.is_own), None)

    @property
    def read_options(self) -> Options:
        """The options that say how a file is read."""
        # Keys are (option, name): `--f put=write` becomes `{("f", "put"): "write"}`.
        read_options = {**parse(self.fields, self.responses), **{("f", f): ours for f, ours in self.names.items()}}
        model = self.own_model
        if model is None or model.functions == {"txn"}:  # the readers of transactions come first
            return read_options
        # This makes the reader leave names, inputs and outputs as recorded, for the user's model to interpret.
        return read_options | {OWN_MODEL: "\n".join(sorted(model.functions))}
