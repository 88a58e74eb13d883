"""n1 ended by itself at 0.320 s, with code -11 (Segmentation fault).

see runs/shrunk/488ce3395a38/nodes/n1.log.

How it came about:
1. n1 is killed.
2. n1 starts again.
3. n1 ends by itself.
One fault is needed: kill n1 (0.041–0.291 s). Without it, this run does not fail in this
  way.
"""

from logd import quiet as system
from splitbrain import Fault, Request, Test, verify

TEST = Test(
    system=system,
    workload="read_write",
    seed=1,
    clients=1,
    time="321.342032ms",
    date="2030-01-31",
    schedule=[
        Fault(family="kill", at="40.690664ms", lasts="249.888176ms", on="primaries"),
    ],
    requests=[
        Request("write", "y", 1, thread=0, at=0),
        Request("write", "x", 2, thread=0, at="168.117636ms"),
        Request("write", "y", 3, thread=0, at="319.00445ms"),
    ],
)

ORIGINAL = Test(
    system=system,
    workload="read_write",
    seed=1,
    faults="kill",
    date="2030-01-31",
)


def test_crash() -> None:
    verify(TEST, kept_for="crash: see")


def test_crash_in_the_original_run() -> None:
    # This is the run before shrinking. It depends less on the exact timing of the
    # server. To be sure of a fix, also search again:
    #   splitbrain run logd:quiet --faults kill --seed 1 --date 2030-01-31 --until-failure
    verify(ORIGINAL, kept_for="crash: see")
