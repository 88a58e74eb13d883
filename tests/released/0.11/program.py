"""Opens the stored runs of 0.11, and uses the public names that it added."""

import asyncio
from pathlib import Path

import pandas

import splitbrain
from splitbrain import Http, Knob, Recorder, Test, Tls, Tolerance

HERE = Path(__file__).parent

for run in sorted((HERE / "runs").iterdir()):
    print(run.name, len(splitbrain.load(run)), splitbrain.check(run).grade)
for row in splitbrain.campaign_results("nightly", runs_dir=HERE / "campaigns").itertuples():
    print((row.system, row.seed, row.verdict))
print(splitbrain.check(HERE / "histories/recorded.jsonl").grade)

print(Tolerance(kill=1, expiry=True).expiry, Knob(default=1000, low=1, high=1000, off=-1).off)
print(Http(write="PUT /{key} {value}", read="GET /{key}", tls=Tls(server_name="kv")).tls.server_name)

calls = [
    {"who": 0, "op": "recall", "value": 1, "call": 0, "return": 30},
    {"who": 1, "op": "memorize", "value": 1, "call": 10, "return": 20},
]
verdict = splitbrain.check(pandas.DataFrame(calls), f={"memorize": "write", "recall": "read"}, fields={"process": "who"})
print(verdict.grade, list(verdict.linearization[None]))


async def exchange(jobs):
    return await asyncio.gather(jobs.get(), jobs.get(), jobs.put("a"), jobs.put("b"))


jobs = Recorder(asyncio.Queue())
print(asyncio.run(exchange(jobs)))
jobs.verify()

result = splitbrain.run(Test("paxos", seed=2, operations=20, options={"snapshot_lag": 0}))
print(result.grade)
