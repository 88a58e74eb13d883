"""Logs the start and end of each call. Calls are interpreted later, so that recording barely affects their timing."""

import asyncio
import concurrent.futures
import inspect
import threading
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any

from msgspec import Struct

from splitbrain.support.real_time import perf_counter_ns

from .guards import Guard, is_guard
from .shaking import Shaker
from .snapshots import GUARD, TARGET, Snapshot, Snapshots
from .stacks import Tracebacks, coroutine_stack, is_loop_closing, thread_stack

type Future = asyncio.Future[Any] | concurrent.futures.Future[Any]
type Caller = asyncio.Task[Any] | CallingThread


class CallingThread(Struct, frozen=True, eq=False):
    """A thread's identity. Unlike its `id`, it is never reused."""

    id: int
    name: str


class Call(Struct, frozen=True, eq=False):
    """The start of a call. `method` is None for a `record` block."""

    caller: Caller
    name: str
    method: Callable[..., object] | None
    args: Sequence[Snapshot]
    kwargs: Mapping[str, Snapshot]
    time: int
    acquire: Call | None = None
    """For a call on a guard, the acquire whose arguments it shares."""

    @property
    def may_block(self) -> bool:
        options = (self.kwargs[name].value for name in ("block", "blocking") if name in self.kwargs)
        return all(options) and not self.name.endswith("_nowait")


class Return(Struct, frozen=True):
    """The end of a call. `result` is None if it raised `error`, or if a `record` block set no result."""

    call: Call
    time: int
    result: Snapshot | None = None
    error: type[BaseException] | None = None
    traceback: str = ""
    is_abandoned: bool = False
    """Whether it was cancelled only because its event loop ended."""


class CallLog:
    """The events are in real-time order at any clock resolution. They need no lock, because `list.append` is atomic."""

    def __init__(self, target: object, shaker: Shaker, may_return_guard: Callable[[str], bool]) -> None:
        self.snapshots = Snapshots()
        self._events: list[Call | Return] = []
        self._target = target
        self._shaker = shaker
        self._may_return_guard = may_return_guard
        self._local = threading.local()  # No subclass, because gevent may replace the class after this import.
        self._tracebacks = Tracebacks()
        self._reopened: set[Call] = set()
        self._executors: dict[Call, Caller] = {}  # the thread or task that is now inside each call

    def events(self) -> list[Call | Return]:
        """Return the events so far."""
        return [
            event
            for event in self._events.copy()
            if isinstance(event, Call) or event.result is not GUARD or event.call not in self._reopened
        ]

    def stack(self, call: Call) -> str:
        """Return where an open or abandoned call waits, or "" if no thread or task is inside it."""
        executor = self._executors.get(call)
        if executor is None:
            ends = (event for event in reversed(self._events) if isinstance(event, Return))
            return next((end.traceback for end in ends if end.call is call), "")
        return (
            thread_stack(executor.id) if isinstance(executor, CallingThread) else coroutine_stack(executor.get_coro())
        )

    def is_woken(self, call: Call) -> bool:
        """Whether an open call's task would continue now, if this thread did not block its event loop."""
        task = self._executors.get(call)
        if not isinstance(task, asyncio.Task) or task.get_loop() is not asyncio._get_running_loop():
            return False
        awaited = getattr(task, "_fut_waiter", None)
        return task.cancelling() > 0 if awaited is None else bool(awaited.done())

    def caller(self) -> Caller:
        task = asyncio.current_task() if asyncio._get_running_loop() else None
        return task or self._thread()

    def start(
        self, caller: Caller, name: str, method: Any, args: Sequence[object], kwargs: Mapping[str, object]
    ) -> Call:
        self._shaker.before_call(name)
        take = self.snapshots.take
        keywords = {keyword: take(value) for keyword, value in kwargs.items()}
        call = Call(caller, name, method, [*map(take, args)], keywords, perf_counter_ns())
        self._events.append(call)
        return call

    def start_implied(self, name: str, acquire: Call) -> Call:
        """Start a call on the guard that `acquire` returned."""
        self._shaker.before_call(name)
        call = Call(self.caller(), name, acquire.method, acquire.args, acquire.kwargs, perf_counter_ns(), acquire)
        self._events.append(call)
        return call

    def reopen(self, acquire: Call) -> None:
        """Continue an acquire that has returned a guard."""
        self._reopened.add(acquire)

    def returned(self, call: Call, result: object) -> None:
        snapshot = TARGET if result is self._target and result is not None else self.snapshots.take(result)
        self._events.append(Return(call, perf_counter_ns(), snapshot))

    def ended(self, call: Call) -> None:
        """End a call that has no result."""
        self._events.append(Return(call, perf_counter_ns()))

    def invoke(self, name: str, method: Any, args: Sequence[object], kwargs: Mapping[str, object]) -> object:
        """Call a method. If it returns a future or an awaitable, the call lasts until that has a result."""
        start = partial(self.start, self.caller(), name, method, args, kwargs)
        if inspect.iscoroutinefunction(method):  # It has no effect until it is awaited.
            return self._await(start, partial(method, *args, **kwargs))
        return self.run(start(), partial(method, *args, **kwargs))

    def run_unrecorded(self, name: str, body: Callable[[], object]) -> object:
        """Shake a call of an ignored method, because it can still race with the others."""
        self._shaker.before_call(name)
        with self._shaker.during_call(name):
            return body()

    def run(self, call: Call, body: Callable[[], object]) -> object:
        with self.running(call):
            result = body()
        return self._finish(call, result)

    @contextmanager
    def running(self, call: Call, is_block: bool = False) -> Iterator[None]:
        """Shake the body of a call, and log its exception. The body of a block may contain `await`."""
        self._executors[call] = self.caller() if is_block else self._thread()
        try:
            with self._shaker.during_call(call.name, is_block):
                yield
        except BaseException as error:
            self._raised(call, error)
            raise
        finally:
            del self._executors[call]

    async def awaited(self, call: Call, body: Callable[[], Awaitable[object]]) -> object:
        """Await the body of a call, and log its exception."""
        self._executors[call] = self.caller()
        try:
            return await body()
        except BaseException as error:
            self._raised(call, error)
            raise
        finally:
            del self._executors[call]

    def _thread(self) -> CallingThread:
        if not hasattr(self._local, "thread"):
            self._local.thread = CallingThread(threading.get_ident(), threading.current_thread().name)
        thread: CallingThread = self._local.thread
        return thread

    def _finish(self, call: Call, result: Any) -> object:
        is_future = isinstance(result, asyncio.Future | concurrent.futures.Future)
        is_deferred = is_future or inspect.isawaitable(result)
        # A future that was an argument before is a stored value, as in a queue of futures.
        if not is_deferred or result is self._target or self.snapshots.has_seen(result):
            return self._completed(call, result)
        if not is_future:
            return self._await(lambda: call, lambda: result)
        if result.done():
            self._resolved(call, result)
        else:
            result.add_done_callback(partial(self._resolved, call))
        return result

    def _completed(self, call: Call, result: object) -> object:
        if call.acquire:  # The result of `__exit__` only says whether to suppress an exception.
            self.ended(call)
        elif self._may_return_guard(call.name) and is_guard(result):
            self._events.append(Return(call, perf_counter_ns(), GUARD))
            return Guard(result, call, self)
        else:
            self.returned(call, result)
        return result

    async def _await(self, start: Callable[[], Call], body: Callable[[], Awaitable[object]]) -> object:
        call = start()
        return self._finish(call, await self.awaited(call, body))

    def _resolved(self, call: Call, future: Future) -> None:
        if future.cancelled():
            self._raised(call, asyncio.CancelledError())
        elif (error := future.exception()) is not None:
            self._raised(call, error)
        else:
            self.returned(call, future.result())

    def _raised(self, call: Call, error: BaseException) -> None:
        # `cancelling` counts the requests, so it exceeds 1 if the test has cancelled the task too.
        task = self.caller()
        is_abandoned = isinstance(task, asyncio.Task) and task.cancelling() == 1 and is_loop_closing()
        traceback = self._tracebacks.text(error)
        self._events.append(Return(call, perf_counter_ns(), None, type(error), traceback, is_abandoned))
