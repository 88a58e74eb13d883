"""Checks clocks that state their maximum error against the true time of the history.

A clock is read between the invocation and the completion of a `time` operation. A reading is a violation only if it is
outside its stated error at every moment of that interval.
"""

from itertools import combinations
from typing import NamedTuple

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..signatures import Shape, Signature, Signatures
from ..verdict import Verdict

MAX_OFFSET_NS = 1_000_000_000
"""How far mutually synchronized clocks may be from true time, in nanoseconds. None of them is a reference clock."""

MAX_DRIFT_RATE = 0.01
"""The maximum relative error of a clock's rate."""

TIME_IN_ROUND = Shape("[time, error, round] as numbers", tuple[float, float, float])
TIME = Shape("[time, error] as numbers", tuple[float, float], tuple[float, float, float])


class _ClockBounds:
    name = "clock-bounds"

    def signatures(self, history: History) -> Signatures:
        return {"time": Signature(output=TIME)}

    def check(self, history: History, budget: Budget) -> Verdict:
        """Check that each result (time, error) was within `error` of the true time."""
        samples = _samples(history)
        anomalies = [
            ValueAnomaly("off by more than its bound", sample.time, (sample.operation,))
            for sample in samples
            if _is_off(sample, sample.error)
        ]
        summary = f"{len(samples)} clock readings are within their bounds{_median_note(samples)}"
        return verdict(self.name, anomalies, summary)


class _ClockAgreement:
    name = "clocks-together"

    def signatures(self, history: History) -> Signatures:
        return {"time": Signature(output=TIME_IN_ROUND)}

    def check(self, history: History, budget: Budget) -> Verdict:
        """Check that each round's results (time, error, round) agree within their errors, and are near true time."""
        samples = _samples(history)
        anomalies = [
            ValueAnomaly("far from the time", sample.time, (sample.operation,))
            for sample in samples
            if _is_off(sample, sample.error + MAX_OFFSET_NS)
        ]

        rounds: dict[int, list[_Sample]] = {}
        for sample in samples:
            rounds.setdefault(sample.round, []).append(sample)
        for members in rounds.values():
            anomalies += [
                ValueAnomaly("further apart than their bounds", one.time - other.time, (one.operation, other.operation))
                for one, other in combinations(members, 2)
                if _disagree(one, other)
            ]
        summary = f"{len(samples)} clock readings in {len(rounds)} rounds are within their bounds"
        return verdict(self.name, anomalies, summary + _median_note(samples))


class _Sample(NamedTuple):
    """A `time` operation and its result. `time` and `error` are in nanoseconds."""

    operation: Operation
    time: int
    error: int
    round: int = 0  # Only samples of the same round are compared with each other.


def _samples(history: History) -> list[_Sample]:
    return [
        _Sample(operation, *(int(part) for part in operation.output[:3]))  # type: ignore[arg-type]
        for operation in history.operations
        if operation.f == "time" and isinstance(operation.output, tuple)
    ]


def _is_off(sample: _Sample, max_error: int) -> bool:
    """Return whether the sample is more than `max_error` outside its operation's interval."""
    operation = sample.operation
    assert operation.completed is not None
    return sample.time + max_error < operation.invoked or sample.time - max_error > operation.completed


def _disagree(one: _Sample, other: _Sample) -> bool:
    """Return whether two samples differ by more than the elapsed time, their errors and drift can explain."""
    assert one.operation.completed is not None
    assert other.operation.completed is not None
    # The bounds of the true time from `other`'s sample to `one`'s. They are negative if `one` came first.
    min_elapsed = one.operation.invoked - other.operation.completed
    max_elapsed = one.operation.completed - other.operation.invoked
    slack = one.error + other.error + int(max(abs(min_elapsed), abs(max_elapsed)) * MAX_DRIFT_RATE)
    return not min_elapsed - slack <= one.time - other.time <= max_elapsed + slack


def _median_note(samples: list[_Sample]) -> str:
    errors = sorted(sample.error for sample in samples)
    return f" (median bound: {errors[len(errors) // 2] / 1e6:.1f} ms)" if errors else ""


clock_bounds: Checker = _ClockBounds()
"""Checks clocks that report an error bound relative to true time."""

clocks_together: Checker = _ClockAgreement()
"""Checks clocks that synchronize with each other."""
