"""Not linearizable: lost write on key "x".

c1 read x = "12 17 22 32 " at 0.895 s, expected "12 17 22 27 32 " or "17 12 22 27 32 "
  (already acknowledged: append of "27 " by c4 at 0.014 s)
  c1  append "12 "  ok              0.004620–0.007391 s
  c2  append "17 "  ok              0.006981–0.008495 s
  c3  append "22 "  ok              0.010214–0.011898 s
  c4  append "27 "  ok              0.012451–0.013956 s
  c0  append "32 "  ok              0.016171–0.019145 s
> c1  get           "12 17 22 32 "  0.893497–0.894611 s
Faults during or between these operations: files.full n1 (0.013–0.015 s).

Key events:
     ms  node     event
   12.5  c4 → n1  append "27 " on x at server.py:45
   12.9  nemesis  files.full n1
   14.0  n1 → c4  append "27 " on x: ok at server.py:45
   14.9  nemesis  end of files.full n1
   19.1  n1 → c0  append "32 " on x: ok at server.py:57
  793.5  nemesis  restart n1 after its disk errors
  893.5  c1 → n1  get x at server.py:53
> 894.6  n1 → c1  get x: "12 17 22 32 " at server.py:53
Crash point: n1 was hit by files.full before it wrote to `log`
Required faults: files.full at 12.9 ms
"""

from retrying import system
from splitbrain import CombinedStep, Fault, Outline, Plan, Request, Test, Trigger, verify

# thread: the client that sends the request (0 is c0).
TEST = Test(
    system=system,
    workload="kv",
    seed=4,
    clients=5,
    time="793.496507ms",
    options=(("bug", "errors"),),
    heal_on_violation=True,
    date="2027-01-06",
    schedule=[
        Fault(
            family="files.full",
            at=Trigger(moment="point", type="write log", node="n1"),
            lasts="2ms",
            on="n1",
            rate=1.0,
        ),
    ],
    requests=[
        Request("append", "x", "12 ", thread=1, at="4.619926ms"),
        Request("append", "x", "17 ", thread=2, at="6.981341ms"),
        Request("append", "x", "22 ", thread=3, at="10.213615ms"),
        Request("append", "x", "27 ", thread=4, at="12.451002ms"),
        Request("append", "x", "32 ", thread=0, at="16.170544ms"),
        Request("get", "x", thread=1),
    ],
)


def test_lost_write() -> None:
    verify(
        TEST,
        kept_for="linearizable: lost write",
        original=ORIGINAL,
        recorded_on="x86_64",
    )


# The run before shrinking, which depends less on exact timing. To search further:
#   splitbrain run retrying:system --seed 4 --option bug=errors --date 2027-01-06 --until-failure
# combined: a walk. Each step provokes an `activity`, interrupts it with a `fault`, and
#   looks for damage. The fault `no jump` replaces a clock jump that the failure does
#   not need.
# planner: the version of the fault generator, pinned for later releases.
ORIGINAL = Test(
    system=system,
    workload="kv",
    seed=4,
    options=(("bug", "errors"),),
    plan=Plan(
        faults=(),
        outline=Outline(time="30s"),
        combined=[
            CombinedStep(
                activity="write",
                fault="disk error",
                sequel="read elsewhere",
                seed=3938657842,
                also=("no jump",),
            ),
        ],
    ),
    heal_on_violation=True,
    date="2027-01-06",
    planner=11,
)
