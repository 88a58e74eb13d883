"""A store's server that leaves and returns: when it starts, and whether it catches up."""

from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import Fault, RunResult, UsageError, run
from splitbrain.reports.model.pass_rule import permits_pass

pytestmark = [pytest.mark.slow, needs_tracer, pytest.mark.usefixtures("in_tmp_path")]

RETURN = Fault(family="members", on="n2", at="200ms", lasts="300ms")


def run_store(behavior: str, *faults: Fault, system: str = "converging") -> RunResult:
    options = {"behavior": behavior}
    schedule = (RETURN, *faults)
    return run(f"primary_store:{system}", "run", seed=1, time="3s", options=options, schedule=schedule, diagnose=False)


@pytest.mark.parametrize("behavior", ["none", "invites", "awaits", "exits"])
def test_a_server_returns_whether_it_must_be_started_or_added_first(behavior: str) -> None:
    result = run_store(behavior)
    assert (result.grade, result.record.warnings) == ("valid", ())
    assert ("not a member" in Path("run/nodes/n2.log").read_text()) == (behavior == "exits")


@pytest.mark.parametrize("family", ["kill", "pause", "members"])
def test_a_server_returns_despite_a_fault_before_it_is_added(family: str) -> None:
    result = run_store("invites", Fault(family=family, on="n2", at="1550ms", lasts="500ms"))
    assert result.grade == "valid"
    assert all(effect.count for effect in result.record.effects)


@pytest.mark.parametrize(("behavior", "change", "error"), [("keeps", "leave", "stay"), ("full", "join", "not now")])
def test_a_change_that_no_server_accepts_is_inconclusive(behavior: str, change: str, error: str) -> None:
    record = run_store(behavior).record
    assert (record.grade, record.reason_code, permits_pass(record)) == ("unknown", "failed-membership-change", False)
    assert record.sentence.startswith(f"n2 could not {change} the cluster within 8 s: ")
    assert error in record.sentence


@pytest.mark.parametrize(
    ("behavior", "part", "value"), [("stuck", "applied", "0"), ("forgets", "members", "198.18.0.2")]
)
def test_a_server_that_does_not_catch_up_is_a_violation(behavior: str, part: str, value: str) -> None:
    result = run_store(behavior)
    assert (result.grade, result.found_by) == ("invalid", ("convergence",))
    assert [finding.node for finding in result.record.findings] == ["n2"]
    assert f"`{part}` still differs on n2 after 30 s: it has '{value}' (n1 has " in result.record.sentence


def test_a_part_that_the_status_lacks_is_a_usage_error() -> None:
    with pytest.raises(UsageError, match=r"^converge: `applied` is not in the response to `status`: 'LEADER .*'"):
        run_store("none", system="misspelled")
