"""Decides linearizability event by event, with a state that can be part of the state of a search.

This is just-in-time linearization (Lowe, "Testing for linearizability", 2017).

An operation is linearized only when a response requires it. For example, x is 0, and write(1) and a read are open. If
the read returns 1, one configuration remains: x is 1, and the write has taken effect. If a later read returns 0, none
remains, which is a violation. An *object* is a part of the state that is checked independently, usually one key.
"""

from collections.abc import Hashable, Iterator
from typing import NamedTuple

from splitbrain.checkers.models.model import ANY, Model
from splitbrain.checkers.models.values import canonical
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Operation

from ..runtimes.actions import Completed


class Configuration(NamedTuple):
    """A possible state of an object, and the open operations that have taken effect, each with its output."""

    state: Hashable
    outputs: tuple[tuple[int, Hashable], ...]


class Configurations:
    """The open operations, and each object's configurations that are consistent with the responses so far."""

    def __init__(self) -> None:
        self.open: dict[int, Operation] = {}
        self.objects: dict[Hashable, dict[Hashable, Configuration]] = {}

    def copy(self) -> Configurations:
        """A copy that can be changed without changing this one."""
        other = Configurations()
        other.open, other.objects = dict(self.open), dict(self.objects)
        return other

    def key(self) -> Hashable:
        """Return a key that is equal only for instances that allow the same future responses."""
        possible = frozenset((name, frozenset(configs)) for name, configs in self.objects.items())
        return frozenset(map(repr, self.open.values())), possible

    def record(self, model: Model, event: Invocation | Completed) -> bool:
        """Record an event. Returns whether the history is still linearizable."""
        number = event.operation
        if isinstance(event, Invocation):
            if event.f not in model.functions:
                return True  # For example a shard master operation, which this model does not cover.
            self.open[number] = Operation(
                index=number, process=event.process, f=event.f, key=event.key, input=event.input, call=number
            )
            return True
        if event.outcome == "info" or number not in self.open:
            # An operation with an unknown outcome stays open, because it may take effect at any later time.
            return True

        name = canonical(model.partition(self.open[number]))
        before = list(self.objects[name].values()) if name in self.objects else [Configuration(model.initial, ())]
        if event.outcome == "fail":
            after = [config for config in before if number not in dict(config.outputs)]
        else:
            after = list(self._linearized(model, name, before, event))
        del self.open[number]
        self.objects[name] = {canonical(tuple(config)): config for config in after}
        return bool(after)

    def _linearized(
        self, model: Model, name: Hashable, waiting: list[Configuration], response: Completed
    ) -> Iterator[Configuration]:
        """Linearize open operations in every order up to the completed one, and yield the consistent results."""
        concurrent = [op for op in self.open.values() if canonical(model.partition(op)) == name]
        seen = set()
        while waiting:
            state, outputs = waiting.pop()
            done = dict(outputs)
            if response.operation in done:
                allowed = done.pop(response.operation)
                if allowed is ANY or model.agrees(response.output, allowed):  # ANY: the model accepts every output.
                    yield Configuration(state, tuple(done.items()))
                continue
            for operation in concurrent:
                if operation.index in done:
                    continue
                for output, next_state in model.step(state, operation):
                    reached = (next_state, tuple(sorted((*outputs, (operation.index, output)))))
                    if (key := canonical(reached)) not in seen:
                        seen.add(key)
                        waiting.append(Configuration(*reached))
