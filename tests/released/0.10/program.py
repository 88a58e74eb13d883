"""Opens the stored runs of 0.10, and uses the public names that it added."""

from pathlib import Path

import splitbrain
from splitbrain import Request, Test, Tolerance

HERE = Path(__file__).parent

for run in sorted((HERE / "runs").iterdir()):
    print(run.name, len(splitbrain.load(run)), splitbrain.check(run).grade)
for row in splitbrain.campaign_results("nightly", runs_dir=HERE / "campaigns").itertuples():
    print((row.system, row.seed, row.verdict))
print(splitbrain.check(HERE / "histories/equal-timestamps.jsonl").grade)
print(Tolerance(power=1, watchdog=True).watchdog)

for pause in (0, "80ms"):
    requests = [
        Request("txn", input=[["r", 0, None], ["append", 1, 1]], thread=0, at=0, pause=pause),
        Request("txn", input=[["r", 1, None], ["append", 0, 1]], thread=1, at="30ms"),
    ]
    test = Test("mvcc", workload="append", bug="guards-writes-only", faults="none", seed=1, requests=requests)
    print(pause, splitbrain.run(test).grade)

result = splitbrain.run(Test("mvcc", workload="append", seed=1))
print(result.grade)
