"""Adapts asyncio's own event loop to a node. The loop waits on simulated sockets (network/) and time (scheduler.py).

Only details that would differ between runs are replaced, such as the names and hashes of tasks and futures.
"""

import asyncio
from asyncio.sslproto import SSLProtocol
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import cache
from typing import Any, Final

from .machine.machine import Machine, PowerCut, here
from .machine.refusal import refuse
from .network.names import look_up
from .stand_ins.hashes import number

SECOND: Final = 1_000_000_000


class Task(asyncio.Task[Any]):
    """A task whose hash is its number: by their addresses, sets of tasks would have another order in each process."""

    number: int

    def __hash__(self) -> int:
        return self.number


class Future(asyncio.Future[Any]):
    """A future whose hash is a number as well."""

    __hash__ = number


_Base: Any = object
"""Python's classes of event loops come after the one below. Their methods are typed for each callback's arguments."""


class NodeLoop(_Base):  # type: ignore[misc]
    """What event loops of nodes do in their own way."""

    machine: Machine
    _made: int
    """How many tasks it has made."""
    _factory: Any
    """What the program makes its tasks with, None for nothing of its own."""

    def time(self) -> float:
        self._scheduler.poll()
        return self.machine.clock / SECOND

    def run_forever(self) -> None:
        if self.machine.dead:
            raise PowerCut
        super().run_forever()

    def close(self) -> None:
        self._selector = self._waits_by  # unless it is closed, whoever has replaced it, as tests of asyncio do
        super().close()

    def create_future(self) -> asyncio.Future[Any]:
        return Future(loop=self)

    def get_task_factory(self) -> Any:
        return self._factory

    def set_task_factory(self, factory: Any) -> None:
        super().set_task_factory(factory or _new_task)
        self._factory = factory

    def call_exception_handler(self, context: Any) -> None:
        if not self.machine.dead:
            super().call_exception_handler(context)

    def __del__(self) -> None:
        """Nothing: a process that was killed has closed nothing."""

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        return look_up(self.machine, host, port, **options)

    async def getnameinfo(self, sockaddr: Any, flags: int = 0) -> tuple[str, str]:
        return sockaddr[0], str(sockaddr[1])


def _new_task(loop: NodeLoop, coro: Coroutine[Any, Any, Any], *, name: Any = None, **options: Any) -> Task:
    if loop.machine.dead:
        coro.close()
        raise PowerCut
    task = Task.__new__(Task)  # its hash is asked for by its constructor
    loop._made = task.number = loop._made + 1
    task.__init__(coro, loop=loop, name=name or f"Task-{task.number}", **options)  # type: ignore[misc]
    return task


@cache
def _as_node_has_it(kind: type) -> type:
    return type(kind.__name__, (NodeLoop, kind), {"__module__": kind.__module__, "__doc__": kind.__doc__})


def new_loop(machine: Machine, loop: Any, selector: Any = None) -> None:
    """What the constructor of event loops does in a node."""
    loop.__class__ = _as_node_has_it(loop.__class__)
    loop.machine = machine
    loop._made = 0
    loop._scheduler = machine.scheduler
    REAL_INIT(loop, selector)
    loop._waits_by = loop._selector
    loop._selector.of_loop = True
    loop.set_task_factory(None)
    machine.loops.append(loop)


LOOPS: Final[type] = asyncio.SelectorEventLoop.__mro__[1]
"""The class of loops that wait by a selector."""
REAL_INIT: Final[Callable[..., None]] = vars(LOOPS)["__init__"]


def first_task(machine: Machine) -> Any:
    """What the task runs that was made first, None if there is none that has not ended."""
    tasks = [task for loop in machine.loops[:1] for task in asyncio.all_tasks(loop) if isinstance(task, Task)]
    return min(tasks, key=lambda task: task.number).get_coro() if tasks else None


def abandon(machine: Machine) -> None:
    """End all tasks of a node where they wait, for good, and have its transports believe that they are closed."""
    for loop in machine.loops:
        for task in asyncio.all_tasks(loop):
            _unwind(task.get_coro())
        for transport in [*loop._transports.values()]:
            with suppress(RuntimeError):  # its loop is closed
                transport.abort()
            transport._sock = None
            if isinstance(protocol := transport.get_protocol(), SSLProtocol):
                protocol.connection_lost(None)


def _unwind(coroutine: Any) -> None:
    """Raise PowerCut in a coroutine until it ends. Each `finally` on the way may wait again."""
    try:
        for _ in range(100):
            coroutine.throw(PowerCut())
    except KeyboardInterrupt:
        raise
    except BaseException:  # the errors of a dead process have no effect
        pass


class _Ended:
    """The true value of `StreamReader._eof`. It counts the reads at the end, which never reach the kernel."""

    def __init__(self, buffer: bytearray) -> None:
        self._buffer = buffer

    def __bool__(self) -> bool:
        if not self._buffer and here.machine is not None:
            here.machine.scheduler.read_nothing()
        return True


def _feed_eof(machine: Machine, reader: Any) -> None:
    FEED_EOF(reader)
    reader._eof = _Ended(reader._buffer)


def _set_policy(machine: Machine, policy: Any) -> None:
    """Accept the policies whose loops are known to be simulated. Another loop might use the real network."""
    modules = {kind.__module__ for kind in type(policy).__mro__}
    if policy is not None and not modules & {"asyncio.unix_events", "uvloop"}:
        raise refuse("an event loop policy of its own", "derive it from asyncio's default policy")
    vars(asyncio.events)["_event_loop_policy"] = policy


FEED_EOF: Final = asyncio.StreamReader.feed_eof

FUNCTIONS: Final = {asyncio.events: dict.fromkeys(("set_event_loop_policy", "_set_event_loop_policy"), _set_policy)}
METHODS: Final[dict[tuple[Any, str], Any]] = {
    (LOOPS, "__init__"): new_loop,
    (asyncio.StreamReader, "feed_eof"): _feed_eof,
}
