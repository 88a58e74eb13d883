"""Not linearizable: stale read on key "x" (and 1 more violation).

c1 read x = null at 0.164 s, expected 1 (already acknowledged: write of 1 by c0 at 0.151
  s)
  c0  write 1  ok    0.140–0.151 s
> c1  read     null  0.160–0.164 s
Active faults: partition {s1} / {s2, vs} (0.062–0.147 s).

Key events:
     ms  node     event                              effect
   62.0  nemesis  partition {s1} / {s2, vs}
  145.8  c0 → s1  Request write x value=1            x = 1; sends Reply output=null
  145.8  s1       invariant accepted-first broken: the primary s1 responded before its
                    backup had accepted the request
  145.8  s1 → s2  dropped Forward request=(0, write, x, 1, null) view=2 sequence=1
  147.0  nemesis  end of partition {s1} / {s2, vs}
  150.7  c0       write x = 1: ok
  153.5  vs → s1  ViewReply view=(3, (s2, 0), null)  primary → idle; x: 1 → unset
  153.9  vs → s2  ViewReply view=(3, (s2, 0), null)  backup → primary
  162.9  c1 → s2  Request read x                     sends Reply output=null
> 164.1  c1       read x: null
Required faults: partition at 62.0 ms
Point of no return: 150.7 ms
"""

from splitbrain import Fault, Request, Test, verify
from splitbrain.systems.primary_backup import system

# thread: the client that sends the request (0 is c0).
TEST = Test(
    system=system,
    workload="register",
    seed=10,
    bug="no-backup-ack",
    servers=2,
    clients=2,
    keys=1,
    time="170ms",
    fail_on="linearizable",
    schedule=[
        Fault(
            family="partition",
            at="62ms",
            lasts="85ms",
            on="primaries",
            shape="isolate",
        ),
    ],
    requests=[
        Request("write", "x", 1, thread=0, at="140ms"),
        Request("read", "x", thread=1, at="160ms"),
    ],
)


def test_stale_read() -> None:
    verify(TEST, kept_for="linearizable: stale read")
