"""Patches asyncio, so that a simulated node runs the real event loop on simulated sockets and virtual time.

For example, when a node calls `asyncio.run`, `_new_loop` gives the loop a simulated selector and clock. The tables at
the end map each patched function to its replacement. A replacement is used only inside a node, and receives that node's
`Machine` (its per-process state) before the usual arguments. The `REAL_` constants are the originals.

All nodes share one real process, so a kill cannot simply end it. Instead, `machine.dead` is set, and the exception
`PowerCut` unwinds the node's tasks (`terminate_tasks`).
"""

import asyncio
import sys
import weakref
from asyncio import BaseEventLoop
from asyncio.sslproto import SSLProtocol
from collections.abc import Callable, Iterator
from contextlib import suppress
from types import FrameType
from typing import Any, Final

from .failed_tasks import FailedTask, cancel_unless_dead, current_creator
from .machine.machine import Machine, PowerCut, here
from .machine.unsupported import unsupported_error
from .network.names import look_up
from .network.selector import Selector

SELECTOR_LOOP: Final[Any] = asyncio.SelectorEventLoop.__mro__[1]
"""`BaseSelectorEventLoop`, the base class of all selector loops."""
REAL_INIT: Final = SELECTOR_LOOP.__init__
REAL_CLOSE: Final = SELECTOR_LOOP.close
REAL_RUN_FOREVER: Final = BaseEventLoop.run_forever
REAL_SET_RUNNING_LOOP: Final = asyncio._set_running_loop
REAL_SET_ASYNCGEN_HOOKS: Final = sys.set_asyncgen_hooks
REAL_CREATE_TASK: Final = BaseEventLoop.create_task
REAL_RUN_IN_EXECUTOR: Final = BaseEventLoop.run_in_executor
GATHERING_FUTURE: Final[Any] = vars(asyncio.tasks)["_GatheringFuture"]
"""The class of the result of `asyncio.gather`, which takes over the exceptions of its tasks."""
REAL_GATHERING_INIT: Final = GATHERING_FUTURE.__init__
REAL_EXCEPTION_HANDLER: Final = BaseEventLoop.default_exception_handler


def _new_loop(machine: Machine, loop: Any, selector: Any = None) -> None:
    REAL_INIT(loop, Selector(machine) if selector is None else selector)
    if type(loop).time is BaseEventLoop.time:  # Respect a subclass's own clock.
        loop.time = machine.scheduler.time
    machine.loops[loop] = loop._selector
    loop.call_soon = _calling_observers_at_once(loop.call_soon)


class _Observer:
    """A done callback that reports a failure to the machine."""

    def __init__(self, machine: Machine) -> None:
        self._machine = machine
        self._creator = current_creator()

    def __call__(self, future: Any) -> None:
        if future._exception is not None and not self._machine.dead:
            self._machine.on_failed_task(FailedTask(future, self._creator))


def _calling_observers_at_once(call_soon: Callable[..., Any]) -> Callable[..., Any]:
    """A scheduled observer would add an iteration to the loop, and keep its task alive until then."""

    def replacement(callback: Any, *args: Any, context: Any = None) -> Any:
        return callback(*args) if type(callback) is _Observer else call_soon(callback, *args, context=context)

    return replacement


def _run(machine: Machine, loop: Any) -> None:
    if machine.dead:
        raise PowerCut
    REAL_RUN_FOREVER(loop)


def _close(machine: Machine, loop: Any) -> None:
    """Close the loop's original selector, even if the program has replaced it, as tests with a mock do."""
    if not loop.is_closed():
        loop._selector = machine.loops.get(loop, loop._selector)
    REAL_CLOSE(loop)


def _set_running(machine: Machine, loop: Any) -> None:
    """Also record the main thread's loop. Nodes share a real thread, so it is set again whenever this node runs."""
    REAL_SET_RUNNING_LOOP(loop)
    if machine.scheduler.running is machine.scheduler.main:
        machine.interpreter.loop = loop


def _set_hooks(machine: Machine, *args: Any, **kwargs: Any) -> None:
    """Also record the main thread's async generator hooks, for the same reason."""
    REAL_SET_ASYNCGEN_HOOKS(*args, **kwargs)
    if machine.scheduler.running is machine.scheduler.main:
        machine.interpreter.hooks = tuple(sys.get_asyncgen_hooks())


def _new_task(machine: Machine, loop: Any, coro: Any, *, name: Any = None, **options: Any) -> Any:
    """Replace `create_task`, so that each node numbers its task names separately."""
    if machine.dead:
        coro.close()
        raise PowerCut
    if name or loop.get_task_factory() in (None, asyncio.eager_task_factory):
        task = REAL_CREATE_TASK(loop, coro, name=name or f"Task-{next(machine.task_numbers)}", **options)
    else:  # The program's own factory need not accept a name.
        task = REAL_CREATE_TASK(loop, coro, **options)
        task.set_name(f"Task-{next(machine.task_numbers)}")
    machine.first_task = machine.first_task or weakref.ref(task)
    task.add_done_callback(_Observer(machine))
    return task


def _new_gathering(machine: Machine, future: Any, *args: Any, **options: Any) -> None:
    REAL_GATHERING_INIT(future, *args, **options)
    future.add_done_callback(_Observer(machine))


def _run_in_executor(machine: Machine, loop: Any, executor: Any, func: Any, *args: Any) -> Any:
    future = REAL_RUN_IN_EXECUTOR(loop, executor, func, *args)
    future.add_done_callback(_Observer(machine))
    return future


def _log_error(machine: Machine, loop: Any, context: dict[str, Any]) -> None:
    """Log an error, and record its exception."""
    REAL_EXCEPTION_HANDLER(loop, context)
    if isinstance(error := context.get("exception"), BaseException) and not machine.dead:
        machine.on_exception(str(context.get("message")), error)


async def _look_up(machine: Machine, loop: Any, host: Any, port: Any, **options: Any) -> Any:
    """As `getaddrinfo`, without the thread that asyncio would start for it. Other tasks still run meanwhile."""
    await asyncio.sleep(0)
    return look_up(machine, host, port, **options)


def first_task(machine: Machine) -> Any:
    """Return the coroutine of the node's first task, or None."""
    task = machine.first_task and machine.first_task()
    return task and task.get_coro()


def waiting_frames(machine: Machine) -> Iterator[list[FrameType]]:
    """Yield the frames of each task's await chain, outermost first."""
    for task in (task for loop in machine.loops for task in asyncio.all_tasks(loop)):
        frames: list[FrameType] = []
        coroutine: Any = task.get_coro()
        while (frame := getattr(coroutine, "cr_frame", None)) is not None:
            frames.append(frame)
            coroutine = coroutine.cr_await
        yield frames


def terminate_tasks(machine: Machine) -> None:
    """Terminate all of a node's suspended tasks, and mark its transports as closed."""
    for loop in machine.loops:
        loop.call_exception_handler = _ignore  # finalizers call it later, when no node runs
        for task in asyncio.all_tasks(loop):
            _unwind(task.get_coro())
        for transport in [*loop._transports.values()]:
            with suppress(RuntimeError):  # its loop is closed
                transport.abort()
            transport._sock = None  # Otherwise its finalizer warns of an unclosed transport.
            if isinstance(protocol := transport.get_protocol(), SSLProtocol):
                protocol.connection_lost(None)


def forget_loops(machine: Machine) -> None:
    """Keep the finalizers of a dead node's loops from closing them."""
    for loop in machine.loops:
        loop.is_closed = lambda: True


def _ignore(context: Any) -> None:
    """The errors of a dead process have no effect."""


def _unwind(coroutine: Any) -> None:
    """Raise PowerCut in a coroutine until it ends. Each `finally` on the way may wait again."""
    try:
        for _ in range(100):  # A coroutine that catches every exception would never end.
            coroutine.throw(PowerCut())
    except KeyboardInterrupt:
        raise
    except BaseException:  # the errors of a dead process have no effect
        pass


class _CountingEof:
    """Replaces the True in `StreamReader._eof`, to count reads after EOF, which the simulated socket never sees."""

    def __init__(self, buffer: bytearray) -> None:
        self._buffer = buffer

    def __bool__(self) -> bool:
        if (machine := here.machine) is not None:
            machine.network.note_loss()
            if not self._buffer:  # A loop that ignores EOF never yields. The scheduler blocks it after too many reads.
                machine.scheduler.count_eof_read()
        return True


def _feed_eof(machine: Machine, reader: Any) -> None:
    REAL_FEED_EOF(reader)
    reader._eof = _CountingEof(reader._buffer)


def _set_policy(machine: Machine, policy: Any) -> None:
    """Accept the policies whose loops are known to be simulated. Another loop might use the real network."""
    modules = {kind.__module__ for kind in type(policy).__mro__}
    if policy is not None and not modules & {"asyncio.unix_events", "uvloop"}:
        raise unsupported_error("a custom event loop policy", "derive it from asyncio's default policy")
    vars(asyncio.events)["_event_loop_policy"] = policy


REAL_FEED_EOF: Final = asyncio.StreamReader.feed_eof

FUNCTIONS: Final[dict[Any, dict[str, Any]]] = {
    asyncio.events: {
        "set_event_loop_policy": _set_policy,
        "_set_event_loop_policy": _set_policy,
        "_set_running_loop": _set_running,
    },
    sys: {"set_asyncgen_hooks": _set_hooks},
}
METHODS: Final[dict[tuple[Any, str], Any]] = {
    (SELECTOR_LOOP, "__init__"): _new_loop,
    (SELECTOR_LOOP, "close"): _close,
    (BaseEventLoop, "run_forever"): _run,
    (BaseEventLoop, "create_task"): _new_task,
    (BaseEventLoop, "run_in_executor"): _run_in_executor,
    (asyncio.Task, "cancel"): lambda machine, task, msg=None: cancel_unless_dead(task, msg),
    (GATHERING_FUTURE, "__init__"): _new_gathering,
    (BaseEventLoop, "default_exception_handler"): _log_error,
    (BaseEventLoop, "getaddrinfo"): _look_up,
    (asyncio.StreamReader, "feed_eof"): _feed_eof,
}
