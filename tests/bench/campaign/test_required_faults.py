"""Campaigns of a Raft store with several bugs that only the history shows. Each bug alone is the oracle."""

import json
from pathlib import Path

import pytest
from msgspec.structs import asdict, replace
from raft_with_bugs import BUGS

from splitbrain import Test, run
from splitbrain.bench.campaign.execution.confirmation import Confirmation
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.row import RerunRow
from splitbrain.bench.campaign.execution.store import CampaignMetadata
from splitbrain.bench.campaign.tracking.failure_db import Example, TrackedFailure
from splitbrain.bench.campaign.tracking.tracker import FailureTracker
from splitbrain.bench.regression.variations import variations
from splitbrain.bench.storage.run_directory import read_recorded
from splitbrain.reports.model.origin import Origin

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path")]

SYSTEM = "raft_with_bugs:system"


def enabling(bugs):
    return tuple((name, str(int(name in bugs.split("+")))) for name in BUGS)


@pytest.fixture
def night(cli):
    def night(bugs, *, seeds=1, seed=0, known=(), shrink="--shrink", expect=1):
        Path("n.toml").write_text(f"known = {json.dumps([*known])}\nsystem = {SYSTEM!r}\n")
        knobs = " ".join(f"-o {name}={value}" for name, value in enabling(bugs))
        options = f"--fail-on linearizable --seed {seed} --seeds {seeds}"
        return json.loads(cli(f"campaign n.toml {options} {knobs} --keep 1 -j1 {shrink} --json", expect=expect).stdout)

    return night


def bugs_of(group):
    """The bugs with which alone the group's first example fails, once it is shrunk. They change the timing."""
    test = read_recorded(Path(group["examples"][0]["run"], "smallest")).test
    for varied in (test, *variations(test)):
        if found := {bug for bug in BUGS if run(replace(varied, options=enabling(bug))).found_by}:
            return found
    return set()


@pytest.mark.long
def test_each_bug_has_its_groups_until_its_own_fix(night):
    groups = night("lazy+local", seeds=16)["causes"]
    needs = {(*bugs_of(group), "kill" in group["required_kinds"]) for group in groups if group["verdict"] == "invalid"}
    assert needs == {("local", False), ("lazy", True)}

    after_fix = night("local", seed=100)
    assert [(group["gone"], "kill" in group["required_kinds"]) for group in after_fix["not_seen"]] == [(True, True)]
    assert after_fix["counts"]["still there"] == 1
    assert set(night("none", seed=200, expect=0)["counts"]) == {"gone"}


@pytest.mark.long
def test_a_fix_is_reported_although_another_bug_needs_the_same_faults(night):
    (group,) = night("twice", seeds=4)["causes"]
    assert bugs_of(group) == {"twice"}
    night("twice", seed=50, shrink="--no-shrink")  # The shrunk example outlasts a night without shrinking.

    after_fix = night("local", seed=101)
    assert [each["name"] for each in after_fix["not_seen"] if each["gone"] and each["symptom_recurs"]] == [
        group["name"]
    ]
    assert "still there" not in after_fix["counts"]
    assert bugs_of(after_fix["causes"][0]) == {"local"}


def test_a_fix_is_not_confirmed_while_a_variation_has_the_same_failure():
    origin = Origin("linearizable", "lost write")
    example = Example(cause="", name="", sentence="", test={}, origin=origin, kinds=("kill",))
    plan = CampaignPlan(tests=(Job(test=Test("raft")),))
    tracked = TrackedFailure(system="raft", system_name="raft", examples=(example,), last_seen="")

    def rerun(grade, **fields):
        return RerunRow(**asdict(row_without_result(plan.job(0), grade, "")) | fields, test=plan.job(0).test)

    def is_fixed(**fields):
        tracker = FailureTracker(tracked, CampaignMetadata(plan=plan, provenance={}), [0], known=False)
        tracker.add(
            rerun("valid", of=example.key, purpose="plan", confirmation=Confirmation("passed", is_isolated=True))
        )
        tracker.add(rerun("invalid", of="0", purpose="second", **fields))
        return tracker.is_fixed

    assert not is_fixed(origin=origin)
    assert not is_fixed(origin=origin, required_kinds=("kill", "network"))
    assert not is_fixed(origin=Origin("linearizable", "stale read"), required_kinds=("kill",))
    assert is_fixed(origin=origin, required_kinds=("power",))
    assert is_fixed(origin=Origin("linearizable", "duplicate append"), required_kinds=("kill",))


def test_a_known_entry_with_a_fault_hides_no_other_bug(night):
    groups = night("lazy+local", seeds=16, known=["raft: * (requires kill)"], shrink="--no-shrink")["causes"]
    assert {("kill" in group["required_kinds"], group["known"]) for group in groups} == {(True, True), (False, False)}
