"""Adapts a recorded history to a custom model by probing the model's behavior, never by guessing from names."""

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

MAX_PROBED_OPERATIONS: Final = 100
"""How many operations of each name are tried on the model."""


def adapt_to_custom_model(model: Model, history: History) -> Adapted:
    """Wrap tuples in containers, restore clients' processes if needed, and replace outputs that only echo an input.

    Jepsen records `:ok :write 5`, and other tools `write value=5`. The 5 is treated as an echo if the model uses it as
    the input and never accepts it as the output.
    """
    if any(isinstance(value, tuple) for value in history.columns.values):
        history = with_values(
            history, lambda it: replace(it, input=in_containers(it.input), output=in_containers(it.output))
        )
    history = _with_one_process_per_client(model, history)
    # Echoes come from an imported file with one `value` field for both input and output.
    if history.reading is None or not history.reading.fields.get("value"):
        return Adapted(model, history)
    with_results = {each.f for each in history if each.outcome == "ok" and not same(each.input, each.output)}
    assumed_outputs: dict[str, Value] = {}
    for f, probe in _probes(model, history).items():
        if f not in with_results and probe.uses_input() and not probe.is_accepted():
            if probe.is_accepted(output=None):
                assumed_outputs[f] = None
            elif probe.is_accepted(output=True):
                assumed_outputs[f] = True
    if not assumed_outputs:
        return Adapted(model, history)
    notes = (
        f"{f} only echoes its input, so its result is assumed to be {format_model_value(output)}"
        for f, output in assumed_outputs.items()
        if output
    )
    history = with_values(
        history, lambda it: replace(it, output=assumed_outputs.get(it.f, it.output)) if it.outcome == "ok" else it
    )
    return Adapted(model, history, tuple(notes))


def fits(model: Model, history: History) -> bool:
    """Return whether the model accepts some result for each operation name. If not, the file may be misinterpreted."""
    return all(probe.is_accepted() for probe in _probes(model, adapt_to_custom_model(model, history).history).values())


def accepts_anything(model: Model, history: History) -> bool:
    """Return whether the model allows any result for every probed operation and state."""
    return all(probe.accepts_any_output() for probe in _probes(model, history).values())


def _with_one_process_per_client(model: Model, history: History) -> History:
    """Give each client a single process number if the model depends on it, as a lock does for its holder.

    The loader assigns a new process after a timeout, and that process could not release the client's lock.
    """
    clients = history.labels.clients
    # `clients` has (process, client) pairs. A model's `beside` returns what its step uses other than name and input.
    if not clients or model.beside is Model.beside or not any(_depends_on_process(model, each) for each in history):
        return history
    first: dict[str, int] = {}
    whole = {
        process: client if isinstance(client, int) else first.setdefault(client, process)
        for process, client in sorted(clients)
    }
    return history.with_operations(replace(it, process=whole.get(it.process, it.process)) for it in history)


def _depends_on_process(model: Model, operation: Operation) -> bool:
    with suppress(Exception):  # as in `_Probe`
        return model.beside(operation) != model.beside(replace(operation, process=operation.process + 1))
    return False


class _Probe:
    """Successful operations with one name, each paired with a state in which to probe the model.

    A misinterpreted operation can make the model raise any exception. A probe treats that as an illegal step, whereas
    the real check propagates it.
    """

    def __init__(self, model: Model) -> None:
        self.model = model
        self.cases: list[tuple[State, Operation]] = []

    def after(self, state: State, operation: Operation) -> Sequence[State]:
        with suppress(Exception):
            return self.model.after(state, operation)
        return ()

    def steps(self, **changed: Value) -> Iterator[list[tuple[object, State]]]:
        """Yield the model's (output, next state) pairs for each case, with the `changed` operation fields."""
        for state, operation in self.cases:
            try:
                yield [(output, after) for output, after in self.model.step(state, replace(operation, **changed))]
            except Exception:
                yield []

    def is_accepted(self, **changed: Value) -> bool:
        return any(self.after(state, replace(operation, **changed)) for state, operation in self.cases)

    def uses_input(self) -> bool:
        return [*self.steps(output=None)] != [*self.steps(output=None, input=None)]

    def accepts_any_output(self) -> bool:
        # A step with extra inputs may check the output itself, and then return ANY.
        looks_at_more = any(self.model.beside(operation) is not None for _, operation in self.cases)
        return not looks_at_more and all(any(output is ANY for output, _ in steps) for steps in self.steps())


def _probes(model: Model, history: History) -> dict[str, _Probe]:
    """Replay the operations in call order. Pair each with the initial state and the states before and after it."""
    probes = defaultdict[str, _Probe](lambda: _Probe(model))
    states: dict[Value, State] = {}
    successful = (each for each in history if each.outcome == "ok" and each.f in model.functions)
    for operation in successful:
        probe = probes[operation.f]
        if len(probe.cases) < 3 * MAX_PROBED_OPERATIONS:
            before = states.get(operation.key, model.initial)
            indeterminate = replace(operation, outcome="info", output=None)
            # Call order need not be a legal order. If the output does not fit, ignore it, or else skip the operation.
            after, *_ = probe.after(before, operation) or probe.after(before, indeterminate) or [before]
            probe.cases += [(state, operation) for state in (model.initial, before, after)]
            states[operation.key] = after
    return probes
