"""Which runs and reruns keep a command from passing. tests/conformance/commands/ has the cases with real servers."""

from pathlib import Path

import pytest
from made_up_runs import STORE, MadeUpRuns

from splitbrain import Request, verify
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.campaign.tracking.triage import Triage
from splitbrain.bench.checking.runs.inconclusive import RULES
from splitbrain.bench.cli.series import Series
from splitbrain.bench.definition import catalogue
from splitbrain.bench.exit_codes import BAD_INPUT, INVALID, NOT_A_PASS, VALID
from splitbrain.reports.model import reason_codes
from splitbrain.reports.model.pass_rule import TOLERATED, permits_pass

pytestmark = pytest.mark.usefixtures("in_tmp_path")


MANUAL = Path(__file__).parents[2] / "docs" / "how-to" / "troubleshooting.md"


def row(number, code, **fields):
    fields = {"grade": "inert" if code else "valid", "reason_code": code} | fields
    return ResultRow(number=number, system="raft", workload="kv", faults="", seed=number, **fields)


def campaign_with_known(name):
    Path("night.toml").write_text(f'known = ["{name}"]\n[[tests]]\nsystem = "{STORE}"\nmode = "simulated"\n')
    return "campaign night.toml --seeds 2 --seed 1 --keep 1"


@pytest.mark.parametrize(
    ("grade", "code", "doubts", "is_tolerated"),
    [
        ("valid", "", (), True),
        ("inert", "no-fault-effect", (), True),
        ("vacuous", "no-success", (), True),
        ("unknown", "nothing-to-check", (), True),
        ("vacuous", "stopped-serving", (), True),
        ("unknown", "checker-limit", (), True),
        ("unknown", "overloaded", ("overloaded",), False),
        ("unknown", "checker-error", (), False),
        ("unknown", "skipped-time", (), False),
        *((grade, "full-moon", (), False) for grade in ("unknown", "vacuous", "inert")),
        *((grade, "", (), False) for grade in ("invalid", "crashed", "unknown", "interrupted", "died", "brand-new")),
        *((grade, "", (), False) for grade in ("vacuous", "inert")),
        ("unknown", "", ("lost-assertions",), False),
        ("invalid", "", ("overloaded",), False),
    ],
)
def test_only_listed_reasons_are_tolerated(grade, code, doubts, is_tolerated):
    assert permits_pass(row(0, code, grade=grade, doubts=doubts)) == is_tolerated


def test_every_reason_code_is_documented():
    constants = (code for name, code in vars(reason_codes).items() if name.isupper() and isinstance(code, str))
    codes = {*constants, *(code for _, code, _ in RULES), *TOLERATED}
    manual = MANUAL.read_text()
    assert [code for code in sorted(codes) if f"`{code}`" not in manual] == []


@pytest.mark.parametrize(
    ("fields", "known", "exit_code"),
    [
        ({"reason_code": "checker-limit"}, [], VALID),
        ({"reason_code": "full-moon"}, [], NOT_A_PASS),
        ({"reason_code": "skipped-time"}, ["*"], VALID),
        ({"reason_code": "checker-error", "doubts": ("checker-error",)}, ["*"], NOT_A_PASS),
    ],
)
def test_one_inconclusive_run_in_a_campaign(fields, known, exit_code):
    tally = Tally(known=known)
    for number in range(9):
        tally.add(row(number, ""))
    tally.add(row(9, "", grade="unknown", **fields))
    assert Triage(tally).exit_code == exit_code


@pytest.mark.parametrize(
    ("grade", "exit_code"),
    [("timed out", NOT_A_PASS), ("died", NOT_A_PASS), ("not started", BAD_INPUT), ("interrupted", VALID)],
)
def test_a_rerun_without_a_verdict(grade, exit_code):
    tally = Tally()
    tally.add(row(0, ""))
    tally.add_rerun(row(-1, "", grade=grade))
    assert Triage(tally).exit_code == exit_code


@pytest.mark.parametrize(
    ("codes", "exit_code"),
    [
        (["", "no-fault-effect"], VALID),
        ([""] * 8 + ["no-operation-under-faults", "few-successes"], VALID),
        ([""] * 7 + ["no-operation-under-faults", "no-partition-tested"], NOT_A_PASS),
        (["", "no-fault-effect", "no-fault-effect"], NOT_A_PASS),
        (["no-fault-effect"], NOT_A_PASS),
        ([""] * 9 + ["overloaded"], NOT_A_PASS),
        ([""] * 9 + ["skipped-time"], NOT_A_PASS),
        ([""] * 9 + ["full-moon"], NOT_A_PASS),
    ],
)
def test_a_series_and_a_campaign_have_the_same_quota(codes, exit_code):
    series = Series("raft", Path("runs"), len(codes), until_failure=False)
    for number, code in enumerate(codes):
        series.on_result(row(number, code))
    assert series.exit_code == Triage(series.tally).exit_code == exit_code


@pytest.mark.parametrize(("code", "exit_code"), [("no-fault-effect", VALID), ("disk-stall-exit", NOT_A_PASS)])
def test_the_unconfirmed_failure_of_a_rerun_counts(code, exit_code):
    tally = Tally()
    tally.add(row(0, ""))
    tally.add_rerun(row(-1, code))
    assert Triage(tally).exit_code == exit_code


@pytest.mark.slow
def test_a_known_failure_does_not_hide_an_unconfirmed_one(monkeypatch, cli):
    MadeUpRuns(monkeypatch, lambda had: "lost write" if "idle" in had else "crash")
    assert "after skipped time" in cli(campaign_with_known("crash*"), "--seeds=12", expect=NOT_A_PASS).stdout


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
