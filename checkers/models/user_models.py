"""Fits a recorded history to a model that the user wrote. The model decides this, and never an operation's name."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .containers import in_containers
from .model import ANY, Adapted, Model, State
from .operation_names import with_values
from .values import format_model_value, same

TRIED: Final = 100
"""How many operations of each name are tried on the model."""


def fitted(model: Model, history: History) -> Adapted:
    """The history with containers for its tuples, and without the answers that only repeat an input.

    Jepsen writes `:ok :write 5`, and others `write value=5`. The 5 is no answer if the model uses it as the input, and
    never accepts it as the output.
    """
    if any(isinstance(value, tuple) for value in history.columns.values):
        history = with_values(
            history, lambda it: replace(it, input=in_containers(it.input), output=in_containers(it.output))
        )
    history = _with_whole_clients(model, history)
    if history.reading is None or not history.reading.fields.get("value"):
        return Adapted(model, history)
    answering = {each.f for each in history if each.outcome == "ok" and not same(each.input, each.output)}
    meant: dict[str, Value] = {}
    for f, trial in _trials(model, history).items():
        if f not in answering and trial.uses_input() and not trial.is_accepted():
            if trial.is_accepted(output=None):
                meant[f] = None
            elif trial.is_accepted(output=True):
                meant[f] = True
    if not meant:
        return Adapted(model, history)
    notes = (
        f"{f} only echoes its input, so its result is assumed to be {format_model_value(it)}"
        for f, it in meant.items()
        if it
    )
    history = with_values(
        history, lambda it: replace(it, output=meant.get(it.f, it.output)) if it.outcome == "ok" else it
    )
    return Adapted(model, history, tuple(notes))


def fits(model: Model, history: History) -> bool:
    """Whether the model accepts some answer of each operation. If not, the file may have been read wrongly."""
    return all(each.is_accepted() for each in _trials(model, fitted(model, history).history).values())


def accepts_anything(model: Model, history: History) -> bool:
    """Whether all operations that were tried may answer anything, in every state that they were tried in."""
    return all(each.is_free() for each in _trials(model, history).values())


def _with_whole_clients(model: Model, history: History) -> History:
    """The history with one process for each client, if the model looks at processes, as a lock does for its holder.

    The reader gives a client a fresh process after a timeout, which could not release what the client holds.
    """
    clients = history.labels.clients
    if not clients or model.beside is Model.beside or not any(_looks_at_process(model, each) for each in history):
        return history
    first: dict[str, int] = {}
    whole = {process: it if isinstance(it, int) else first.setdefault(it, process) for process, it in sorted(clients)}
    return history.with_operations(replace(it, process=whole.get(it.process, it.process)) for it in history)


def _looks_at_process(model: Model, operation: Operation) -> bool:
    with suppress(Exception):  # as in `_Trial`
        return model.beside(operation) != model.beside(replace(operation, process=operation.process + 1))
    return False


class _Trial:
    """Answered operations of one name, each with a state to try it in.

    The model may raise anything for an operation that was read wrongly. That counts as no step here; the check itself
    lets such an exception through.
    """

    def __init__(self, model: Model) -> None:
        self.model = model
        self.cases: list[tuple[State, Operation]] = []

    def after(self, state: State, operation: Operation) -> Sequence[State]:
        with suppress(Exception):
            return self.model.after(state, operation)
        return ()

    def steps(self, **changed: Value) -> Iterator[list[tuple[object, State]]]:
        for state, operation in self.cases:
            try:
                yield [(output, after) for output, after in self.model.step(state, replace(operation, **changed))]
            except Exception:
                yield []

    def is_accepted(self, **changed: Value) -> bool:
        return any(self.after(state, replace(operation, **changed)) for state, operation in self.cases)

    def uses_input(self) -> bool:
        return [*self.steps(output=None)] != [*self.steps(output=None, input=None)]

    def is_free(self) -> bool:
        looks_at_more = any(self.model.beside(operation) is not None for _, operation in self.cases)
        return not looks_at_more and all(any(output is ANY for output, _ in steps) for steps in self.steps())


def _trials(model: Model, history: History) -> dict[str, _Trial]:
    """Follow the operations in the order of their calls. Each is tried at first, in its place, and after itself."""
    trials = defaultdict[str, _Trial](lambda: _Trial(model))
    states: dict[Value, State] = {}
    for operation in (each for each in history if each.outcome == "ok" and each.f in model.functions):
        trial = trials[operation.f]
        if len(trial.cases) < 3 * TRIED:
            before = states.get(operation.key, model.initial)
            unanswered = replace(operation, outcome="info", output=None)
            after, *_ = trial.after(before, operation) or trial.after(before, unanswered) or [before]
            trial.cases += [(state, operation) for state in (model.initial, before, after)]
            states[operation.key] = after
    return trials
