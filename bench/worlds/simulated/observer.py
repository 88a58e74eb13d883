"""Records the state changes, messages and timers of each handler in a simulated run.

This takes time and memory, so a run is observed only when it is repeated to be explained. The observer does not change
the run, and the event log has the same hash.
"""

from collections import ChainMap, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import partial
from math import inf
from typing import Any, Final

import msgspec

from splitbrain.errors import ContractError
from splitbrain.nemesis.family import Family
from splitbrain.reports.story.steps import ABSENT, Change, FileWrite, LastState, Step
from splitbrain.support.tracebacks import is_own
from splitbrain.systems.node import Message, Node

from ..nodes.host import ANSWER, SEND, SET, Handler, Host
from .changes import changed, emptied, frozen
from .file_history import FileHistory
from .line_tracer import Followed, LineTracer
from .loop import MESSAGE
from .programs import Programs
from .records import Record
from .simulator import Simulator
from .write_lines import WriteLines

Window = tuple[float, float]


class Observation(msgspec.Struct, frozen=True, gc=False):
    """What a handler did, beside what the event log says."""

    role: str = ""
    changes: tuple[Change, ...] = ()
    outputs: tuple[tuple[Any, ...], ...] = ()
    synced: bool = False
    after_sync: tuple[str, ...] = ()
    syncs: tuple[FileWrite, ...] = ()
    code: Followed = Followed()
    files: Mapping[str, bytes] | None = None


NOTHING: Final = Observation()
_BLANK: Final[tuple[object, ...]] = (ABSENT, None, (), {}, frozenset())


class ObservedSimulator(Simulator):
    """A simulator that remembers what each handler did, by the position of its event in the log."""

    _native = False  # which would not tell of handlers

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.observations: dict[int, Observation] = {}
        self.windows: Sequence[Window] = ((0, inf),)
        """States and lines are recorded only between these times (nanoseconds), because that takes most of the time."""
        self.check: Callable[[], None] = lambda: None
        """Is called before each event that the simulator handles, and may raise to end the run."""
        self._programs = self._platform if isinstance(self._platform, Programs) else None
        self._tracer = LineTracer(is_own if self._programs is None else self._programs.is_own)
        self._known: dict[str, tuple[dict[str, object], dict[str, object]] | None] = {}
        """The memory and the disk of each node after its last handler; None if that was outside of the windows."""
        self._files: defaultdict[str, dict[object, FileWrite]] = defaultdict(dict)
        """For each program, the file operations behind the keys of its storage."""
        self._histories: defaultdict[str, FileHistory] = defaultdict(FileHistory)
        self._write_lines: defaultdict[str, WriteLines] = defaultdict(WriteLines)
        self._begun: dict[str, int] = {}
        """The positions of events whose handlers go on after they have let something go, by node."""

    def last_state(self, name: str) -> LastState:
        """The state of a node now, and what it waits for."""
        host = self._hosts[name]
        if not host.up:
            return LastState(name, is_up=False)
        coming = sum(event[2] == MESSAGE and event[3].dst == name for event in self._heap) + len(host.backlog)
        waits = () if self._programs is None else tuple(self._programs.waits(host.node))
        return LastState(name, True, tuple(host.timers), coming, waits, self._frozen_memory(host))

    def kill(self, name: str, family: Family = "kill") -> None:
        """Note what memory and disk have lost, too."""
        host = self._hosts[name]
        disk = dict(host.disk.visible)
        memory, _ = self._known.get(name) or ({}, disk)
        super().kill(name, family)
        left = emptied(memory)
        self._known[name] = (left, dict(host.disk.visible))
        lost = [*self._with_files(name, disk, changed((), disk, dict(host.disk.visible), stored=True))]
        changes = (*changed((), memory, left), *lost)
        self.observations[len(self._log) - 1] = Observation(changes=changes, files=self._files_left(host))

    def let_go(self, host: Host) -> None:
        position = self._begun.setdefault(host.name, len(self._log) - 1)
        super().let_go(host)
        self._begun[host.name] = position

    def _deliver(self, host: Host, src: str, message: Message, path: str, sent: int) -> None:
        self.check()
        with self._following(host):
            super()._deliver(host, src, message, path, sent)

    def _expire(self, host: Host, name: str, ticket: int) -> None:
        self.check()
        super()._expire(host, name, ticket)

    def _handle(self, host: Host, function: Handler, *arguments: Any) -> None:
        with self._following(host):
            super()._handle(host, function, *arguments)

    def _fire(self, *arguments: Any) -> None:
        with self._tracer.resting():
            super()._fire(*arguments)

    def _settle(self, host: Host, event: object) -> None:
        position = self._begun.pop(host.name, len(self._log) - 1)
        with self._tracer.resting():
            if host.parts:
                self._observe(host, position, "" if host.is_client else host.believes())
            if not self._letting_go:
                self._take_lines(host, position)
            super()._settle(host, event)

    def _failed(self, host: Host, function: Callable[..., object], error: Exception) -> ContractError:
        """Note what the handler has changed up to its exception. Its messages never leave."""
        position = self._begun.pop(host.name, len(self._log) - 1)
        with self._tracer.resting():
            if host.parts and self._tracer.has_followed(host.name):
                host.outputs, host.mark = [], None
                self._observe(host, position, "")
                self._take_lines(host, position)
            return super()._failed(host, function, error)

    @property
    def _is_watching(self) -> bool:
        return any(first <= self.now <= last for first, last in self.windows)

    def _following(self, host: Host) -> AbstractContextManager[None]:
        if not self._is_watching or not host.up:
            return nullcontext()
        if self._programs is None:
            return self._tracer.following(host.name, partial(self._write_lines[host.name].at_line, host.disk))
        return self._tracer.following(host.name, partial(self._programs.at_line, host.node))

    def _take_lines(self, host: Host, position: int) -> None:
        code = self._tracer.take(host.name)
        if code.calls and position in self.observations:
            self.observations[position] = msgspec.structs.replace(self.observations[position], code=code)

    def _observe(self, host: Host, position: int, role: str) -> None:
        found, before = self._changes(host), self.observations.get(position, NOTHING)
        has_synced = host.mark is not None and self._programs is None
        self.observations[position] = Observation(
            role,
            before.changes + found,
            before.outputs + tuple(host.outputs),
            before.synced or has_synced,
            host.disk.written_after(host.mark or 0) if has_synced else before.after_sync,
            before.syncs + tuple(self._synced_files(host)),
        )

    def _changes(self, host: Host) -> tuple[Change, ...]:
        """The changes of memory and disk since the node's last handler, as far as they are known."""
        if not self._is_watching:
            self._known[host.name] = None
            return ()
        disk = dict(host.disk.visible)
        known = self._known.get(host.name, ({}, disk))
        # In the middle of a handler a program's variables cannot be seen, because its coroutines are running.
        memory = known[0] if known is not None and self._letting_go and self._programs else self._frozen_memory(host)
        self._known[host.name] = (memory, disk)
        if known is None:
            return ()
        in_memory, stored = changed((), known[0], memory), tuple(changed((), known[1], disk, stored=True))
        if self._programs is None:
            return (*in_memory, *self._write_lines[host.name].added_to(stored))
        history = self._histories[host.name]
        history.read(disk)
        for key in (change.path[0] for change in stored if change.path[0] in history.operations):
            line = self._programs.line_of_write(host.node, str(key))
            self._files[host.name][key] = replace(history.operations[key], line=line)
        # The objects of libraries are left out of a program's memory, which leaves blanks in their places.
        filled = (each for each in in_memory if each.added or _filled(each.before) != _filled(each.after))
        return (*filled, *self._with_files(host.name, disk, iter(stored)))

    def _with_files(self, name: str, disk: Mapping[str, object], stored: Iterator[Change]) -> Iterator[Change]:
        """The changes of a disk. Those of a program have their file operations, also if no step was seen to do them."""
        if self._programs is None:
            return self._write_lines[name].added_to(stored)
        self._histories[name].read(disk)
        files = ChainMap(self._files[name], self._histories[name].operations)
        return (replace(each, file=files[each.path[0]]) for each in stored if each.path[0] in files)

    def _files_left(self, host: Host) -> Mapping[str, bytes] | None:
        """The files that a program finds after the kill that has just hit it."""
        if self._programs is None:
            return None
        history = self._histories[host.name] = FileHistory()
        history.read(host.disk.visible)
        self._files[host.name] = {
            key: file for key, file in self._files[host.name].items() if key in history.operations
        }
        return history.files

    def _synced_files(self, host: Host) -> Iterator[FileWrite]:
        files = self._files[host.name]
        for key in () if host.mark is None or not files else host.disk.covered_by(host.mark):
            if key in files and not files[key].syncing:
                yield files[key]
                files[key] = replace(files[key], syncing=True)

    def _frozen_memory(self, host: Host) -> dict[str, object]:
        seen = {id(part.instance) for part in host.parts.values()}
        return {
            f"{path}/{name}" if path else name: frozen(value, seen)
            for path, part in host.parts.items()
            for name, value in self._memory(part.instance).items()
            if name != "subnodes"
        }

    def _memory(self, node: Node) -> Mapping[str, object]:
        return vars(node) if self._platform is None else self._platform.memory(node)


def _filled(value: object) -> object:
    """The value without the attributes that are blank, and None if it is blank itself."""
    if isinstance(value, dict):
        return {name: part for name, each in value.items() if (part := _filled(each)) is not None} or None
    if type(value) is tuple:
        return tuple(map(_filled, value)) or None
    return None if value in _BLANK else value


def steps_of(records: Sequence[Record], observations: Mapping[int, Observation]) -> tuple[Step, ...]:
    """The events of a run in order, each with what its handler did, and with the step that caused it."""
    senders: defaultdict[tuple[int, str, str], list[int]] = defaultdict(list)
    setters: dict[tuple[str, str], int] = {}
    steps: list[Step] = []
    for position, (time, kind, node, src, subject, sent) in enumerate(records):
        seen = observations.get(position, NOTHING)
        cause = None
        if isinstance(subject, Message) and src is not None:
            sending = senders.get((id(subject), src, node), ())
            cause = next((one for one in reversed(sending) if steps[one].time <= sent), None)
        elif kind == "timer":
            cause = setters.get((node, str(subject)))
        outputs = seen.outputs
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
                role=seen.role,
                changes=seen.changes,
                sends=tuple((output[1].dst, output[2]) for output in outputs if output[0] == SEND),
                answers=any(output[0] == ANSWER for output in outputs),
                synced=seen.synced,
                after_sync=seen.after_sync,
                syncs=seen.syncs,
                calls=seen.code.calls,
                errors=seen.code.errors,
                uncaught=seen.code.uncaught,
                files=seen.files,
            )
        )
    return tuple(steps)
