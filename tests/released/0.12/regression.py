"""Not linearizable: lost write on key "z".

c1 read z = null at 0.885 s, expected 101 (already acknowledged: write of 101 by c0 at
  0.202 s)
  c0  write 101  ok    0.200000–0.202013 s
> c1  read       null  0.884630–0.885483 s
Faults during or between these operations: power n1 (0.248–0.348 s).

Key events:
     ms  node     event
  200.0  c0 → n1  write z = 101 at server.py:33
  200.5  n1       write new, 3 bytes at offset 0: 101 at server.py:28
  200.5  n1       sync new (takes 1.22 ms) at server.py:19
  201.7  n1       rename new → z at server.py:30
  202.0  n1 → c0  write z = 101: ok at server.py:33
  248.3  nemesis  power failure n1 (unsynced changes of n1/z (rename new → z) lost)
  348.3  nemesis  restart n1 at server.py:13
> 885.5  n1 → c1  read z: null at server.py:42
Required faults: power at 248.3 ms
Directory not synced: the power failure undid `rename new → z` on n1
Value 101 at the acknowledgement: file synced by n1, but not its directory
"""

from renaming import system
from splitbrain import Fault, Request, Test, verify

# unit: the fault's ID, which seeds its random choices.
# thread: the client that sends the request (0 is c0).
TEST = Test(
    system=system,
    workload="read_write",
    seed=1,
    clients=2,
    time="988.45082ms",
    options=(("bug", "rename"),),
    heal_on_violation=True,
    date="2027-01-05",
    schedule=[
        Fault(unit=0, family="power", at="248.305856ms", lasts="100ms", delay="1000ns"),
    ],
    requests=[
        Request("write", "z", 101, thread=0, at="200ms"),
        Request("read", "z", thread=1, at="884.629691ms"),
    ],
)


def test_lost_write() -> None:
    verify(TEST, kept_for="linearizable: lost write", recorded_on="x86_64")
