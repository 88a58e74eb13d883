"""Not linearizable: lost write on key "y".

c0 read y = null at 0.374 s, expected 1 (already acknowledged: write of 1 by c1 at 0.016
  s)
  c1  write 1  ok    0.000–0.016 s
> c0  read     null  0.373–0.374 s
Faults during or between these operations: power n1 (0.001–0.169 s).

Key events:
     ms  node     event
    0.0  c1 → n1  write y = 1
    0.8  n1       write log, 7 bytes at offset 0: \\ny 1 .\\n
    0.8  n1       interrupted sync log (hangs from here on)
   15.9  n1 → c1  write y = 1: ok
   68.8  nemesis  power failure n1 (unsynced changes of n1/log (1 sector; 7 zeros at its
                    end) lost)
  168.8  nemesis  restart n1
  372.6  c0 → n1  read y
> 373.6  n1 → c0  read y: null
Crash point: n1 lost power before it synced `log`
Required faults: power at 68.8 ms
Value 1 at the acknowledgement: synced by no server
"""

from log_store import system
from splitbrain import Aim, Fault, Outline, Plan, Request, Test, Trigger, verify

# thread: the client that sends the request (0 is c0).
# aim: crash-point injection. The run repeats the `moves` to reach rarely executed code,
#   and injects up to `most` faults before file changes (`at_changes`) and syncs
#   (`at_syncs`).
# blamed: the crash points to which reruns traced the failure.
TEST = Test(
    system=system,
    workload="read_write",
    seed=2,
    mode="simulated",
    network="loopback",
    clients=2,
    time="405.32495ms",
    rate=50,
    heal_on_violation=True,
    date="2027-01-02",
    schedule=[
        Fault(
            family="power",
            at=Trigger(moment="point", type="sync log", node="n1"),
            lasts="168ms",
            rate=1.0,
            delay="68ms",
        ),
    ],
    requests=[
        Request("write", "y", 1, thread=1, at=0),
        Request("read", "y", thread=0, at="372.603474ms"),
    ],
)

ORIGINAL = Test(
    system=system,
    workload="read_write",
    seed=2,
    faults="power",
    mode="simulated",
    network="loopback",
    rate=50,
    plan=Plan(
        faults=(),
        outline=Outline(time="30s"),
        aim=Aim(
            moves=("burst", "blackout"),
            at_changes=None,
            at_syncs="power",
            most=1,
            only=("sync log",),
            blamed=("sync log",),
        ),
    ),
    heal_on_violation=True,
    date="2027-01-02",
)


def test_lost_write() -> None:
    verify(TEST, kept_for="linearizable: lost write", recorded_on="x86_64")


def test_lost_write_in_the_original_run() -> None:
    # The original run, before shrinking. It depends less on the server's exact timing.
    # To confirm a fix, also search again:
    #   splitbrain run log_store:system --faults power --mode simulated --seed 2 --date 2027-01-02 --until-failure
    verify(ORIGINAL, kept_for="linearizable: lost write", recorded_on="x86_64")
