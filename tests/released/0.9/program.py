"""Opens the stored runs of 0.9, and uses the public names that it added."""

from pathlib import Path

import splitbrain
from splitbrain import Adapter, Fault, Process, System, Test, store

HERE = Path(__file__).parent

for run in sorted((HERE / "runs").iterdir()):
    print(run.name, len(splitbrain.load(run)), splitbrain.check(run).grade)
for row in splitbrain.campaign_results(HERE / "campaigns/nightly").itertuples():
    print((row.seed, row.verdict, row.mode, row.fail_on))
print([splitbrain.check(HERE / "histories/initial.jsonl", initial=value).grade for value in (7, 8)])

client = Process(command="kv {endpoint} {client}", write="put {key} {value}", read="get {key}", unknown="timeout")
print(isinstance(store("kvd {endpoint} {peers}", port=7000, client=client), System), Adapter.__name__)
print(Fault(family="partition", at="1s", lasts="1s", reject=True).reject)

test = Test("primary_backup", mode="simulated", fail_on="linearizable", faults="partition,kill", seed=6)
result = splitbrain.run(test)
print(test.mode, test.fail_on, result.grade)
