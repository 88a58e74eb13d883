"""Checks that every key accepts writes again after the faults. A few probes per client can miss a read-only shard.

Most of these writes follow the final reads, because they would overwrite lost values and repair diverged replicas.
A key whose latest write has failed is read and written earlier too, before a restart can unlock it.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.operation import Value

from ...checking.runs.writes import is_write, written_keys
from ...definition.generators import Request
from .liveness import Probe

SAMPLED_KEYS: Final = 256
"""Some workloads use a new key for almost every write. Probing all of those would double the length of a long run."""


class FinalWrites:
    """Chooses a write for each key that the run tried to write, unless one has succeeded after the last fault.

    Args:
        write_to: Creates a write to a key, or returns None to skip the key.
        key_count: The test's number of keys. A workload that has more than that is sampled.
    """

    def __init__(self, write_to: Callable[[Value], Request | None], key_count: int) -> None:
        self.last_served_thread = 0
        self._write_to = write_to
        self._max_keys = key_count + SAMPLED_KEYS
        self._written_at: dict[Value, int | None] = {}
        """When each key's latest write was invoked, or None if it did not succeed."""
        self._healed_at = 0

    def record(self, thread: int, op: Invocation, completion: Completion) -> None:
        """Record a completed operation of any phase."""
        if completion.outcome == "ok":
            self.last_served_thread = thread
        for key in written_keys(op):
            if completion.outcome != "ok":
                self._written_at[key] = None
            elif is_write(op) and completion.output is not False:
                self._written_at[key] = op.time
            else:  # Even a read-only shard can respond that the condition of a `cas` does not hold.
                self._written_at.setdefault(key, None)

    def healed(self, now: int) -> None:
        """Record that all faults have ended, which happens again after each fault of the recovery phase."""
        self._healed_at = now

    def of_failed_keys(self) -> dict[Value, Probe]:
        """Return a probe for each key whose latest write did not succeed."""
        return self._probes([key for key, time in self._written_at.items() if time is None])

    def of_untried_keys(self) -> dict[Value, Probe]:
        """Return a probe for each other key that has had no write since the last fault."""
        return self._probes(
            [key for key, time in self._written_at.items() if time is not None and time < self._healed_at]
        )

    def write_factory(self, key: Value) -> Probe | None:
        first = self._write_to(key)
        if first is None:
            return None

        def attempts() -> Iterator[Request]:
            yield first
            while True:
                yield self._write_to(key) or first

        return attempts().__next__

    def _probes(self, keys: Sequence[Value]) -> dict[Value, Probe]:
        return {key: write for key in _evenly_spaced(keys, self._max_keys) if (write := self.write_factory(key))}


def _evenly_spaced(keys: Sequence[Value], limit: int) -> Sequence[Value]:
    if len(keys) <= limit:
        return keys
    return [keys[index * len(keys) // limit] for index in range(limit)]
