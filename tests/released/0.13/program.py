"""Opens the stored runs of 0.13, and uses the public names that it added."""

from pathlib import Path

import splitbrain
from splitbrain import CombinedStep, Http, NarrowStep, Outline, Plan, Test, Tolerance

HERE = Path(__file__).parent

for run in sorted((HERE / "runs").iterdir()):
    print(run.name, len(splitbrain.load(run)), splitbrain.check(run).grade)
for row in splitbrain.campaign_results("nightly", runs_dir=HERE / "campaigns").itertuples():
    print((row.system, row.seed, row.verdict))

tolerance = Tolerance(kill=1, disk_errors=False, clock_jumps=None)
print(tolerance.disk_errors, tolerance.clock_jumps)
print(Http(write="PUT /kv/{key}?id={id} {value}", read="GET /kv/{key}", retry=True).retry)

combined = Plan([], Outline("3s"), combined=[CombinedStep("catch-up", "pause", "promote", seed=1)])
narrow = Plan([], Outline("3s"), narrow=[NarrowStep(seed=1, change="bridge", races=True)])
for plan in (combined, narrow, None):
    result = splitbrain.run(Test("paxos", seed=2, plan=plan, planner=11), diagnose=False)
    print(result.grade)
