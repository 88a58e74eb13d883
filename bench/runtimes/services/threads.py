"""The threads of a simulated process. Only one runs at a time, from `resume` until it calls `suspend`.

The main thread is a greenlet, because switching to one is fast. Further threads are threads of this machine, so that
`threading.local`, `current_thread` and reentrant locks work as usual.
"""

import ctypes
import sys
import threading
from collections.abc import Callable
from concurrent.futures.thread import _threads_queues
from types import FrameType
from typing import Any, Final

from greenlet import getcurrent, greenlet

from .machine.machine import PowerCut, here, outside

REAL_ACQUIRE: Final = type(threading.Lock()).acquire
"""The real method. Its replacement waits in simulated time."""
POOL_THREADS: Final[Any] = _threads_queues
"""The threads of all pools. Python stops and joins them when it exits."""


def never() -> bool:
    """The condition for a wait that only a timeout can end."""
    return False


class Thread:
    """A thread can run when `condition()` is true, or when the node's monotonic clock has reached `due`."""

    __slots__ = ("condition", "due", "ended", "suspend")

    suspend: Callable[[], None]
    """Returns to the caller of `resume`."""

    def __init__(self) -> None:
        self.due: int | None = 0  # A new thread can run at once. None means no deadline.
        self.condition: Callable[[], object] = never
        self.ended = False

    def resume(self) -> None:
        """Run the thread until it suspends itself or ends."""
        raise NotImplementedError

    def _end(self) -> None:
        self.due = None
        self.condition = never
        self.ended = True


class MainThread(Thread):
    """The main thread of a process. It shares a real thread with the simulator and all other nodes."""

    __slots__ = ("_greenlet", "_simulator")

    def __init__(self, program: Callable[[], None]) -> None:
        super().__init__()
        self._greenlet = greenlet(lambda: self._run(program))
        self._simulator: Any = None

    @property
    def frame(self) -> FrameType | None:
        """The innermost frame, while the thread is suspended."""
        frame: FrameType | None = self._greenlet.gr_frame
        return frame

    def resume(self) -> None:
        simulator = getcurrent()
        if simulator is not self._simulator:
            self._simulator = self._greenlet.parent = simulator
            self.suspend = simulator.switch
        self._greenlet.switch()

    def _run(self, program: Callable[[], None]) -> None:
        try:
            program()
        finally:
            self._end()


class StartedThread(Thread):
    """A `threading.Thread` that the program has started."""

    def __init__(self, thread: Any) -> None:
        super().__init__()
        self.thread = thread
        self.suspend = self._suspend
        self._machine = here.machine
        # The locks serve as signals. Both start locked: one side releases a lock to wake the side that waits for it.
        self._resumed, self._suspended = threading.Lock(), threading.Lock()
        REAL_ACQUIRE(self._resumed)
        REAL_ACQUIRE(self._suspended)
        run = thread.run
        daemon = thread.daemon
        thread.run = lambda: self._run(run)
        thread._daemonic = True  # It must not keep Splitbrain from exiting.
        try:
            with outside():
                threading.Thread.start(thread)
        finally:
            thread._daemonic = daemon

    def resume(self) -> None:
        self._trace = sys.gettrace()
        try:
            self._resumed.release()
            while not REAL_ACQUIRE(self._suspended, timeout=0.5):
                pass  # between two waits, Python raises an interrupt that another thread has requested
        except BaseException:  # Ctrl-C, perhaps because this thread is in an endless loop
            ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(self.thread.ident), ctypes.py_object(PowerCut))
            if not REAL_ACQUIRE(self._suspended, timeout=1):
                self._end()
            raise
        if self.ended:
            with outside():
                threading.Thread.join(self.thread)

    def _suspend(self) -> None:
        self._suspended.release()
        self._wait_for_turn()

    def _wait_for_turn(self) -> None:
        REAL_ACQUIRE(self._resumed)
        if self._machine is not None and self._machine.is_line_traced:
            sys.settrace(self._trace)  # each thread has its own

    def _run(self, run: Callable[[], None]) -> None:
        self._wait_for_turn()
        here.machine = self._machine
        try:
            run()
        except PowerCut:  # The node was killed.
            pass
        except BaseException:  # Python's hook prints it to the node's log, where the `LogWatcher` finds it.
            self.thread._invoke_excepthook(self.thread)
        finally:
            del self.thread.run
            here.machine = None
            self._end()
            self._suspended.release()


def caller_of(first: FrameType) -> FrameType | None:
    """Given a main thread's first frame, return the simulator frame that resumed it. Otherwise, return None."""
    thread = first.f_locals.get("self") if first.f_globals is globals() else None
    return thread._simulator.gr_frame if isinstance(thread, MainThread) else None


def innermost(frame: FrameType) -> FrameType:
    """Return the running frame: that of a started thread if `frame` is waiting for one, else `frame` itself."""
    if frame.f_code is StartedThread.resume.__code__:
        return sys._current_frames().get(frame.f_locals["self"].thread.ident, frame)
    return frame
