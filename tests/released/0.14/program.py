"""Opens the stored runs of 0.14, and uses the public names that it added."""

from pathlib import Path

import splitbrain
from splitbrain import Admin, Choice, Lines, Outline, Plan, WalkStep

HERE = Path(__file__).parent

for run in sorted((HERE / "runs").iterdir()):
    print(run.name, len(splitbrain.load(run)), splitbrain.check(run).grade)
for row in splitbrain.campaign_results("nightly", runs_dir=HERE / "campaigns").itertuples():
    print((row.system, row.seed, row.verdict))
print(splitbrain.check(HERE / "histories" / "unresolved.jsonl").grade)

print(Admin("MOVE {key} {other.name}", done="SETTLED", group="master", other_group="shard").done)
print(Choice("on", "off").default)
print(Lines(write="SET {key} {value}", read="GET {key}", join="JOIN {name}", leave="LEAVE {name}").leave)

steps = [WalkStep("heal, isolate actor, requests 2, watch election, wait")] * 3
print(splitbrain.run("paxos", seed=2, plan=Plan([], Outline("3s"), steps=steps), diagnose=False).grade)
