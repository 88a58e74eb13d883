"""Lets clients only read for a while, because a write would overwrite the evidence of a write that was lost."""

from collections.abc import Callable, Sequence
from itertools import cycle

from splitbrain.checkers.checker import model_in
from splitbrain.histories.event import Invocation

from ...definition.generators import Context, Generator, Request, Step, Update
from ...definition.workload import Calls, Workload


def reads_of(workload: Workload, calls: Calls) -> tuple[Request, ...]:
    """Return the reads that are safe at any time: the workload's final reads, which cover all keys.

    There are none without a model, because another checker may treat each such read as the final one.
    """
    # A generator's requests cannot be listed, and reads that need time to `settle` are valid only at the end.
    if not isinstance(calls.final, tuple) or calls.settle or not any(map(model_in, workload.checkers)):
        return ()
    return tuple(
        request for request in calls.final if request.thread is None and workload.changes_nothing(_invoked(request))
    )


class OnlyReads:
    """The requests of a generator until `is_time` is true, and from then on the `reads` in turn."""

    def __init__(self, generator: Generator, reads: Sequence[Request], is_time: Callable[[], bool]) -> None:
        self._generator = generator
        self._reads = cycle(reads)
        self._is_time = is_time
        self._reading = False

    def next(self, context: Context) -> Step:
        self._reading = self._reading or self._is_time()
        return next(self._reads) if self._reading else self._generator.next(context)

    def update(self, update: Update) -> None:
        if not self._reading:
            self._generator.update(update)


def _invoked(request: Request) -> Invocation:
    return Invocation(operation=0, process=0, f=request.f, key=request.key, input=request.input, time=0)
