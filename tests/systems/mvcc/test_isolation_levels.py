"""The transactional workloads find the level that a store has, and the anomaly that each planted bug causes."""

import re
from pathlib import Path
from typing import Any

import pytest
from seed_search import SEEDS

from splitbrain import Test, check, run
from splitbrain.bench.cli.main import run as command
from splitbrain.checkers.transactions import IsolationVerdict, judge, transactions_of
from splitbrain.systems.mvcc.system import LEVELS

README = (Path(__file__).parents[3] / "systems" / "mvcc" / "README.md").read_text()
ANOMALIES = re.findall(r"\| `(\S+)` \| .* \| (.*) \|", README.partition("## Planted bugs")[2])
OF_RANGES = ("guards-rows-only", "scans-new-rows", "deletes-all-versions")


def verdict_of(seed: int, system: str = "mvcc", **given: Any) -> IsolationVerdict:
    return judge(transactions_of(run(Test(system=system, seed=seed, **given)).history))


@pytest.mark.slow_except("snapshot-rw")
@pytest.mark.parametrize("workload", ["append", "rw", "ranges"])
@pytest.mark.parametrize("isolation", LEVELS)
def test_each_setting_has_its_level_and_no_stronger_one(isolation: str, workload: str) -> None:
    found = verdict_of(1, workload=workload, options={"isolation": isolation}, faults="none", rate=1000, operations=400)
    assert found.strongest == LEVELS[isolation]


@pytest.mark.slow
@pytest.mark.parametrize(("bug", "anomaly"), ANOMALIES)
def test_each_bug_causes_the_anomaly_that_the_readme_names(bug: str, anomaly: str) -> None:
    runs = (verdict_of(seed, bug=bug, workload="ranges" if bug in OF_RANGES else "append") for seed in range(SEEDS))
    assert any(anomaly in each.title for found in runs for each in found.anomalies.values())


def test_replicas_that_respond_locally_show_a_long_fork() -> None:
    runs = (verdict_of(seed, "read_committed", workload="long_fork", rate=1000) for seed in range(SEEDS))
    assert any(each.also == "long fork" for found in runs for each in found.anomalies.values())


@pytest.mark.slow
def test_a_stored_run_is_checked_by_its_declared_level_and_a_file_strictly(tmp_path: Path) -> None:
    arguments = ["run", "mvcc", "--workload", "write_skew", "-o", "isolation=snapshot", "--seed", "1"]
    assert command([*arguments, "--runs-dir", str(tmp_path)]) == 0
    (history,) = tmp_path.glob("default/*/history.jsonl")
    assert check(history.parent).validity == "valid"
    (history.parent / "results.json").unlink()
    assert check(history.parent).reason == "no violation in the recorded history, but the run saved no results"
    assert check(history.rename(tmp_path / "alone.jsonl")).reason.endswith("serializable is violated (write skew)")
