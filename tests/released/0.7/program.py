"""Uses what is new in the public API of 0.7."""

from pathlib import Path

import splitbrain
from splitbrain import Request, Scene, Stalls, Tolerance

HERE = Path(__file__).parent

for run in sorted((HERE / "runs").iterdir()):
    print(run.name, len(splitbrain.load(run)), splitbrain.check(run).grade)
print(len(splitbrain.campaign_results(HERE / "nights/nightly")))
print(splitbrain.check(HERE / "histories/withdrawn-twice.jsonl", "ledger:account").grade)
print(Scene(writes=2).leaves, Stalls(shortest=10**7, longest=10**8).only, Tolerance(kill=1, zeros=False, deploy=True).zeros)

requests = [Request("write", "x", 1, at="1s", timeout="3s"), Request("read", "x")]
result = splitbrain.run("paxos", workload="register", seed=3, faults="none", fail_on="linearizable", requests=requests)
print(result.grade, result.history.operations[-1].output)
