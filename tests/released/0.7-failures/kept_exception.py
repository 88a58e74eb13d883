"""s1: Server.on_Ask at 1.405 s: AssertionError:  (twobugs.py:46).

How it came about:
1. s1 gets Ask from c0 and sets served to 1.
2. s1 is killed.
3. s1 starts again.
4. c0 reads z.
5. s1 gets Ask from c0, sets served to 1 and raises AssertionError at twobugs.py:46.
One fault is needed: kill s1 (0.037–0.048 s). Without it, this run does not fail in this
  way.
"""

from splitbrain import Fault, Request, Test, verify
from twobugs import system

TEST = Test(
    system=system,
    workload="read_write",
    seed=0,
    clients=1,
    keys=1,
    time="1.401s",
    schedule=[Fault(family="kill", at="37ms", lasts="11ms", on="primaries")],
    requests=[
        Request("read", "z", thread=0, at=0),
        Request("read", "z", thread=0, at="1.4s"),
    ],
)


def test_crash() -> None:
    verify(TEST, kept_for="crash: Server.on_Ask: AssertionError")
