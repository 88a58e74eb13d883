"""Builds liveness probes for a given key. A workload's probe factories choose their own keys, usually in turn.

A correct system may reject or delay a request on one key forever, as a full queue, a write-once key and a held lock do.
Unless the workload has `write_to`, only an *overwrite*, which replaces a key's value, must succeed on every key.
"""

from collections.abc import Callable
from functools import cached_property
from typing import Final

from splitbrain.checkers.checker import model_in
from splitbrain.checkers.models.model import Model
from splitbrain.histories.operation import Operation, Outcome, Value
from splitbrain.systems.database import READS

from ...checking.runs.writes import NEVER_REFUSED
from ...definition.generators import Request
from ...definition.workload import Calls, Workload

OVERWRITES: Final = frozenset({"write", "put", "set"})
MIN_DRAWS: Final = 200
DRAWS_PER_KEY: Final = 10
"""A factory may choose keys at random, or never repeat one. These limit the calls that search for one key."""


class KeyedProbes:
    """Creates requests for specific keys. `key_count` is the test's number of keys."""

    def __init__(self, workload: Workload, calls: Calls, key_count: int) -> None:
        self._models = [model_in(checker) for checker in workload.checkers]
        self._calls = calls
        self._max_draws = max(MIN_DRAWS, DRAWS_PER_KEY * key_count)

    def retry(self, probe: Callable[[], Request], attempt: Request, outcome: Outcome) -> Request:
        """Return the request that follows an unsuccessful attempt. A write gets a new value, to keep values unique."""
        if not self._keeps_key(attempt, outcome):
            return probe()
        if attempt.f in READS:
            return attempt
        if self._calls.write_to is not None:
            write = self._calls.write_to(attempt.key)
            if write is None:
                return probe()
            if write.f == attempt.f:
                return write
        return self._draw(probe, attempt.key) or probe()

    def write_to(self, key: Value) -> Request | None:
        """Return a write to the key that may follow the final requests, or None if the workload has none."""
        if self._calls.write_to is not None:
            return self._calls.write_to(key)
        return None if self._write_probe is None else self._draw(self._write_probe, key)

    def replaces_value(self, request: Request) -> bool:
        """Whether the request would repair a replica that lacks the value of its key."""
        return request.key is not None and (request.f == "cas" or self._is_overwrite(request))

    def _keeps_key(self, attempt: Request, outcome: Outcome) -> bool:
        if attempt.key is None:
            return False
        if self._calls.write_to is not None:
            return outcome != "fail" or attempt.f in NEVER_REFUSED
        if attempt.f in READS:
            return outcome != "fail"  # A rejection may mean that the key does not exist.
        return self._is_overwrite(attempt)

    def _is_overwrite(self, request: Request) -> bool:
        models = (model for model in self._models if model and request.f in model.functions)
        return request.f in OVERWRITES and all(_is_repeatable(request, model) for model in models)

    @cached_property
    def _write_probe(self) -> Callable[[], Request] | None:
        # A model accepts a write at any time, but a custom checker may expect the final reads to include every write.
        if not all(self._models):
            return None
        return next((probe for probe in self._calls.probes if self._is_overwrite(probe())), None)

    def _draw(self, probe: Callable[[], Request], key: Value) -> Request | None:
        """Call the factory until it chooses the key. Replacing the key would not do: a value may fit only its own."""
        requests = (probe() for _ in range(self._max_draws))
        return next((request for request in requests if request.key == key), None)


def _is_repeatable(write: Request, model: Model) -> bool:
    """Return whether the write has the same result on a written key as on a new one."""
    operation = Operation(process=0, f=write.f, key=write.key, input=write.input, call=0)
    try:
        steps = list(model.step(model.initial, operation))
        return any(
            state != model.initial and (output, state) in model.step(state, operation) for output, state in steps
        )
    except Exception:  # The checker reports a model that raises.
        return False
