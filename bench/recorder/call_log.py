"""Logs the start and end of each call. Calls are interpreted later, so that recording barely affects their timing."""

import asyncio
import concurrent.futures
import inspect
import threading
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from time import perf_counter_ns
from typing import Any, TypeAlias

from msgspec import Struct

from .snapshots import TARGET, Snapshot, Snapshots

Future: TypeAlias = "asyncio.Future[Any] | concurrent.futures.Future[Any]"


class Call(Struct, frozen=True, eq=False):
    """The start of a call. `caller` identifies its thread or task, and `method` is None for a `record` block."""

    caller: object
    name: str
    method: Callable[..., object] | None
    args: Sequence[Snapshot]
    kwargs: Mapping[str, Snapshot]
    time: int


class Return(Struct, frozen=True):
    """The end of a call. `result` is None if it raised `error`, or if a `record` block set no result."""

    call: Call
    time: int
    result: Snapshot | None = None
    error: type[BaseException] | None = None


class _ThreadState(threading.local):
    def __init__(self) -> None:
        self.identity = object()


class CallLog:
    """`events` is in real-time order at any clock resolution. It needs no lock, because `list.append` is atomic."""

    def __init__(self, target: object) -> None:
        self.events: list[Call | Return] = []
        self.snapshots = Snapshots()
        self._target = target
        self._thread = _ThreadState()

    def caller(self) -> object:
        """Identify the current task or thread. Unlike a thread id, the result is never reused."""
        task = asyncio.current_task() if asyncio._get_running_loop() else None
        return task or self._thread.identity

    def start(
        self, caller: object, name: str, method: Any, args: Sequence[object], kwargs: Mapping[str, object]
    ) -> Call:
        take = self.snapshots.take
        keywords = {keyword: take(value) for keyword, value in kwargs.items()}
        call = Call(caller, name, method, [*map(take, args)], keywords, perf_counter_ns())
        self.events.append(call)
        return call

    def returned(self, call: Call, result: object) -> None:
        snapshot = TARGET if result is self._target and result is not None else self.snapshots.take(result)
        self.events.append(Return(call, perf_counter_ns(), snapshot))

    def ended(self, call: Call, error: type[BaseException] | None = None) -> None:
        """End a call that has no result."""
        self.events.append(Return(call, perf_counter_ns(), error=error))

    def invoke(self, name: str, method: Any, args: Sequence[object], kwargs: Mapping[str, object]) -> object:
        """Call a method. If it returns a future or an awaitable, the call lasts until that has a result."""
        start = partial(self.start, self.caller(), name, method, args, kwargs)
        if inspect.iscoroutinefunction(method):  # It has no effect until it is awaited.
            return self._await(start, partial(method, *args, **kwargs))

        call = start()
        try:
            result = method(*args, **kwargs)
        except BaseException as error:
            self.ended(call, type(error))
            raise
        return self._finish(call, result)

    def _finish(self, call: Call, result: Any) -> object:
        is_future = isinstance(result, asyncio.Future | concurrent.futures.Future)
        is_deferred = is_future or inspect.isawaitable(result)
        # A future that was an argument before is a stored value, as in a queue of futures.
        if not is_deferred or result is self._target or self.snapshots.has_seen(result):
            self.returned(call, result)
        elif not is_future:
            return self._await(lambda: call, lambda: result)
        elif result.done():
            self._resolved(call, result)
        else:
            result.add_done_callback(partial(self._resolved, call))
        return result

    async def _await(self, start: Callable[[], Call], awaitable: Callable[[], Awaitable[object]]) -> object:
        call = start()
        try:
            result = await awaitable()
        except BaseException as error:
            self.ended(call, type(error))
            raise
        return self._finish(call, result)

    def _resolved(self, call: Call, future: Future) -> None:
        if future.cancelled():
            self.ended(call, asyncio.CancelledError)
        elif (error := future.exception()) is not None:
            self.ended(call, type(error))
        else:
            self.returned(call, future.result())
