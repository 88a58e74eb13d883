import os
import subprocess
import sys

import pytest

CODE = """
from random import Random
from splitbrain.nemesis.cluster.state import ClusterState
from splitbrain.nemesis.injection.targets import resolve
from splitbrain.nemesis.planning.schedule import plan
from splitbrain.systems.system import FaultModel, Tolerance
groups = {f"s{i}": "servers" for i in range(5)}
model = FaultModel({"servers": Tolerance(2, 2)}, None, "")
cluster = ClusterState(groups, ("c0", "c1", "c2"), frozenset(groups), frozenset({"s1"}), {"s2": "primary"}, "s3")
for seed in range(100):
    for fault in plan("swarm", model=model, groups=groups, messages=("Ping",), duration=10**9, random=Random(seed)):
        print(resolve(fault, cluster, model, Random(seed)))
"""


@pytest.mark.slow
def test_plans_and_targets_do_not_depend_on_the_hash_seed() -> None:
    printed = {
        subprocess.run(
            [sys.executable, "-c", CODE],
            env={**os.environ, "PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for seed in ("1", "2")
    }
    assert len(printed) == 1
    assert len(printed.pop().splitlines()) > 500
