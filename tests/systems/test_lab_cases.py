"""The bundled systems pass the cases of their labs, and each planted bug fails one.

`python benchmarks/detection/labs.py bugs` records the case and the seed for each bug.
"""

import json
from pathlib import Path

import pytest

from splitbrain import run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.labs.grading import failure_reason
from splitbrain.bench.labs.lab import LABS, Case, cases_of

CAUGHT = json.loads(Path(__file__).with_name("caught_by_cases.json").read_text())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "case"),
    [
        pytest.param(system, case, id=f"{system}:{case.name}")
        for system in (*LABS, "sharded_raft", "transactions_raft")
        for case in cases_of(system.removesuffix("_raft"))
    ],
)
def test_the_reference_passes_with_its_invariants(system: str, case: Case) -> None:
    name = system if case.part.name in LABS else f"lab_references:{case.part.name}"
    assert failure_reason(run(case.test(name, seed=1))) == ""


@pytest.mark.parametrize("lab", LABS)
def test_the_manual_has_the_cases_and_the_points(lab: str) -> None:
    page = (Path(__file__).parents[2] / "systems/TEACHING.md").read_text()
    [row] = (line for line in page.splitlines() if line.startswith(f"| `{lab}` |"))
    assert row.endswith(f"| {len(cases_of(lab))} | {sum(case.points for case in cases_of(lab))} |")


@pytest.mark.slow
@pytest.mark.parametrize(("lab", "bug"), [(lab, bug) for lab in LABS for bug in catalogue.system(lab).bugs])
def test_each_planted_bug_fails_a_case_without_invariants(lab: str, bug: str) -> None:
    name, _, seed = CAUGHT.get(f"{lab}:{bug}", ":1").partition(":")
    recorded_first = sorted(cases_of(lab), key=lambda case: case.name != name)
    tests = (case.test(f"lab_references:{case.part.name}", int(seed), bug) for case in recorded_first)
    assert any(failure_reason(run(test)) for test in tests)
