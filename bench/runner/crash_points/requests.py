"""The client requests of a crash-point run: a slow pace, bursts on demand, and reads after each fault."""

from collections.abc import Sequence
from random import Random

from splitbrain.nemesis.search_tuning import BURST_INTERVAL_NS

from ...definition.generators import Context, Generator, Request, Stagger, Step, Update, Wait


class CrashPointRequests:
    """The requests of the workload. After `read_all`, clients only read until each of the `reads` has succeeded.

    Otherwise the next write would overwrite the evidence of a write that was lost. Times are nanoseconds.
    """

    def __init__(self, workload: Generator, reads: Sequence[Request], pace: int, random: Random) -> None:
        self.is_burst = False
        self.rush = 0
        """The number of next requests to send without any pause."""
        self.successes = 0
        self._reads_first = _ReadsFirst(workload, reads)
        self._slow = Stagger(pace, random, self._reads_first)  # `pace` is the mean time between requests.
        self._fast = Stagger(min(pace, BURST_INTERVAL_NS), random, self._reads_first)
        self._served: dict[int, int] = {}
        """For each client that was ever served, when its last successful operation began."""

    @property
    def has_read_all(self) -> bool:
        return self._reads_first.is_done

    @property
    def served_since(self) -> int:
        """The latest time after which each client was served. Clients that never were do not count."""
        return min(self._served.values(), default=0)

    def read_all(self) -> None:
        self._reads_first.begin()

    def next(self, context: Context) -> Step:
        if self.rush:
            step = self._reads_first.next(context)
            self.rush -= isinstance(step, Request)
            return step
        return (self._fast if self.is_burst else self._slow).next(context)

    def update(self, update: Update) -> None:
        self._reads_first.update(update)
        completion = update.completion
        if completion is not None and (completion.outcome == "ok" or not completion.error):  # A `cas` may fail.
            self._served[update.thread] = update.op.time
            self.successes += 1


class _ReadsFirst:
    """After `begin`, holds back the workload until every read has succeeded. A failed read is queued again."""

    def __init__(self, workload: Generator, reads: Sequence[Request]) -> None:
        self._workload = workload
        self._reads = reads
        self._unread: list[Request] = []
        self._next_read: Request | None = None
        """The read that was just given out, until its thread is known."""
        self._open: dict[int, Request] = {}
        """The read on which each thread works."""

    @property
    def is_done(self) -> bool:
        return not (self._unread or self._open)

    def begin(self) -> None:
        self._unread = list(self._reads)

    def next(self, context: Context) -> Step:
        if self._unread:
            self._next_read = self._unread.pop(0)
            return self._next_read
        return Wait() if self._open else self._workload.next(context)

    def update(self, update: Update) -> None:
        if update.completion is None and self._next_read is not None:
            self._open[update.thread], self._next_read = self._next_read, None
        elif update.completion is None or update.thread not in self._open:
            self._workload.update(update)
        else:
            read = self._open.pop(update.thread)
            if read not in self._unread and update.completion.outcome != "ok":
                self._unread.append(read)
