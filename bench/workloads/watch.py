"""Half of the clients write, delete and compact. The others follow the changes, hang up, and resume.

Each put or delete returns a *revision*, which grows with every change. `compact` lets the store discard the changes
before a revision. `watch` opens a stream at a revision, and `follow` continues an open one. `drain` is a last `follow`,
whose empty result asserts that there are no more changes.
"""

import random
from collections import defaultdict
from itertools import count
from typing import Final

from splitbrain.checkers.streams.watches import watches
from splitbrain.errors import UsageError
from splitbrain.histories.operation import Value
from splitbrain.support.units import MILLISECOND, SECOND

from ..definition.generators import DONE, Context, Request, Reserve, Step, Update, Wait
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names

RECENT_REVISIONS: Final = 30
"""Compactions aim at one of this many latest revisions. Watchers go back twice as far, so they meet compactions."""
CATCH_UP_NS: Final = 60 * SECOND
"""The time allowed for streams to catch up at the end: as long as any database may take to recover."""
POLL_INTERVAL_NS: Final = 10 * MILLISECOND


class Writers:
    """Puts of unique values, deletions and compactions. `revisions` are those that were acknowledged."""

    def __init__(self, keys: tuple[str, ...], random: random.Random) -> None:
        self.revisions: list[int] = []
        self._keys = keys
        self._random = random
        self._values = count(1)
        self._compacted = 0

    def put(self) -> Request:
        return self.put_to(self._random.choice(self._keys))

    def put_to(self, key: Value) -> Request:
        return Request("put", key, next(self._values))

    def next(self, context: Context) -> Step:
        draw = self._random.random()
        recent = self.revisions[-RECENT_REVISIONS:]
        if draw < 0.04 and (retained := [revision for revision in recent if revision > self._compacted]):
            self._compacted = self._random.choice(retained)
            return Request("compact", input=self._compacted)
        return Request("delete", self._random.choice(self._keys)) if draw < 0.4 else self.put()

    def update(self, update: Update) -> None:
        if update.completion is not None and isinstance(update.completion.output, int):
            self.revisions.append(update.completion.output)


class Watchers:
    """Follows each client's stream, and sometimes reopens it at the same or an earlier revision."""

    def __init__(self, writers: Writers, random: random.Random) -> None:
        self.positions: defaultdict[int, int] = defaultdict(lambda: 1)  # each client's next revision
        self._writers = writers
        self._random = random

    def next(self, context: Context) -> Step:
        thread = context.free[0]
        draw = self._random.random()
        if draw < 0.07:  # 7% reopen at an earlier revision, 3% reopen at the same one, and the rest follow.
            earlier = self._random.choice(self._writers.revisions[-2 * RECENT_REVISIONS :] or [1])
            self.positions[thread] = min(self.positions[thread], earlier)
        return Request("watch" if draw < 0.1 else "follow", input=self.positions[thread], thread=thread)

    def update(self, update: Update) -> None:
        match update.completion and update.completion.output:
            case int() as first:  # The position was compacted, and this is the first revision left.
                self.positions[update.thread] = first
            case (*_, (int() as revision, _, _)):  # changes as (revision, key, value)
                self.positions[update.thread] = revision + 1


class CatchUp:
    """One last put. Then each client follows until it has all changes or time is up, and ends with a `drain`."""

    def __init__(self, writers: Writers, watchers: Watchers) -> None:
        self._writers = writers
        self._watchers = watchers
        self._end: int | None = None
        self._written = False
        self._due = 0
        self._drained: set[int] = set()

    def next(self, context: Context) -> Step:
        if self._end is None:
            self._end = context.now + CATCH_UP_NS
        # After `_end`, the drains get half as much time again.
        if self._drained.issuperset(context.threads) or context.now > self._end + CATCH_UP_NS // 2:
            return DONE
        thread = next((candidate for candidate in context.free if candidate not in self._drained), None)
        if thread is None or (not self._written and len(context.free) < len(context.threads)):
            return Wait()
        if context.now < self._due:
            return Wait(self._due)
        self._due = context.now + POLL_INTERVAL_NS
        if not self._written:
            return self._writers.put()
        position = self._watchers.positions[thread]
        last = position > max(self._writers.revisions, default=0) or context.now > self._end
        return Request("drain" if last else "follow", input=position, thread=thread)

    def update(self, update: Update) -> None:
        if update.completion is None:
            return
        if update.op.f == "put":
            self._writers.update(update)
            self._written = update.completion.outcome == "ok"
            self._end = None if self._written else self._end  # the time to catch up begins now
            return
        self._watchers.update(update)
        if update.op.f == "drain" and update.completion.output == ():
            self._drained.add(update.thread)


def calls(test: Test, random: random.Random) -> Calls:
    """Raises UsageError for a single client."""
    if test.clients < 2:
        raise UsageError("the workload watch needs a writer and a watcher: use --clients 2 or more")
    writers = Writers(key_names(test), random)
    watchers = Watchers(writers, random)
    return Calls(
        faults=Reserve((test.clients // 2, writers), rest=watchers),
        probes=(writers.put,),
        final=CatchUp(writers, watchers),
        write_to=writers.put_to,
    )


WORKLOAD = Workload(
    name="watch",
    expires=True,  # Old changes may expire, so the search must not skip time.
    summary="clients follow a change stream and resume it, while others write, delete and compact",
    calls=calls,
    checkers=(watches(),),
)
