"""Opens the stored runs of 0.12, and uses the public names that it added."""

from pathlib import Path

import splitbrain
from splitbrain import Adapter, Recorder, Test

HERE = Path(__file__).parent

for run in sorted((HERE / "runs").iterdir()):
    print(run.name, len(splitbrain.load(run)), splitbrain.check(run).grade)
for row in splitbrain.campaign_results("nightly", runs_dir=HERE / "campaigns").itertuples():
    print((row.system, row.seed, row.verdict))
print(list(Adapter.fail_on_log), list(Adapter.ignore_in_log))


class Flaky:
    def __init__(self):
        self.values = {}

    def put(self, key, value):
        self.values[key] = value
        if value == 2:
            raise OverflowError

    def get(self, key):
        return self.values.get(key)


flaky = Recorder(Flaky(), keyed=True, unknown=OverflowError, shake=False)
flaky.put("a", 1)
try:
    flaky.put("a", 2)
except OverflowError:
    print(flaky.get("a"))
flaky.verify(allow_open=True)

result = splitbrain.run(Test("paxos", seed=2, operations=20))
print(result.grade)
