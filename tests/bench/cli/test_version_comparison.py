"""Comparing versions: the counts, the statistics, and the choice of programs."""

import sys
from types import SimpleNamespace

import pytest

from splitbrain.bench.campaign.grouping.versions import VersionTally, comparisons, fisher
from splitbrain.bench.checking.command_result import result_of
from splitbrain.bench.runtimes.adapters.programs import chosen_programs
from splitbrain.errors import UsageError
from splitbrain.reports.model.pass_rule import PlainOutcome
from splitbrain.systems.database import Program


@pytest.mark.parametrize(
    ("table", "p"), [((3, 1, 1, 3), 34 / 70), ((1, 9, 11, 3), 0.002759), ((0, 9, 0, 9), 1), ((2, 1, 0, 0), 1)]
)
def test_fishers_exact_test(table: tuple[int, int, int, int], p: float) -> None:
    assert fisher(VersionTally("a", *table[:2]), VersionTally("b", *table[2:])) == pytest.approx(p, rel=1e-3)


def test_more_versions_need_more_evidence() -> None:
    old, new = VersionTally("old", 4, 0), VersionTally("new", 0, 4)
    assert next(comparisons([old, new])).startswith("old and new differ, with 97.1% confidence")
    assert next(comparisons([old, new, VersionTally("next", 0, 4)])).startswith("These runs do not show")


def test_an_inconclusive_run_does_not_count_as_a_pass() -> None:
    tally = VersionTally("3.5.1")
    for grade, found_by in (("invalid", ["watch"]), ("valid", []), ("vacuous", []), ("crashed", ["crash"])):
        result = SimpleNamespace(grade=grade, found_by=found_by, record=None, directory=None)
        tally.add(result, ["watch"], is_passed=grade == "valid")
    assert str(tally) == "3.5.1: 1 of 2 runs (not counted: 1 inconclusive, 1 failed another check (crash))"


def test_either_program_of_an_upgrade_may_have_a_colon() -> None:
    programs = {"db": Program("")}
    old, new = chosen_programs(programs, {}, f"json:tool.py:{sys.executable}")
    assert (old["db"].endswith("json/tool.py"), new["db"]) == (True, sys.executable)
    for wrong in (sys.executable, f"{sys.executable}:", "./no.where:./nor:here", "other=a:b"):
        with pytest.raises(UsageError, match="--upgrade"):
            chosen_programs(programs, {}, wrong)


@pytest.mark.parametrize(
    ("grade", "code", "exit_code"),
    [("inert", "no-fault-effect", 0), ("unknown", "overloaded", 2), ("crashed", "", 1), ("not started", "", 254)],
)
def test_a_version_is_decided_like_a_series(grade, code, exit_code) -> None:
    tally = VersionTally("3.5.1")
    tally.add(SimpleNamespace(found_by=()), ["watch"], is_passed=True)
    if grade == "not started":
        tally.add_failed_start()
    else:
        result = SimpleNamespace(grade=grade, found_by=(), record=PlainOutcome(grade, code))
        tally.add(result, ["watch"], is_passed=False)
    assert result_of(tally.outcomes(0)).exit_code == exit_code
