"""Runs native code with a fixed number of threads, whatever the input's size and the machine's cores."""

import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from splitbrain.support import threads


@contextmanager
def thread_count(count: int) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(threads, "_at_most", lambda _: count)
        yield


def result_for_any_thread_count[T](compute: Callable[[], T]) -> T:
    """Return the result with one thread, after asserting that two and eight threads give the same."""
    with thread_count(1):
        expected = compute()
    for count in (2, 8):
        with thread_count(count):
            is_same = compute() == expected  # A diff of such long results would take minutes.
        assert is_same, f"the result differs with {count} threads"
    return expected


def repeat_until_interrupted(compute: Callable[[], object]) -> None:
    """Repeat the call on eight threads, until the handler of Ctrl-C raises KeyboardInterrupt in it."""
    before = signal.signal(signal.SIGVTALRM, signal.default_int_handler)
    try:
        with thread_count(8):
            signal.setitimer(signal.ITIMER_VIRTUAL, 0.02)
            while True:
                compute()
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, before)
