"""Not linearizable: stale read or lost write on key "x".

c2 read x = 1 at 1.233 s, expected 2 (already acknowledged: write of 2 by c0 at 0.014 s)
  c1  write 1  ok  0.000–0.002 s
  c0  write 2  ok  0.011–0.014 s
> c2  read     1   1.232–1.233 s
Faults during or between these operations: admin compact on n1 (1.210–1.283 s).

Key events:
      ms  node     event
     0.0  c1 → n1  write x = 1 at server.py:36
     2.1  n1 → c1  write x = 1: ok at server.py:36
    11.4  c0 → n1  write x = 2 at server.py:36
    13.8  n1 → c0  write x = 2: ok at server.py:36
  1209.6  nemesis  admin compact on n1: ok
  1231.7  c2 → n1  read x at server.py:34
> 1233.1  n1 → c2  read x: 1 at server.py:34
Required faults: admin.compact at 1209.6 ms
"""

from compacting import system
from splitbrain import Fault, Request, Test, verify

# thread: the client that sends the request (0 is c0).
TEST = Test(
    system=system,
    workload="read_write",
    seed=1,
    clients=3,
    time="1.232987161s",
    options=(("bug", "compaction"),),
    date="2027-01-03",
    schedule=[
        Fault(
            family="admin",
            at="1.209550742s",
            lasts="834.673896ms",
            on="one",
            type="compact",
        ),
    ],
    requests=[
        Request("write", "x", 1, thread=1, at=0),
        Request("write", "x", 2, thread=0, at="11.430454ms"),
        Request("read", "x", thread=2, at="1.231731467s"),
    ],
)

ORIGINAL = Test(
    system=system,
    workload="read_write",
    seed=1,
    faults="admin",
    time="5s",
    options=(("bug", "compaction"),),
    date="2027-01-03",
)


def test_stale_read_or_lost_write() -> None:
    verify(
        TEST,
        kept_for="linearizable: stale read or lost write",
        recorded_on="x86_64",
    )


def test_stale_read_or_lost_write_in_the_original_run() -> None:
    # The original run, before shrinking. It depends less on the server's exact timing.
    # To confirm a fix, also search again:
    #   splitbrain run compacting:system --faults admin --seed 1 --time 5s --option bug=compaction --date 2027-01-03 --until-failure
    verify(
        ORIGINAL,
        kept_for="linearizable: stale read or lost write",
        recorded_on="x86_64",
    )
