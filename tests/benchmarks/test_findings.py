"""What was found in databases is found in the histories that were kept of it."""

import gzip
import re
from pathlib import Path

import pytest
from cases import CASES

from splitbrain import Budget, load
from splitbrain.bench.definition.catalogue import workload
from splitbrain.checkers.verdict import Validity
from splitbrain.nemesis.schedule_file import load_schedule

ROOT = Path(__file__).resolve().parents[2]
STORED = sorted((ROOT / "tests" / "findings").glob("*.jsonl.gz"))


@pytest.mark.slow_except("galera-crash-unflushed.jsonl.gz")
@pytest.mark.parametrize("path", STORED, ids=lambda path: path.name)
def test_recorded_findings_reproduce(path: Path, tmp_path: Path) -> None:
    [case] = [case for case in CASES if f"{case.name}.jsonl.gz" == path.name]
    assert case.finds
    history = tmp_path / "history.jsonl"
    history.write_bytes(gzip.decompress(path.read_bytes()))
    verdicts = [
        checker.check(load(history), Budget())
        for checker in workload(case.arguments.get("workload", "register")).checkers
    ]
    assert any(verdict.validity is Validity.INVALID for verdict in verdicts)


def test_each_report_runs_its_own_plan_and_names_only_files_that_exist() -> None:
    plans = sorted(ROOT.glob("benchmarks/findings/*/plan.json"))
    assert plans
    for plan in plans:
        assert load_schedule(plan)
        report = plan.with_name("README.md").read_text()
        named = {ROOT / path for path in re.findall(r"benchmarks/[\w/-]+\.\w+", report)}
        assert plan in named
        assert all(path.exists() for path in named), plan
