"""Which runs and reruns keep a command from passing. tests/conformance/commands/ has the cases with real servers."""

from pathlib import Path

import pytest
from made_up_runs import STORE, MadeUpRuns

from splitbrain import Request, verify
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.campaign.tracking.triage import Triage
from splitbrain.bench.cli.series import Series
from splitbrain.bench.definition import catalogue
from splitbrain.bench.exit_codes import INVALID, NOT_A_PASS, VALID

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def row(number, code):
    grade = "inert" if code else "valid"
    return ResultRow(number=number, system="raft", workload="kv", faults="", seed=number, grade=grade, reason_code=code)


def campaign_with_known(name):
    Path("night.toml").write_text(f'known = ["{name}"]\n[[tests]]\nsystem = "{STORE}"\nmode = "simulated"\n')
    return "campaign night.toml --seeds 2 --seed 1 --keep 1"


@pytest.mark.parametrize(
    ("codes", "exit_code"),
    [
        (["", "no-fault-effect"], VALID),
        (["", "", "no-operation-under-faults", "no-partition-tested"], VALID),
        (["", "no-fault-effect", "no-fault-effect"], NOT_A_PASS),
        (["no-fault-effect"], NOT_A_PASS),
        ([""] * 9 + ["stopped-serving"], NOT_A_PASS),
        ([""] * 9 + ["skipped-time"], NOT_A_PASS),
    ],
)
def test_a_series_tolerates_only_a_few_runs_with_untested_faults(codes, exit_code):
    series = Series("raft", Path("runs"), len(codes), until_failure=False)
    for number, code in enumerate(codes):
        series.on_result(row(number, code))
    assert series.exit_code == exit_code


@pytest.mark.parametrize(("code", "exit_code"), [("no-fault-effect", VALID), ("disk-stall-exit", NOT_A_PASS)])
def test_the_unconfirmed_failure_of_a_rerun_counts(code, exit_code):
    tally = Tally()
    tally.add_rerun(row(-1, code))
    assert Triage(tally).exit_code == exit_code


@pytest.mark.slow
def test_a_known_failure_does_not_hide_an_unconfirmed_one(monkeypatch, cli):
    MadeUpRuns(monkeypatch, lambda had: "lost write" if "idle" in had else "crash")
    assert "fails only with skipped time" in cli(campaign_with_known("crash*"), expect=NOT_A_PASS).stdout


@pytest.mark.slow
@pytest.mark.parametrize(("outcome", "exit_code"), [("crash", VALID), ("crash and lost write", INVALID)])
def test_a_known_crash_does_not_hide_a_violation_of_the_same_run(outcome, exit_code, monkeypatch, cli):
    MadeUpRuns(monkeypatch, lambda had: outcome)
    printed = cli(campaign_with_known("crash*"), expect=exit_code).stdout
    assert ("lost write" in printed) == (exit_code == INVALID)


@pytest.mark.slow
def test_a_shrink_attempt_of_a_known_failure_must_not_hang(monkeypatch, cli):
    phases = []
    MadeUpRuns(monkeypatch, lambda had: "hang" if phases[-1] == "trial" else "lost write", phases.append)
    assert "--no-shrink" in cli(f"{campaign_with_known('lost write')} --shrink", expect=NOT_A_PASS).stdout
    cli(f"{campaign_with_known('lost write')} --no-shrink", expect=VALID)


def test_a_variant_of_a_regression_test_must_not_hang(monkeypatch):
    made = MadeUpRuns(monkeypatch, lambda had: "hang" if made.runs else "valid")
    with pytest.raises(AssertionError, match=r"^INCONCLUSIVE.*`kept_for`"):
        verify(STORE, mode="simulated", requests=[Request("read", "x", thread=0)], kept_for="linearizable: lost write")


def test_each_built_in_external_system_declares_expiry():
    systems = [system for system in map(catalogue.system, catalogue.PROGRAMS) if system.database or system.program]
    assert len(systems) > 10
    assert [each.name for each in systems if any(t.expiry is None for t in each.fault_model.groups.values())] == []


def test_a_compose_service_overrides_the_top_level_expiry():
    Path("tests").mkdir()
    Path("tests/parallel_driver_up").write_text("#!/bin/sh\ntrue\n")
    Path("tests/parallel_driver_up").chmod(0o755)
    Path("compose.yaml").write_text(
        """
        services:
          cache: {image: debian, command: sleep 1000, x-splitbrain: {expiry: true}}
          ledger: {image: debian, command: sleep 1000}
        x-splitbrain: {expiry: false}
        """
    )
    groups = catalogue.system("compose.yaml", "simulated").fault_model.groups
    assert {name: tolerance.expiry for name, tolerance in groups.items()} == {"cache": True, "ledger": False}
