"""Checks clocks that state their maximum error against the true time of the history.

A clock is read between the invocation and the completion of a `time` operation. A reading is a violation only if it is
outside its stated error at every moment of that interval.
"""

from itertools import combinations

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..signatures import Shape, Signature, Signatures
from ..verdict import Verdict

ACCURACY = 1_000_000_000
"""How far mutually synchronized clocks may be from true time, in nanoseconds. None of them is a reference clock."""

DRIFT = 0.01
"""The maximum relative error of a clock's rate."""

TIME_IN_ROUND = Shape("[time, error, round] as numbers", tuple[float, float, float])
TIME = Shape("[time, error] as numbers", tuple[float, float], tuple[float, float, float])


class _Bounds:
    name = "clock-bounds"

    def signatures(self, history: History) -> Signatures:
        return {"time": Signature(output=TIME)}

    def check(self, history: History, budget: Budget) -> Verdict:
        """Check that each result (time, error) was within `error` of the true time."""
        readings = _answered(history)
        anomalies = [
            ValueAnomaly("off by more than its bound", clock_time, (operation,))
            for operation, (clock_time, error, *_) in readings
            if _beyond(operation, clock_time, error)
        ]
        return verdict(
            self.name, anomalies, f"{len(readings)} clock readings are within their bounds{_median(readings)}"
        )


class _Together:
    name = "clocks-together"

    def signatures(self, history: History) -> Signatures:
        return {"time": Signature(output=TIME_IN_ROUND)}

    def check(self, history: History, budget: Budget) -> Verdict:
        """Check that each round's results (time, error, round) agree within their errors, and are near true time."""
        readings = _answered(history)
        anomalies = [
            ValueAnomaly("far from the time", clock_time, (operation,))
            for operation, (clock_time, error, *_) in readings
            if _beyond(operation, clock_time, error + ACCURACY)
        ]
        rounds: dict[int, list[tuple[Operation, tuple[int, ...]]]] = {}
        for operation, reading in readings:
            rounds.setdefault(reading[2], []).append((operation, reading))
        for members in rounds.values():
            anomalies += [
                ValueAnomaly("further apart than their bounds", one[1][0] - other[1][0], (one[0], other[0]))
                for one, other in combinations(members, 2)
                if _apart(one, other)
            ]
        return verdict(
            self.name,
            anomalies,
            f"{len(readings)} clock readings in {len(rounds)} rounds are within their bounds{_median(readings)}",
        )


def _answered(history: History) -> list[tuple[Operation, tuple[int, ...]]]:
    return [
        (each, tuple(int(part) for part in each.output))  # type: ignore[arg-type]
        for each in history.operations
        if each.f == "time" and isinstance(each.output, tuple)
    ]


def _beyond(operation: Operation, clock_time: int, error: int) -> bool:
    """Return whether the reading is more than `error` outside the operation's interval."""
    assert operation.completed is not None
    return clock_time + error < operation.invoked or clock_time - error > operation.completed


def _apart(one: tuple[Operation, tuple[int, ...]], other: tuple[Operation, tuple[int, ...]]) -> bool:
    """Return whether two readings differ by more than the elapsed time, their errors and drift can explain."""
    (a, (first, error, *_)), (b, (second, other_error, *_)) = one, other
    assert a.completed is not None
    assert b.completed is not None
    least, most = a.invoked - b.completed, a.completed - b.invoked
    slack = error + other_error + int(max(abs(least), abs(most)) * DRIFT)
    return not least - slack <= first - second <= most + slack


def _median(readings: list[tuple[Operation, tuple[int, ...]]]) -> str:
    errors = sorted(reading[1] for _, reading in readings)
    return f" (median bound: {errors[len(errors) // 2] / 1e6:.1f} ms)" if errors else ""


clock_bounds: Checker = _Bounds()
"""Checks clocks that report an error bound relative to true time."""

clocks_together: Checker = _Together()
"""Checks clocks that synchronize with each other."""
