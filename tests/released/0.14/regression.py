"""1 of 2 keys not linearizable; first: lost write on key "z".

c2 read z = null at 1.182 s, expected 102 (already acknowledged: write of 102 by c1 at
  0.003 s)
  c1  write 102  ok    0.000–0.003 s
> c2  read       null  1.181–1.182 s
Faults during or between these operations: admin compact on n1 (0.510–0.520 s); kill n1
  (0.530–1.098 s).

Key events:
      ms  node     event
     0.0  c1 → n1  write z = 102 at server.py:38
     2.3  n1       write log, 6 bytes at offset 6: z=102\\n
     2.3  n1       sync log (takes 209 µs) at server.py:37
     2.7  n1 → c1  write z = 102: ok at server.py:38
   509.9  nemesis  admin compact on n1: ok ('OK kept 1 keys')
   511.0  n1       rename log.new → log at server.py:23
   529.9  nemesis  kill n1
  1097.9  nemesis  restart n1 at server.py:14
> 1182.0  n1 → c2  read z: null at server.py:30
Required faults: admin.compact at 509.9 ms, kill at 529.9 ms
Timing: some of these faults may matter only because they shift later events
Value 102 at the acknowledgement: synced by n1
"""

from administered import system
from splitbrain import Fault, Request, Test, verify

# thread: the client that sends the request (0 is c0).
TEST = Test(
    system=system,
    workload="read_write",
    seed=1,
    clients=3,
    time="1.105624915s",
    rate=100,
    options=(("bug", "compaction"),),
    date="2027-01-10",
    schedule=[
        Fault(family="admin", at="509.907086ms", lasts="10ms", type="compact"),
        Fault(family="kill", at="529.907086ms", lasts="568.020003ms"),
    ],
    requests=[
        Request("write", "y", 101, thread=0, at=0),
        Request("write", "z", 102, thread=1, at=0),
        Request("read", "z", thread=2),
    ],
)


def test_lost_write() -> None:
    verify(
        TEST,
        kept_for="linearizable: lost write",
        recorded_by="0.14 on Python 3.15",
        original=ORIGINAL,
        needs=("admin.compact",),
        recorded_on="x86_64",
    )


# The run before shrinking, which depends less on exact timing. To search further:
#   splitbrain run administered:system --faults compact.json --seed 1 --time 1s --rate 100 --option bug=compaction --date 2027-01-10 --until-failure
ORIGINAL = Test(
    system=system,
    workload="read_write",
    seed=1,
    time="1s",
    rate=100,
    options=(("bug", "compaction"),),
    date="2027-01-10",
    schedule=[
        Fault(family="pause", at="100ms", lasts="200ms"),
        Fault(family="admin", at="500ms", lasts="10ms", type="compact"),
        Fault(family="kill", at="520ms", lasts="1s"),
    ],
)
