"""A cause is new, still there or gone since the last campaign. It is gone only if enough runs have looked."""

import json
import shutil
from itertools import combinations
from math import comb
from pathlib import Path

import pytest
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.campaign.job import Job, without_result
from splitbrain.bench.campaign.plan import Plan
from splitbrain.bench.campaign.previous import Counted, chance_of_none
from splitbrain.bench.campaign.tally import Tally
from splitbrain.bench.campaign.triage import triage_of
from splitbrain.bench.campaign.words import digest
from splitbrain.bench.cli import main

RAFT = Test("raft")
CAUSES = {"x": "linearizable: stale read, of get", "y": "linearizable: lost write, of get", "?": "inert: …", ".": ""}
GRADES = {"x": "invalid", "y": "invalid", "?": "inert", ".": "valid"}


def counted(outcomes: str, test: Test = RAFT, before: Counted | None = None, operations: int = 100) -> Counted:
    """A campaign with a run for each letter."""
    plan = Plan(tests=(Job(test=test),), seeds=len(outcomes))
    tally = Tally(before=before and before.tally.groups, variants=plan.variants)
    for job, letter in zip(plan.left(()), outcomes, strict=True):
        row = without_result(job, GRADES[letter], "")
        found_by = ("linearizable",) if letter.isalpha() else ()
        tally.add(replace(row, cause=CAUSES[letter], found_by=found_by, operations=operations))
    return Counted(Path("nowhere/nightly"), plan, tally)


def test_the_three_states() -> None:
    before = counted("xxxx??..")
    lines = [line.text for line in digest(triage_of(counted("y?" + "." * 20, before=before), before))]
    assert "1 × raft: lost write, new" in lines
    assert any(line.startswith("1 × raft: inert") and line.endswith(", still there") for line in lines)
    evidence = "The last campaign had it in 4 of 8 runs. Now 20 of 22 runs of the same tests passed."
    assert f"gone: raft: stale read. {evidence}" in lines


@pytest.mark.parametrize(
    ("earlier", "now", "looked", "is_gone"),
    [
        ("xxx", counted("..."), 3, True),
        ("x" + "." * 9, counted("." * 10), 10, False),
        ("x" + "." * 9, counted("." * 190), 190, True),
        ("xxx", counted("?" * 50 + "."), 1, False),
        ("xxx", counted("y" * 50), 0, False),
        ("xxx", counted("." * 50, Test("raft", faults="none")), 0, False),
        ("xxx", counted("." * 50, Test("raft", clients=1)), 0, False),
        ("xxx", counted("." * 50, Test("paxos")), 0, False),
        ("xxx", counted("." * 10, Test("raft", operations=2), operations=2), 10, False),
        ("xxx", counted("." * 10, Test("raft", planner=1, seed=500)), 10, True),
    ],
)
def test_only_passes_of_the_same_tests_show_that_it_is_gone(
    earlier: str, now: Counted, looked: int, is_gone: bool
) -> None:
    (absent,) = triage_of(now, counted(earlier)).absent
    assert (absent.looked, absent.is_gone) == (looked, is_gone)


def test_to_take_a_planted_bug_out_is_its_fix() -> None:
    before = counted("xxx", Test("raft", bug="reads-locally"))
    assert [each.is_gone for each in triage_of(counted("...."), before).absent] == [True]
    assert not triage_of(counted("x..."), before).absent


@pytest.mark.parametrize(("failures", "before", "now"), [(1, 4, 3), (3, 3, 3), (2, 5, 6), (2, 3, 0)])
def test_the_chance_is_that_of_all_ways_to_place_the_failures(failures: int, before: int, now: int) -> None:
    all_before = sum(max(places) < before for places in combinations(range(before + now), failures))
    assert chance_of_none(failures, before, now) == pytest.approx(all_before / comb(before + now, failures))


@pytest.mark.slow
def test_a_damaged_last_campaign_does_not_stop_the_next(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    command = ["campaign", "ping_pong", "--seeds", "1", "--runs-dir", str(tmp_path), "--json"]
    assert main.run(command) == 0
    (tmp_path / "ping_pong" / "results.jsonl").write_text("nonsense\n")
    capsys.readouterr()
    assert main.run(command) == 0
    printed = capsys.readouterr()
    assert "nothing is compared with the last campaign" in printed.err
    assert json.loads(printed.out)["not_seen"] == []


@pytest.mark.slow
def test_the_campaign_of_a_release_is_compared(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    released = Path(__file__).parents[2] / "released" / "0.4"

    def after_release(file: Path, *options: str) -> dict[str, list[dict[str, object]]]:
        runs = tmp_path / str(len(options))
        shutil.copytree(released / "campaign", runs / "contention")
        main.run(["campaign", str(file), "--runs-dir", str(runs), "--keep", "0", "--json", *options])
        return json.loads(capsys.readouterr().out)

    same = after_release(released / "contention.toml")
    assert [(cause["name"], cause["new"]) for cause in same["causes"]] == [("G2-item (write skew)", False)]
    assert same["not_seen"] == []
    fixed = tmp_path / "contention.toml"
    fixed.write_text((released / "contention.toml").read_text().replace("bug =", "# bug ="))
    (absent,) = after_release(fixed, "--seeds", "5")["not_seen"]
    assert (absent["count_before"], absent["runs_before"], absent["looked"], absent["gone"]) == (3, 4, 10, True)
