"""Clients that consume logs like Kafka's, as Maelstrom's clients do.

Each client polls some of the logs at a time, and continues each log after the last offset that it received. It commits
an offset right after receiving it, and commits no other offsets.

A `poll` takes (log, first offset) pairs, and returns (offset, message) records for each log. `commit` stores (log,
offset) pairs, and `committed` fetches them. The runner calls `next` when a client (`thread`) is free, and `update` at
each invocation and completion.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from itertools import count
from random import Random
from typing import Any, Final, cast

from splitbrain.histories.event import Completion
from splitbrain.histories.operation import Value
from splitbrain.support.units import SECOND

from ..definition.generators import DONE, Context, Request, Step, Update, Wait

REWIND_SHARE, FETCH_OFFSETS_SHARE = 0.1, 0.1
"""Among read requests, the fractions that rewind to the start and that fetch the committed offsets."""
CATCH_UP_TIMEOUT_NS: Final = 10 * SECOND
"""The time limit of the final reads, which continue while acknowledged messages remain unseen."""
RETRY_PAUSE_NS: Final = SECOND


class Consumers:
    """Generates sends and reads in equal parts on random free clients, and commits after polls.

    `missing` lists the logs with acknowledged messages that no client has received yet.
    """

    def __init__(self, keys: Sequence[str], random: Random) -> None:
        self.keys = keys
        self._random = random
        self._numbers = count(1)
        self._next_offsets: dict[tuple[int, Value], int] = defaultdict(int)
        """The next offset for each (client, log)."""
        self._uncommitted: dict[int, tuple[tuple[Value, int], ...]] = {}
        self._last_commit: tuple[tuple[Value, int], ...] = ()
        self._sent: dict[Value, Value] = {}  # the log of each acknowledged message
        self._received: set[Value] = set()

    @property
    def missing(self) -> set[Value]:
        return {key for message, key in self._sent.items() if message not in self._received}

    def next(self, context: Context) -> Step:
        thread = self._random.choice(context.free)
        if offsets := self._uncommitted.pop(thread, ()):
            return Request("commit", input=offsets, thread=thread)
        chance = self._random.random()
        if chance < 0.5:
            return self.send(self._random.choice(self.keys), thread)
        logs = self._random.sample(self.keys, self._random.randint(1, len(self.keys)))
        if chance < 0.5 + FETCH_OFFSETS_SHARE / 2:
            return Request("committed", input=tuple(logs), thread=thread)
        if chance < 0.5 + (FETCH_OFFSETS_SHARE + REWIND_SHARE) / 2:
            self.rewind(thread)
        return self.poll(thread, logs)

    def send(self, log: Value, thread: int | None = None) -> Request:
        return Request("send", log, next(self._numbers), thread)

    def poll(self, thread: int, logs: Sequence[Value]) -> Request:
        """The client's next read of some logs."""
        return Request("poll", input=tuple((log, self._next_offsets[thread, log]) for log in logs), thread=thread)

    def probes(self) -> tuple[Callable[[], Request], ...]:
        """One request of each type. The commit repeats the latest one, so its offsets exist."""
        log = self.keys[0]
        return (
            lambda: self.send(log),
            lambda: Request("poll", input=((log, 0),)),
            lambda: Request("commit", input=self._last_commit),
            lambda: Request("committed", input=(log,)),
        )

    def rewind(self, thread: int) -> None:
        """Have the client read all logs from the beginning."""
        self._next_offsets.update({(thread, key): 0 for key in self.keys})

    def update(self, update: Update) -> None:
        op = update.op
        completion = update.completion
        thread = update.thread
        if completion is None:
            return
        if completion.outcome == "info":  # a new client takes its place
            self.rewind(thread)
            self._uncommitted.pop(thread, None)
        if completion.outcome != "ok":
            return
        if op.f == "send":
            self._sent[op.input] = op.key
        elif op.f == "committed":
            # Clamp the response (-1 is common) to offsets that are known to exist.
            for log, offset in results_by_log(completion):
                self._next_offsets[thread, log] = min(max(offset, 0), self._next_offsets[thread, log])
        elif op.f == "poll":
            last = {log: max(offset for offset, _ in records) for log, records in results_by_log(completion) if records}
            self._received |= {message for _, records in results_by_log(completion) for _, message in records}
            self._next_offsets.update({(thread, log): offset + 1 for log, offset in last.items()})
            self._uncommitted[thread] = tuple(last.items())
            self._last_commit = self._uncommitted[thread] or self._last_commit


def results_by_log(completion: Completion) -> Sequence[tuple[Value, Any]]:
    """Return the (log, result) pairs of a response."""
    return cast("Sequence[tuple[Value, Any]]", completion.output)


class CatchUp:
    """Has each client read all logs to the end, then retries logs with missing messages until the time limit."""

    def __init__(self, consumers: Consumers) -> None:
        self._consumers = consumers
        self._unread_logs: dict[int, Sequence[Value]] = {}
        self._deadline: int | None = None
        self._retry_at = 0

    def next(self, context: Context) -> Step:
        if self._deadline is None:
            self._deadline = context.now + CATCH_UP_TIMEOUT_NS
            for thread in context.threads:
                self._begin(thread, self._consumers.keys)
        if context.now >= self._deadline:
            return DONE
        for thread in context.free:
            if self._unread_logs[thread]:
                return self._consumers.poll(thread, self._unread_logs[thread])
        missing = self._consumers.missing
        if len(context.free) < len(context.threads):
            return Wait()
        if not missing:
            return DONE
        if context.now < self._retry_at:
            return Wait(self._retry_at)
        self._retry_at = context.now + RETRY_PAUSE_NS
        for thread in context.threads:
            self._begin(thread, sorted(missing, key=str))
        return self.next(context)

    def update(self, update: Update) -> None:
        self._consumers.update(update)
        completion, thread = update.completion, update.thread
        if completion is not None and completion.outcome == "ok":
            self._unread_logs[thread] = [log for log, records in results_by_log(completion) if records]
        elif completion is not None:
            # Give up one log per failed poll, so that the round ends. Logs with missing messages are retried.
            self._unread_logs[thread] = self._unread_logs[thread][1:]

    def _begin(self, thread: int, keys: Sequence[Value]) -> None:
        self._consumers.rewind(thread)
        self._unread_logs[thread] = keys
