"""Records the state changes, messages and timers of each handler in a simulated run.

This takes time and memory, so a run is observed only when it is repeated to be explained. The observer does not change
the run, and the event log has the same hash.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from inspect import isfunction, unwrap
from math import inf
from pathlib import PurePath
from typing import Any, Final

import msgspec

from ....nemesis.family import Family
from ....reports.story.steps import Change, Step
from ....systems.node import Message, Node
from ..nodes.host import ANSWER, SEND, SET, Host
from .changes import changed, emptied, frozen
from .records import Record
from .simulator import Simulator


class Observation(msgspec.Struct, frozen=True, gc=False):
    """What a handler did, beside what the event log says."""

    role: str
    changes: tuple[Change, ...]
    outputs: tuple[tuple[Any, ...], ...]
    synced: bool
    handler: str = ""
    after_sync: tuple[str, ...] = ()


NOTHING: Final = Observation("", (), (), False)


class ObservedSimulator(Simulator):
    """A simulator that remembers what each handler did, by the position of its event in the log."""

    _native = False  # which would not tell of handlers

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.observations: dict[int, Observation] = {}
        self.window: tuple[float, float] = (0, inf)
        """States are compared only between these times (nanoseconds), because copying them takes most of the time."""
        self._known: dict[str, tuple[dict[str, object], dict[str, object]]] = {}
        self._begun: dict[str, int] = {}
        """The positions of events whose handlers go on after they have let something go, by node."""

    def kill(self, name: str, family: Family = "kill") -> None:
        """Note what memory and disk have lost, too."""
        host = self._hosts[name]
        disk = dict(host.disk.visible)
        memory, _ = self._known.get(host.name, ({}, disk))
        super().kill(name, family)
        left = emptied(memory)
        lost = (*changed((), memory, left), *changed((), disk, dict(host.disk.visible), stored=True))
        self._known[host.name] = (left, dict(host.disk.visible))
        self.observations[len(self._log) - 1] = Observation("", lost, (), False)

    def let_go(self, host: Host) -> None:
        position = self._begun.setdefault(host.name, len(self._log) - 1)
        super().let_go(host)
        self._begun[host.name] = position

    def _settle(self, host: Host, event: object) -> None:
        position = self._begun.pop(host.name, len(self._log) - 1)
        if host.parts:
            self._observe(host, position, event)
        super()._settle(host, event)

    def _observe(self, host: Host, position: int, event: object) -> None:
        found = self._changes(host)
        role = "" if host.is_client else host.believes()
        before = self.observations.get(position, NOTHING)
        self.observations[position] = Observation(
            role,
            before.changes + (found or ()),
            before.outputs + tuple(host.outputs),
            before.synced or host.mark is not None,
            "" if self._platform or found is None else _handler(host, event),
            before.after_sync if host.mark is None else host.disk.written_after(host.mark),
        )

    def _changes(self, host: Host) -> tuple[Change, ...] | None:
        """The changes of memory and disk since the node's last handler; None if they are not known."""
        if not self.window[0] <= self.now <= self.window[1]:
            self._known.pop(host.name, None)
            return None
        seen = {id(part.instance) for part in host.parts.values()}
        memory: dict[str, object] = {
            f"{path}/{name}" if path else name: frozen(value, seen)
            for path, part in host.parts.items()
            for name, value in self._memory(part.instance).items()
            if name != "subnodes"
        }
        disk = dict(host.disk.visible)
        is_first = host.name not in self._known and self.window[0] > 0
        old_memory, old_disk = self._known.get(host.name, ({}, disk))
        self._known[host.name] = (memory, disk)
        if is_first:
            return None
        return (*changed((), old_memory, memory), *changed((), old_disk, disk, stored=True))

    def _memory(self, node: Node) -> Mapping[str, object]:
        return vars(node) if self._platform is None else self._platform.memory(node)


def _handler(host: Host, event: object) -> str:
    """Where the code is that handled an event, as in `store/server.py:92 on_Put`; "" if that is not certain."""
    parts = host.parts.values()
    functions: list[Any]
    if isinstance(event, Message):
        functions = [part.handlers[type(event)] for part in parts if type(event) in part.handlers]
    else:
        functions = [function for part in parts for name, function in part.timers.values() if name == event]
        functions = functions or [getattr(type(host.node), "start" if event == "start" else "on_invoke", None)]
    function = unwrap(functions[0]) if len(set(functions)) == 1 else None
    if not isfunction(function):
        return ""
    depth = function.__module__.removeprefix("splitbrain.").count(".") + 1
    file = "/".join(PurePath(function.__code__.co_filename).parts[-depth:])
    return f"{file}:{function.__code__.co_firstlineno} {function.__name__}"


def steps_of(records: Sequence[Record], observations: Mapping[int, Observation]) -> tuple[Step, ...]:
    """The events of a run in order, each with what its handler did, and with the step that caused it."""
    senders: defaultdict[tuple[int, str, str], list[int]] = defaultdict(list)
    setters: dict[tuple[str, str], int] = {}
    steps: list[Step] = []
    for position, (time, kind, node, src, subject, sent) in enumerate(records):
        seen = observations.get(position)
        cause = None
        if isinstance(subject, Message) and src is not None:
            sending = senders.get((id(subject), src, node), ())
            cause = next((one for one in reversed(sending) if steps[one].time <= sent), None)
        elif kind == "timer":
            cause = setters.get((node, str(subject)))
        outputs = () if seen is None else seen.outputs
        for output in outputs:
            if output[0] == SEND:
                senders[id(output[2]), node, output[1].dst].append(position)
            elif output[0] == SET:
                setters[node, output[1]] = position
        steps.append(
            Step(
                position=position,
                time=time,
                kind=kind,  # type: ignore[arg-type]  # as the simulator notes them
                node=node,
                src=src or "",
                subject=subject,
                sent=sent,
                caused_by=cause,
                role="" if seen is None else seen.role,
                changes=() if seen is None else seen.changes,
                sends=tuple((output[1].dst, output[2]) for output in outputs if output[0] == SEND),
                answers=any(output[0] == ANSWER for output in outputs),
                synced=seen is not None and seen.synced,
                handler="" if seen is None else seen.handler,
                after_sync=() if seen is None else seen.after_sync,
            )
        )
    return tuple(steps)
