"""A solution that does not sync, or cannot start from half of a handler's writes, loses points."""

import sys
from pathlib import Path

import pytest
from lab_references import write_solution

from splitbrain.bench.labs.catalogue import bundled
from splitbrain.bench.labs.exam import Exam
from splitbrain.bench.labs.grading import score_case

RAFT_SOLUTION = Path(__file__).with_name("raft_solution.py")
SNAPSHOT = 'ctx.storage.put("checkpoint", (self.logged, self.store.snapshot()))'
DELETE = 'for key in ctx.storage.keys("log/"):\n            ctx.storage.delete(key)'
THEN = "\n        "
SYNC = f"{THEN}ctx.storage.sync()"


@pytest.fixture(autouse=True)
def _without_importer_afterwards(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "meta_path", sys.meta_path[:])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "name", "right", "wrong"),
    [
        ("exactly_once", "killed_between_writes", SNAPSHOT + THEN + DELETE, DELETE + THEN + SNAPSHOT),
        ("raft", "votes_are_synced", f"self.voted_for)){SYNC}", "self.voted_for))"),
        ("paxos", "acceptors_remember", f"acceptor.vote)){SYNC}", "acceptor.vote))"),
    ],
    ids=["exactly_once", "raft", "paxos"],
)
def test_a_changed_reference_fails_the_case(tmp_path: Path, lab: str, name: str, right: str, wrong: str) -> None:
    exam, folder = Exam(bundled(lab), trusted=True), write_solution(lab, tmp_path / "mine")
    number = [case.name for case in exam.cases].index(name) + 1
    assert score_case(exam, number, folder).reason == ""
    [file] = (each for each in folder.glob("*.py") if right in each.read_text())
    file.write_text(file.read_text().replace(right, wrong))
    assert score_case(exam, number, folder).points == 0


@pytest.mark.slow
@pytest.mark.parametrize("name", ["killed_while_compacting", "killed_while_catching_up"])
def test_a_raft_that_takes_leftover_entries_for_new_ones_fails(tmp_path: Path, name: str) -> None:
    exam = Exam(bundled("raft"), trusted=True)
    number = [case.name for case in exam.cases].index(name) + 1
    correct = RAFT_SOLUTION.read_text()
    loads_leftovers = correct.replace("if int(k[4:]) == self.last() + 1:", "if True:")
    for source, passes in ((loads_leftovers, False), (correct, True)):
        (tmp_path / "solution.py").write_text(source)
        assert bool(score_case(exam, number, tmp_path).points) == passes
