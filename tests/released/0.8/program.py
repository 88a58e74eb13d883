"""Opens the stored runs of 0.8, and uses the public names that it added."""

from pathlib import Path

import splitbrain
from splitbrain import Command, Http, Lines, Redis, Response, System, store

HERE = Path(__file__).parent

for run in sorted((HERE / "runs").iterdir()):
    print(run.name, len(splitbrain.load(run)), splitbrain.check(run).grade)
for row in splitbrain.campaign_results(HERE / "nights/nightly").itertuples():
    print((row.seed, row.grade, row.verdict, row.reason_code, row.origin and row.origin.finder))
print([splitbrain.check(HERE / "histories/pops.jsonl", model).grade for model in ("stack", "priority-queue")])

clients = [
    Http(write="PUT /kv/{key} {value}", read="GET /kv/{key}", value="data.value", missing=404, not_leader=409),
    Redis(),
    Lines(write="SET {key} {value}", read="GET {key}", ok="OK", value="VALUE {value}", missing="NONE"),
    Command(write="kvctl {endpoint} put {key} {value}", read="kvctl {endpoint} get {key}", missing="not found"),
]
print([isinstance(store("kvd {endpoint} {peers}", port=7000, client=each), System) for each in clients])
print(Response('{"value": 1}', status=200).json())
