"""Failures are sorted by cause, and what needs attention comes first."""

import pytest
from msgspec.structs import replace

from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.failure_groups import failure_groups_of
from splitbrain.bench.campaign.grouping.signature import FailureSignature
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.campaign.output.terminal import table, totals
from splitbrain.reports.model.migration import failure_name


def row(seed: int, grade: str = "invalid", cause: str = "a", operations: int = 10, system: str = "raft") -> ResultRow:
    return ResultRow(
        number=seed,
        system=system,
        workload="kv",
        faults="swarm",
        seed=seed,
        grade=grade,
        cause="" if grade == "valid" else cause,
        operations=operations,
    )


@pytest.mark.parametrize(
    ("grade", "cause", "known"),
    [
        ("invalid", "linearizable: value nobody wrote, of read", "raft: value nobody wrote"),
        ("invalid", "linearizable: value nobody wrote, of read", "raft: value never written"),
        ("invalid", "linearizable: value nobody wrote, of read", "linearizable: value nobody wrote, of get"),
        ("invalid", "liveness: client … no get succeeded within … s", "*no get succeeded within*"),
        ("vacuous", "vacuous: too few operations succeeded under faults", "vacuous: too few*"),
        ("vacuous", "vacuous: too few operations succeeded under faults", "raft: inconclusive: too few*"),
        ("inert", "inert: … faults were planned, but none had an effect", "no fault had an effect"),
    ],
)
def test_known_patterns_match_names_and_causes(grade: str, cause: str, known: str) -> None:
    tally = Tally(known=[known])
    tally.add(replace(row(0, grade, cause), failure=failure_name(cause) if grade == "invalid" else ""))
    tally.add(row(1, grade, "other"))
    assert [group.known for group in tally.buckets.values()] == [True, False]


def test_inconclusive_grades_share_a_column() -> None:
    tally = Tally()
    for seed, grade in enumerate(("vacuous", "inert", "unknown", "valid", "timed out")):
        tally.add(row(seed, grade))
    counts = dict(zip(*(cells[3:] for cells in table(tally)), strict=True))
    assert counts == {"valid": "1", "invalid": "-", "crashed": "-", "inconclusive": "3", "timed out": "1"}


def test_the_easiest_examples_are_kept() -> None:
    tally = Tally(keep=2)
    firsts = [tally.add(each) is not None for each in (row(4), row(3, operations=20), row(2), row(1, operations=30))]
    (group,) = tally.sorted()
    assert firsts == [True, False, False, False]
    assert (group.count, [each.seed for each in group.examples]) == (4, [2, 4])


def test_a_run_that_can_be_shrunk_is_a_better_example_than_one_in_real_time() -> None:
    tally = Tally()
    tally.add(replace(row(0, operations=5), world="local", directory="38da9ea0bfd1"))
    tally.add(row(1, operations=500))
    assert [group.examples[0].seed for group in tally.sorted()] == [1]


def test_the_warnings_of_runs_that_pass_are_shown() -> None:
    tally = Tally()
    tally.add(row(0, "valid"))
    for seed, grade in ((3, "valid"), (1, "invalid"), (2, "valid")):
        tally.add(replace(row(seed, grade), run_warnings=(f"{seed} reads were too quick",)))
    assert [line.text for line in totals(tally)] == [
        "warning: raft, seed 2: 2 reads were too quick (1 other passing run also had it)"
    ]
    assert tally.passing_examples["raft"].seed == 2


def test_each_distinct_warning_names_its_saved_run() -> None:
    tally = Tally()
    tally.add(replace(row(0, "valid"), run_warnings=("n1 is slow",)))
    tally.add(replace(row(1, "valid"), run_warnings=("n2 is slow", "a storm"), warning_dir="runs/warnings/b"))
    assert [line.text for line in totals(tally)] == [
        "warning: raft, seed 1: a storm; saved in runs/warnings/b",
        "warning: raft, seed 1: n2 is slow (1 other passing run also had it); saved in runs/warnings/b",
    ]


def test_new_failures_are_listed_first_and_known_failures_last() -> None:
    tally = Tally(
        before={FailureSignature.of(row(0, cause=each)).key for each in ("old", "often")}, known=["raft: known*"]
    )
    rows = [
        *(row(seed, cause="often") for seed in range(3)),
        row(3, cause="known: …"),
        row(4, cause="old"),
        row(5, "inert", "inert: …"),
        row(6, cause="new"),
        row(7, "valid"),
    ]
    for each in rows:
        tally.add(each)
    assert [group.signature.cause for group in tally.sorted()] == ["new", "inert: …", "often", "old", "known: …"]
    assert tally.failures == 5
    assert tally.count == 8


def test_equal_failures_of_two_systems_form_separate_groups() -> None:
    tally = Tally()
    tally.add(row(0))
    tally.add(row(0, system="paxos"))
    assert len(list(tally.sorted())) == 2


def test_known_failures_do_not_count_for_the_exit_code() -> None:
    tally = Tally(known=["a", "inert: *"])
    tally.add(row(0))
    tally.add(row(1, "inert", "inert: 2 faults"))
    assert set(tally.exit_codes) == {0}
    tally.add(row(2, "unknown", "b"))
    assert set(tally.exit_codes) == {0, 2}


def test_inconclusive_runs_are_grouped_by_reason_code() -> None:
    tally = Tally()
    for seed, (code, text) in enumerate([("no-write", "one"), ("no-write", "two"), ("few-successes", "one")]):
        tally.add(replace(row(seed, "vacuous", f"vacuous: {text}"), reason_code=code))
    groups = failure_groups_of(tally, lambda _: None)
    assert [(each.signature.origin.reason, each.count) for each in groups] == [("no-write", 2), ("few-successes", 1)]


def test_a_run_with_a_reason_code_matches_known_patterns_and_campaigns_without_codes() -> None:
    stored = row(0, "inert", "inert: … faults were planned, but none had an effect")
    today = row(1, "inert", "inert: … faults were planned, but none had an effect")
    tally = Tally(before=FailureSignature.of(stored).keys, known=[stored.cause])
    group = tally.add(replace(today, reason_code="no-fault-effect"))
    assert (group.known, group.is_old) == (True, True)


def test_unclear_responses_are_named_as_the_reason_for_no_verdict() -> None:
    tally = Tally()
    tally.add(replace(row(0, "unknown"), doubts=("unclear-response",)))
    assert tally.result().reason == "no verdict in 1 run of raft: some responses need a declaration"
