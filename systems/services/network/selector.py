"""Tells an event loop which sockets of a node are ready, as epoll does."""

import selectors
from collections.abc import Mapping
from errno import EBADF
from select import POLLIN, POLLNVAL, POLLOUT
from selectors import SelectorKey
from typing import TYPE_CHECKING, Any

from ..machine.machine import Machine, here
from ..machine.refusal import refuse
from .endpoints import NUMBERS, READ, WRITE, Endpoint, Pipe, failed

if TYPE_CHECKING:
    from ..scheduler import Scheduler

Events = list[tuple[SelectorKey, int]]


class Watch:
    """What a selector wants to know of one file."""

    __slots__ = ("endpoint", "key", "selector")

    def __init__(self, selector: "Selector", endpoint: Endpoint, key: SelectorKey) -> None:
        self.selector = selector
        self.endpoint = endpoint
        self.key = key


class Selector(selectors.BaseSelector):
    """Waits in the simulator. `turned` are the files that may be ready: the others need not be looked at."""

    _selector: Any
    """What selectors of Python's have there, who become one of these (functions.py)."""

    def __init__(self) -> None:
        machine = here.machine
        assert machine is not None
        self._machine: Machine = machine
        self._scheduler: Scheduler = machine.scheduler
        self._watches: dict[int, Watch] = {}
        self._keys: dict[int, SelectorKey] = {}
        self._pipes: dict[int, Pipe] = {}
        self.turned: dict[Watch, None] = {}
        self.of_loop = False
        """Whether it belongs to an event loop, which never selects inside a task and does not mind waking early."""

    def register(self, fileobj: Any, events: int, data: Any = None) -> SelectorKey:
        number = _number(fileobj)
        if not events or events & ~(selectors.EVENT_READ | selectors.EVENT_WRITE):
            raise ValueError(f"Invalid events: {events!r}")
        if number in self._keys:
            raise KeyError(f"{fileobj!r} (FD {number}) is already registered")
        endpoint: Endpoint
        if number in self._machine.pipes:
            endpoint = self._pipes[number] = Pipe(self._machine.network, number)
        elif number > NUMBERS:
            endpoint = self._machine.network.behind(number)
        else:
            raise refuse("a selector for a terminal or another real file", "use a socket or `os.pipe`")
        key = self._keys[number] = SelectorKey(fileobj, number, events, data)
        watch = self._watches[number] = Watch(self, endpoint, key)
        endpoint.watches.append(watch)
        self.turned[watch] = None
        return key

    def unregister(self, fileobj: Any) -> SelectorKey:
        number = self._known(fileobj)
        watch = self._watches.pop(number)
        self._pipes.pop(number, None)
        self.turned.pop(watch, None)
        if watch in watch.endpoint.watches:
            watch.endpoint.watches.remove(watch)
        return self._keys.pop(number)

    def modify(self, fileobj: Any, events: int, data: Any = None) -> SelectorKey:
        number = self._known(fileobj)
        watch = self._watches[number]
        watch.key = self._keys[number] = SelectorKey(watch.key.fileobj, number, events, data)
        self.turned[watch] = None
        return watch.key

    def select(self, timeout: float | None = None) -> Events:
        """The files that are ready. If there is none, waits for one, at most `timeout` seconds."""
        scheduler, turned = self._scheduler, self.turned
        if not self.of_loop:
            scheduler.turn()
            scheduler.wait(timeout, self._poll)
            return self._poll()
        if self._pipes:
            if not self._poll() and timeout != 0:
                scheduler.idle(scheduler.deadline(timeout), self._poll)
        elif (timeout is None or timeout > 0) and not (turned and self._ready()):
            scheduler.idle(None if timeout is None else scheduler.deadline(timeout), turned.__len__)
        scheduler.turn()
        return self._ready() if turned else []

    def wake(self) -> None:
        """End the wait of the event loop, although no file is ready."""
        main = self._scheduler.main
        if main.condition in (self.turned.__len__, self._poll):
            main.due = 0

    def _poll(self) -> Events:
        for pipe in self._pipes.values():
            pipe.poll()
        return self._ready()

    def _ready(self) -> Events:
        turned, found = self.turned, []
        for watch in [*turned]:
            key = watch.key
            events = watch.endpoint.ready & key.events
            if events:
                found.append((key, events))
            else:
                del turned[watch]
        return found

    def close(self) -> None:
        for number in [*self._keys]:
            self.unregister(number)

    def get_map(self) -> Mapping[Any, SelectorKey]:
        return self._keys

    def get_key(self, fileobj: Any) -> SelectorKey:
        return self._keys[self._known(fileobj)]

    def _known(self, fileobj: Any) -> int:
        """The number by which it was registered, also if it is closed by now. Raises KeyError if it was not."""
        try:
            number = _number(fileobj)
        except ValueError:
            number = next((key.fd for key in self._keys.values() if key.fileobj is fileobj), -1)
        if number not in self._keys:
            raise KeyError(f"{fileobj!r} is not registered")
        return number


def select(machine: Machine, readers: Any, writers: Any, others: Any, timeout: float | None = None) -> Any:
    """As `select.select`."""
    wanted = {POLLIN: [*readers], POLLOUT: [*writers]}
    poll = Poll()
    for event, files in wanted.items():
        for file in files:
            poll.register(file, poll.events.get(_number(file), 0) | event)
    ready = dict(poll.poll(None if timeout is None else timeout * 1000))
    if POLLNVAL in ready.values():
        raise failed(EBADF)
    return *([file for file in files if ready.get(_number(file), 0) & event] for event, files in wanted.items()), []


class Poll:
    """As the objects of `select.poll`."""

    def __init__(self) -> None:
        self.events: dict[int, int] = {}

    def register(self, file: Any, events: int = POLLIN | POLLOUT) -> None:
        self.events[_number(file)] = events

    modify = register

    def unregister(self, file: Any) -> None:
        del self.events[_number(file)]

    def poll(self, milliseconds: float | None = None) -> list[tuple[int, int]]:
        with Selector() as selector:
            for number, events in self.events.items():
                try:
                    if wanted := (READ if events & POLLIN else 0) | (WRITE if events & POLLOUT else 0):
                        selector.register(number, wanted)
                except OSError:
                    return [(number, POLLNVAL)]
            ready = selector.select(None if milliseconds is None or milliseconds < 0 else milliseconds / 1000)
        return [(key.fd, (POLLIN if can & READ else 0) | (POLLOUT if can & WRITE else 0)) for key, can in ready]


def _number(fileobj: Any) -> int:
    try:
        number = fileobj if isinstance(fileobj, int) else int(fileobj.fileno())
    except (AttributeError, TypeError, ValueError):
        raise ValueError(f"Invalid file object: {fileobj!r}") from None
    if number < 0:
        raise ValueError(f"Invalid file descriptor: {number}")
    return number
