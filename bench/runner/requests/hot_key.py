"""The requests of a hot-key run (bench/search/hot_key.py): one write at a time, and reads by all other clients."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import cycle
from random import Random

from ...definition.generators import DONE, Context, Request, Step, Update, Wait
from .scenario import write_to


class HotKeyRequests:
    """Sends `operations` requests once `have_faults_begun` is true. `writes` are factories for each key in turn."""

    def __init__(
        self,
        reads: Sequence[Request],
        writes: Sequence[Callable[[], Request]],
        random: Random,
        operations: int,
        have_faults_begun: Callable[[], bool],
    ) -> None:
        self._read = reads[0]
        self._key_count = len(reads)
        self._writes = cycle(writes)
        self._random = random
        self._operations_left = operations
        self._have_faults_begun = have_faults_begun
        self._writer: int | None = None
        """The thread whose write is open."""

    def next(self, context: Context) -> Step:
        if not self._operations_left:
            return DONE
        if not context.free:
            return Wait()
        self._operations_left -= self._have_faults_begun()
        thread = self._random.choice(context.free)  # Clients of different servers see different replicas first.
        if self._writer is not None:
            return replace(self._read, thread=thread)
        self._writer = thread
        write = write_to(self._read.key, next(self._writes), self._key_count)
        return replace(write or self._read, thread=thread)

    def update(self, update: Update) -> None:
        if update.completion is not None and update.thread == self._writer:
            self._writer = None
