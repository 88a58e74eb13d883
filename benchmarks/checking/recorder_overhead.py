"""Measures the CPU time that `Recorder` and `verify` take per call, and the wall time that shaking adds."""

# ruff: noqa: T201
import time
import warnings
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from timeit import timeit
from types import SimpleNamespace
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


def loop(steps: int) -> None:
    total = 0
    for step in range(steps):
        total += step


def seconds_of_loop(steps: int, shake: bool) -> float:
    """Return the mean of a recorder's first 100 calls. Later calls pause less often."""
    recorder = Recorder(SimpleNamespace(loop=loop), shake=shake)
    with ThreadPoolExecutor(1) as pool:  # A process with one thread is never shaken.
        return pool.submit(timeit, lambda: recorder.loop(steps), number=100).result() / 100


if __name__ == "__main__":
    rounds = [measure() for _ in range(ROUNDS)]
    for label, seconds in zip(("record", "verify"), zip(*rounds, strict=True), strict=True):
        print(f"{label}  {median(seconds) / CALLS * 1e6:.1f} µs per call")
    for steps in (1, 100_000):
        plain, shaken = (median(seconds_of_loop(steps, shake) for _ in range(ROUNDS)) for shake in (False, True))
        print(f"loop of {steps:,} steps  {plain * 1e3:.2f} ms, shaken {shaken * 1e3:.2f} ms")
