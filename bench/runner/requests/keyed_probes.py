"""Builds liveness probes for a given key. A workload's probe factories choose their own keys, usually in turn."""

from collections.abc import Callable
from functools import cached_property
from typing import Final

from splitbrain.checkers.checker import model_in
from splitbrain.histories.operation import Outcome, Value
from splitbrain.systems.database import READS

from ...checking.writes import NEVER_REFUSED
from ...definition.generators import Request
from ...definition.workload import Calls, Workload

MIN_DRAWS: Final = 200
DRAWS_PER_KEY: Final = 10
"""A factory may choose keys at random, or never repeat one. These limit the calls that search for one key."""


class KeyedProbes:
    """Creates requests for specific keys. `key_count` is the test's number of keys."""

    def __init__(self, workload: Workload, calls: Calls, key_count: int) -> None:
        self._workload = workload
        self._calls = calls
        self._max_draws = max(MIN_DRAWS, DRAWS_PER_KEY * key_count)

    def retry(self, probe: Callable[[], Request], attempt: Request, outcome: Outcome) -> Request:
        """Return the request that follows an unsuccessful attempt. A write gets a new value, to keep values unique."""
        # A correct system may keep rejecting some operations on a key, such as acquiring a lock that is held.
        if attempt.key is None or (outcome == "fail" and attempt.f not in NEVER_REFUSED):
            return probe()
        if attempt.f in READS:
            return attempt
        write = self._calls.write_to(attempt.key) if self._calls.write_to else None
        if write is not None and write.f == attempt.f:
            return write
        return self._draw(probe, attempt.key) or probe()

    def write_to(self, key: Value) -> Request | None:
        """Return a write to the key that may follow the final requests, or None if the workload has none."""
        if self._calls.write_to is not None:
            return self._calls.write_to(key)
        return None if self._write_probe is None else self._draw(self._write_probe, key)

    @cached_property
    def _write_probe(self) -> Callable[[], Request] | None:
        # A model accepts a write at any time, but a custom checker may expect the final reads to include every write.
        if not all(map(model_in, self._workload.checkers)):
            return None
        return next((probe for probe in self._calls.probes if probe().f in NEVER_REFUSED - READS), None)

    def _draw(self, probe: Callable[[], Request], key: Value) -> Request | None:
        """Call the factory until it chooses the key. Replacing the key would not do: a value may fit only its own."""
        requests = (probe() for _ in range(self._max_draws))
        return next((request for request in requests if request.key == key), None)
