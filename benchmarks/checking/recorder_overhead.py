"""Measures the CPU time that `Recorder` adds to a call, and the time that `verify` takes per call."""

# ruff: noqa: T201
import time
import warnings
from statistics import median
from typing import Any

from splitbrain import Recorder

CALLS = 20_000
ROUNDS = 5


def seconds_of_calls(store: Any) -> float:
    start = time.process_time()
    for number in range(CALLS // 2):
        store[number % 10] = number
        store.get(number % 10)
    return time.process_time() - start


def measure() -> tuple[float, float]:
    """Return the seconds of recording and of verifying."""
    recorder = Recorder({}, keyed=True)
    overhead = seconds_of_calls(recorder) - seconds_of_calls({})
    start = time.process_time()
    with warnings.catch_warnings(action="ignore"):  # The calls of one thread do not overlap.
        recorder.verify()
    return overhead, time.process_time() - start


if __name__ == "__main__":
    rounds = [measure() for _ in range(ROUNDS)]
    for label, seconds in zip(("record", "verify"), zip(*rounds, strict=True), strict=True):
        print(f"{label}  {median(seconds) / CALLS * 1e6:.1f} µs per call")
