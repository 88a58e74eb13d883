"""A failure group stays open until its fix is confirmed. Most runs here are scripted, so no system runs."""

import json
import re
import shlex
import shutil
import socket
import sys
from collections.abc import Callable
from contextlib import redirect_stdout
from itertools import combinations, count
from math import comb
from pathlib import Path
from random import Random
from xml.etree import ElementTree

import pytest
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.campaign.execution.confirmation import Confirmation
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.execution.store import decode_row
from splitbrain.bench.campaign.session import CampaignSession
from splitbrain.bench.campaign.tracking.failure_db import Example, Sample, TrackedFailure, read_failure_db
from splitbrain.bench.campaign.tracking.resolution import chance_of_none, is_resolved, missing_passes
from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.regression.variations import FIRST_SEED, variations
from splitbrain.bench.runtimes.provenance import release_mismatch, release_stamp
from splitbrain.bench.search.risky_settings import with_aim
from splitbrain.bench.storage.lookup import outdated_warning, resolve_campaign
from splitbrain.reports.events.files import as_json
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.run_counts import RunCounts

CAUSES = {
    "x": "linearizable: stale read, of get",
    "X": "linearizable: stale read, of cas",
    "y": "linearizable: lost write, of get",
    "v": "one-vote: … has voted twice",
    "V": "one-vote: … gave a second vote",
    "k": "one-leader: … and … lead",
    "K": "one-leader: there are two leaders",
    "r": "one-leader: reworded",
    "n": "one-leader: nobody leads",
    "A": "linearizable: lost write, of get",
    "S": "crash: SIGSEGV",
}
ORIGINS = {"k": ("two", 1), "K": ("two", 2), "r": ("reworded", 1), "n": ("none", 2)}
"""The reason and the time of each failure. The others have no origin, as in the campaigns of earlier releases."""
GRADES = {".": "valid", "a": "valid", "u": "valid", "-": "valid", "?": "inert", "!": "not started"}
COUNTS = {
    "A": RunCounts(episodes={"admin.compact": 1}),
    "a": RunCounts(episodes={"admin.compact": 1}),
    "S": RunCounts(shutdown_crashes=1),
    "u": RunCounts(unclean_shutdowns=1),
    "-": RunCounts(),
}
"""The `tested` counts of a run, by its letter in a script. The runs `A` and `S` fail."""
Script = Callable[[Test], str]


class Scripted:
    """Stands in for the workers. A letter of the script says how a test ends, and `^` is Ctrl-C."""

    def __init__(self, script: Script, begun: list[Job]) -> None:
        self.script, self._begun, self.busy = script, begun, False

    def __enter__(self) -> Scripted:
        return self

    def __exit__(self, *_: object) -> None:
        self.busy = False

    def can_start(self, job: Job) -> bool:
        return not self.busy

    def begin(self, job: Job) -> None:
        self._begun.append(job)
        self.busy = True

    def wait(self, seconds: float) -> list[ResultRow]:
        job, self.busy = self._begun[-1], False
        return [self._confirm(job) if job.confirms else self._run(job)]

    def _confirm(self, job: Job) -> ResultRow:
        """Stop at the first failure. Without one, most runs must be valid."""
        rows = []
        at_all_points = [with_aim(job.test, only=(), blamed=())] if job.test.plan and job.test.plan.aim else []
        for test in (job.test, *at_all_points, *variations(job.test)):
            row = replace(self._run(replace(job, test=test)), variation=test)
            if row.found_by:
                return replace(row, confirmation=Confirmation("failed"))
            rows.append(row)
        passes = sum(row.passed for row in rows)
        if mismatch := release_mismatch(job.confirms.recorded_by):
            return replace(rows[0], confirmation=Confirmation("inconclusive", passes, mismatch))
        return replace(
            rows[0], confirmation=Confirmation("passed" if 2 * passes > len(rows) else "inconclusive", passes)
        )

    def _run(self, job: Job) -> ResultRow:
        letter, *sites = shlex.split(self.script(job.test))
        if letter == "^":
            raise KeyboardInterrupt
        grade = GRADES.get(letter, "invalid")
        cause = CAUSES.get(letter, "" if grade == "valid" else grade)
        row = row_without_result(job, grade, "")
        row = replace(row, cause=cause, operations=job.test.operations, tested=COUNTS.get(letter))
        if letter in CAUSES and job.directory:
            Path(job.directory).mkdir(exist_ok=True)
            Path(job.directory, "test.json").write_text("{}")
        if letter in CAUSES:
            row = replace(row, found_by=(cause.partition(":")[0],))
        row = decode_row(as_json(row), ResultRow)  # This derives the failure's name and the reason code.
        if letter in ORIGINS:
            reason, time = ORIGINS[letter]
            row = replace(row, origin=Origin("one-leader", reason), failed_at=time)
        if sites:
            blamed = tuple(sites) * (letter in CAUSES)
            plan = job.test.plan
            if plan and plan.aim:
                plan = replace(plan, aim=replace(plan.aim, only=blamed, blamed=blamed))
            row = replace(row, sites=RunCoverage(tried=tuple(sites), blamed=blamed, has_sites=True), plan=plan)
        return row


class NightlyCampaigns:
    """Plays one campaign after the other. `begun` has the jobs of the last one, `printed` its output."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
        self._monkeypatch, self._capsys, self._seed = monkeypatch, capsys, 0

    def __call__(self, script: Script | str, seeds: int, options: str = "raft") -> tuple[int, dict[str, int]]:
        """The exit code, and the number of causes with each status. Each night has new seeds."""
        self.begun: list[Job] = []
        self.executor = executor = Scripted(script if callable(script) else lambda _: script, self.begun)
        self._monkeypatch.setattr("splitbrain.bench.campaign.orchestration.Pool", lambda *_, **__: executor)
        own = f"--name n --json --no-shrink --keep 1 --seed {self._seed} --seeds {seeds}"
        code = main.run(["campaign", *own.split(), *options.split()])
        self._seed += seeds
        self.printed = self._capsys.readouterr()
        assert self.printed.out, self.printed.err
        self.document = json.loads(self.printed.out)
        return code, self.document["counts"]


@pytest.fixture
def run_nightly(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], in_tmp_path: None
) -> NightlyCampaigns:
    return NightlyCampaigns(monkeypatch, capsys)


def failing_on_seed(seed: int, letter: str = "x", otherwise: str = ".") -> Script:
    return lambda test: letter if test.seed == seed else otherwise


def overlapped_by(other_campaign: Callable[[], object], script: Script | str, at_run: int = 0) -> Script:
    """Return a script during which another campaign runs from start to end."""
    stdout = sys.stdout
    runs = count()

    def overlapped(test: Test) -> str:
        if next(runs) == at_run:
            with redirect_stdout(stdout):  # Undo the outer campaign's redirection for --json.
                other_campaign()
        return script(test) if callable(script) else script

    return overlapped


def unconfirmed(test: Test) -> str:
    """The tests and the example pass, but its variations are inconclusive."""
    return "?" if test.seed >= FIRST_SEED else "."


REAL_TIME = "raft --mode real"
NEW, STILL, OPEN, GONE = (1, {"new": 1}), (1, {"still there": 1}), (1, {"not seen": 1}), (0, {"gone": 1})


@pytest.mark.slow
def test_the_example_is_rerun_first_and_a_failure_may_regress(run_nightly: NightlyCampaigns) -> None:
    assert run_nightly(failing_on_seed(1), 2) == NEW
    assert run_nightly(failing_on_seed(1), 3) == STILL
    assert (run_nightly.begun[0].test.seed, run_nightly.document["tests"]) == (1, 3)
    assert run_nightly(".", 100) == GONE
    assert run_nightly(".", 1) == (0, {})
    assert run_nightly(failing_on_seed(1), 1) == (1, {"back": 1})


@pytest.mark.slow
@pytest.mark.parametrize("stamp", [{}, {"recorded_by": "0.13 on Python 3.11"}])
def test_only_statistics_resolve_a_group_of_another_release(run_nightly: NightlyCampaigns, stamp: dict) -> None:
    assert run_nightly(failing_on_seed(1), 2) == NEW
    file = Path("runs/n/causes.json")
    stored = json.loads(file.read_text())
    (example,) = stored["causes"][0]["examples"]
    assert example.pop("recorded_by") == release_stamp()
    example |= stamp
    file.write_text(json.dumps(stored))

    assert run_nightly(".", 1) == OPEN
    assert [job.confirms.recorded_by for job in run_nightly.begun if job.confirms] == [stamp.get("recorded_by", "")]
    assert [run_nightly(".", seeds) for seeds in (36, 1)] == [OPEN, GONE]  # 1 of 2 runs failed: 2 / (2 + 38) = 5%


@pytest.mark.parametrize(("kind", "causes"), [("stall", 1), ("write", 2)])
def test_crash_points_separate_groups_and_suspension_points_do_not(
    run_nightly: NightlyCampaigns, kind: str, causes: int
) -> None:
    assert run_nightly(lambda test: f"x '{kind}: {test.seed % 2}'", 4) == (1, {"new": causes})


@pytest.mark.slow
def test_real_time_passes_accumulate_across_campaigns(run_nightly: NightlyCampaigns) -> None:
    assert run_nightly(failing_on_seed(0), 4, REAL_TIME) == NEW
    assert [run_nightly(".", seeds, REAL_TIME) for seeds in (28, 28, 20)] == [OPEN, OPEN, GONE]
    assert run_nightly.document["not_seen"][0]["looked"] == 28 + 28 + 20


@pytest.mark.slow
@pytest.mark.parametrize("is_killed", [False, True])
@pytest.mark.parametrize(("later_scripts", "groups"), [(".", 1), ("y", 2), ("y.", 2)])
def test_overlapping_campaigns_keep_all_groups(
    run_nightly: NightlyCampaigns, later_scripts: str, groups: int, is_killed: bool
) -> None:
    def run_later_campaigns() -> None:
        for script in later_scripts:
            run_nightly(script, 1, "paxos")

    assert run_nightly(overlapped_by(run_later_campaigns, "x"), 1) == NEW
    assert resolve_campaign(None, Path("runs")).name == resolve_campaign("n", Path("runs")).name == "n"
    assert not outdated_warning(Path("runs/n"))
    if is_killed:
        Path("runs/n/causes.json").unlink()

    assert run_nightly("x", 1)[1]["still there"] == 1
    newest = resolve_campaign(None, Path("runs"))
    assert newest.name == f"n-{len(later_scripts) + 2}"
    assert len(read_failure_db(newest).failure_groups) == groups
    assert outdated_warning(Path("runs/n"))


@pytest.mark.slow
@pytest.mark.parametrize("killed", ["", "n", "n-2"])
@pytest.mark.parametrize("unfixed_seed", [2, 100])
def test_overlapping_campaigns_keep_the_examples_of_both(
    run_nightly: NightlyCampaigns, killed: str, unfixed_seed: int
) -> None:
    run_nightly(overlapped_by(lambda: run_nightly("x", 4, "raft --seed 100"), failing_on_seed(2), at_run=1), 10)
    if killed:
        Path("runs", killed, "causes.json").unlink()
    assert run_nightly(unconfirmed, 4, "raft --seed 800") == OPEN
    assert run_nightly(failing_on_seed(unfixed_seed), 1, "raft --seed 900") == STILL


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["finished", "killed", "resumed"])
def test_a_campaign_does_not_resolve_a_group_that_it_never_loaded(run_nightly: NightlyCampaigns, ending: str) -> None:
    assert run_nightly(overlapped_by(lambda: run_nightly(".", 20), "x"), 4) == NEW
    if ending != "finished":
        Path("runs/n-2/causes.json").unlink()
    if ending == "resumed":
        assert run_nightly(".", 20, "raft --seed 0 --resume") == (0, {})
    assert run_nightly("x", 1) == STILL
    assert run_nightly(".", 40) == GONE
    assert run_nightly(".", 1) == (0, {})


@pytest.mark.slow
@pytest.mark.parametrize("resolver_starts_first", [False, True])
@pytest.mark.parametrize(("other", "status"), [(("x", 1, "raft"), "still there"), ((".", 1, "paxos"), "back")])
def test_a_group_stays_resolved_unless_an_overlapping_campaign_saw_it(
    run_nightly: NightlyCampaigns, other: tuple[str, int, str], status: str, resolver_starts_first: bool
) -> None:
    run_nightly("x", 3)
    resolver = (".", 10, "raft")
    (script, seeds, system), second = (resolver, other) if resolver_starts_first else (other, resolver)
    run_nightly(overlapped_by(lambda: run_nightly(*second), script), seeds, system)
    assert run_nightly("x", 1) == (1, {status: 1})


@pytest.mark.slow
def test_campaigns_that_start_together_keep_all_groups(run_nightly: NightlyCampaigns) -> None:
    assert run_nightly("x", 1) == NEW
    Path("runs/n/campaign.json").rename("not yet written")
    assert run_nightly(".", 1) == (0, {})
    Path("not yet written").rename("runs/n/campaign.json")
    assert run_nightly("x", 1) == STILL


@pytest.mark.slow
def test_a_seed_counts_once(run_nightly: NightlyCampaigns) -> None:
    run_nightly(failing_on_seed(0), 10)
    for example_reruns in (1, 2):
        assert run_nightly(unconfirmed, 100, "raft --seed 0") == OPEN
        assert run_nightly.document["not_seen"][0]["looked"] == 100 + example_reruns


@pytest.mark.slow
def test_the_variations_of_an_example_decide_on_its_fix(run_nightly: NightlyCampaigns) -> None:
    assert run_nightly(lambda test: "x" if test.seed == 0 or test.plan else ".", 100) == NEW
    assert run_nightly(lambda test: "x" if test.seed == FIRST_SEED + 7 else ".", 1) == STILL
    assert run_nightly(".", 1) == GONE


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "letter"),
    [("raft --faults none", "."), ("raft --clients 1", "."), ("raft --operations 2", "."), ("raft", "?")],
)
def test_weaker_tests_do_not_resolve_a_failure(run_nightly: NightlyCampaigns, options: str, letter: str) -> None:
    run_nightly(failing_on_seed(0), 10, REAL_TIME)
    options += " --mode real"
    assert run_nightly(lambda test: letter if test.seed >= 10 else ".", 200, options)[1]["not seen"] == 1
    assert run_nightly(failing_on_seed(0), 1, options) == STILL


def test_a_different_failure_of_the_example_starts_a_new_group(run_nightly: NightlyCampaigns) -> None:
    run_nightly("x", 3)
    assert run_nightly("y", 20) == (1, {"new": 1, "not seen": 1})


@pytest.mark.slow
@pytest.mark.parametrize(("before", "now"), ["xX", "kr"])
def test_a_reworded_failure_keeps_its_group(run_nightly: NightlyCampaigns, before: str, now: str) -> None:
    run_nightly(failing_on_seed(0, before), 1)
    assert run_nightly(failing_on_seed(0, now), 1) == STILL
    assert run_nightly(".", 40) == GONE


def test_a_failure_is_tracked_by_origin_regardless_of_its_message(run_nightly: NightlyCampaigns) -> None:
    run_nightly(failing_on_seed(0, "k"), 10)
    assert run_nightly(failing_on_seed(10, "K"), 1) == STILL


@pytest.mark.parametrize(
    ("seed", "status"), [(0, "not seen"), (10, "gone")], ids=["in the rerun of the example", "in a new test"]
)
def test_another_reason_of_the_same_invariant_is_new(run_nightly: NightlyCampaigns, seed: int, status: str) -> None:
    run_nightly(failing_on_seed(0, "k"), 10)
    assert run_nightly(failing_on_seed(seed, "n"), 1) == (1, {"new": 1, status: 1})


def test_without_an_origin_an_invariant_is_recognized_by_its_name(run_nightly: NightlyCampaigns) -> None:
    run_nightly(failing_on_seed(0, "v"), 10)
    assert run_nightly(failing_on_seed(10, "V"), 1) == STILL


@pytest.mark.slow
def test_known_failures_are_tracked_but_do_not_fail_the_campaign(run_nightly: NightlyCampaigns) -> None:
    Path("n.toml").write_text('system = "raft"\nknown = ["raft: stale read", "rafts: lost write"]')
    run_nightly(failing_on_seed(0), 100)
    assert run_nightly(unconfirmed, 1, "n.toml") == run_nightly(failing_on_seed(0), 1, "n.toml") == (0, {"known": 1})
    assert run_nightly(failing_on_seed(0), 1) == STILL
    run_nightly("y", 1, "n.toml")
    assert (
        '"rafts: lost write" in `known` does not match the failure group "raft: lost write"' in run_nightly.printed.err
    )


def test_a_removed_system_is_neither_failing_nor_resolved(run_nightly: NightlyCampaigns) -> None:
    run_nightly(failing_on_seed(0), 1)
    assert run_nightly(".", 50, "paxos") == (0, {"not tested": 1})
    assert run_nightly(failing_on_seed(0), 1) == STILL


@pytest.mark.slow
def test_a_system_is_known_by_its_declared_name(run_nightly: NightlyCampaigns) -> None:
    run_nightly(failing_on_seed(0), 1, "graded_register:system")
    assert run_nightly(failing_on_seed(0), 1, "graded_register:live") == STILL
    for system in ("graded_register", "graded_register:live"):
        Path("n.toml").write_text(f'system = "graded_register:live"\nknown = ["{system}: stale read"]')
        assert run_nightly(failing_on_seed(0), 1, "n.toml") == (0, {"known": 1})


@pytest.mark.parametrize(
    ("broken", "fixed"), [("raft --bug reads-locally", "raft"), ("mvcc -o isolation=snapshot", "mvcc")]
)
def test_a_change_of_the_planted_bug_or_of_an_option_may_be_the_fix(
    run_nightly: NightlyCampaigns, broken: str, fixed: str
) -> None:
    def script(test: Test) -> str:
        return "x" if test.bug or "isolation" in dict(test.options) else "."

    assert [run_nightly(script, 3, broken), run_nightly(script, 3, fixed)] == [NEW, GONE]


def test_the_current_test_replaces_an_example_that_cannot_run(run_nightly: NightlyCampaigns) -> None:
    run_nightly("x", 3, "raft --workload kv")
    assert run_nightly(lambda test: "!" if test.workload == "kv" else ".", 3) == GONE


@pytest.mark.slow
def test_a_real_time_failure_is_rerun_once_and_resolved_by_passes(run_nightly: NightlyCampaigns) -> None:
    options = "raft --mode real --seed 0"
    run_nightly(failing_on_seed(0), 2, options)
    assert [run_nightly(".", 20, options), run_nightly(".", 20, options)] == [OPEN, GONE]
    assert len(run_nightly.begun) == 21


@pytest.mark.slow
@pytest.mark.parametrize(("failure", "fake_fix", "fix"), [("A", "-", "a"), ("S", "u", "-")])
def test_no_pass_counts_without_what_the_failure_needs(run_nightly: NightlyCampaigns, failure, fake_fix, fix) -> None:
    assert run_nightly(failure, 2, REAL_TIME) == NEW
    assert run_nightly(fake_fix, 8, REAL_TIME)[1] == {"not seen": 1}
    assert run_nightly(fix, 8, REAL_TIME) == GONE


@pytest.mark.slow
def test_a_crash_point_example_must_reach_its_crash_point(run_nightly: NightlyCampaigns) -> None:
    options = "compacting_store:system --mode simulated"

    def fails_at(site: str) -> Script:
        return lambda test: (
            f"x {site}" if test.plan and test.plan.aim and test.plan.aim.only in ((), (site,)) else ". elsewhere"
        )

    run_nightly(lambda test: "x a" if test.plan and test.plan.aim else ".", 4, options)
    assert run_nightly(fails_at("a"), 1, options) == STILL
    assert run_nightly.begun[0].test.plan.aim.only == ("a",)
    assert run_nightly(fails_at("b"), 1, options) == (1, {"new": 1, "not seen": 1})
    assert run_nightly(". c", 1, options) == (0, {"gone": 2})


@pytest.mark.slow
def test_a_crash_point_example_keeps_the_large_values_that_the_search_chose(run_nightly: NightlyCampaigns) -> None:
    def script(test: Test) -> str:
        return "x a" if test.plan and test.plan.aim and test.plan.aim.enlarges_values and test.options else ". b"

    options = "etcd --mode simulated --faults kill,power"  # Walks and stalls would leave few aimed runs.
    assert run_nightly(script, 40, options) == NEW
    assert run_nightly(script, 1, options) == STILL


def test_a_running_cluster_gets_only_the_tests_of_the_current_plan(run_nightly: NightlyCampaigns) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        url = f"redis://127.0.0.1:{server.getsockname()[1]} --faults none"
        run_nightly(failing_on_seed(0), 2, f"{url} --clients 3")
        run_nightly(".", 2, f"{url} --clients 2")
    assert [job.test.clients for job in run_nightly.begun] == [2, 2]
    assert run_nightly.document["not_seen"][0]["looked"] == 2


@pytest.mark.slow
def test_an_interrupted_or_killed_campaign_forgets_nothing(run_nightly: NightlyCampaigns) -> None:
    assert run_nightly(lambda test: "x.^"[min(2, test.seed)], 4, "raft --markdown n.md") == NEW
    assert Path("n.md").read_text().startswith("## n: 1 new failure group; interrupted after 2 of 4 runs\n")
    Path("runs/n/causes.json").unlink()
    assert run_nightly("^", 5) == OPEN
    assert run_nightly(lambda test: "." if test.seed == 0 else "^", 5, "raft --seed 4 --resume") == OPEN
    assert run_nightly(".", 40, "raft --seed 4 --resume") == GONE
    assert 0 not in {job.test.seed for job in run_nightly.begun if not job.confirms}


@pytest.mark.slow
def test_damaged_files_do_not_stop_the_next_campaign(run_nightly: NightlyCampaigns) -> None:
    run_nightly(failing_on_seed(0), 1)
    Path("runs/n/causes.json").write_text("{")
    assert run_nightly(failing_on_seed(0), 1) == STILL
    assert "rebuilding it" in run_nightly.printed.err
    Path("runs/n-2/causes.json").unlink()
    Path("runs/n-2/results.jsonl").write_text("nonsense\n")
    assert run_nightly(failing_on_seed(0), 1) == STILL
    assert "cannot load the failure groups of campaign n-2" in run_nightly.printed.err
    Path("runs/n-3/causes.json").write_text('{"format": 2}')
    assert main.run(["campaign", "raft", "--name", "n"]) == BAD_INPUT


@pytest.mark.slow
@pytest.mark.long
def test_old_campaigns_are_removed_but_not_open_examples(
    run_nightly: NightlyCampaigns, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("splitbrain.bench.campaign.tracking.retention.RETAINED_CAMPAIGNS", 2)
    run_nightly(".", 1, "raft --name n-2")
    run_nightly(failing_on_seed(1), 30)
    (example,) = Path("runs/n").glob("*/test.json")
    for _ in range(3):
        assert run_nightly(unconfirmed, 1) == OPEN
    assert sorted(path.parent.name for path in Path("runs").glob("*/campaign.json")) == ["n", "n-2", "n-4", "n-5"]
    assert example.exists()
    assert run_nightly(".", 600) == GONE
    assert not Path("runs/n").exists()


@pytest.mark.slow
def test_junit_has_one_failed_case_per_failure_group(run_nightly: NightlyCampaigns) -> None:
    run_nightly(failing_on_seed(0, "v"), 100, "raft paxos")
    run_nightly(lambda test: {100: "x", 101: "y", 102: "x"}.get(test.seed, unconfirmed(test)), 4, "raft --junit n.xml")
    cases = ElementTree.parse("n.xml").iter("testcase")
    assert sorted((case.get("classname"), case.get("name"), case[0].tag) for case in cases) == [
        ("paxos", "one-vote", "skipped"),
        *(("raft", name, "failure") for name in ("lost write", "one-vote", "stale read")),
    ]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("fixed", "options"),
    [
        (".", "--seed=0 --seeds 2 -- raft paxos"),
        (".", "raft paxos --seeds 2 -v"),
        (".", "raft paxos --seeds 2 --operations 20"),
        (lambda test: "?" if test.seed % 7 == 6 else ".", "raft paxos --seeds 2"),
    ],
    ids=["same seeds", "verbose", "short runs", "inconclusive runs"],
)
def test_one_command_resolves_all_groups(run_nightly: NightlyCampaigns, cli, fixed: Script | str, options: str) -> None:
    failures = {("raft", 0): "x", ("paxos", 1): "y", ("paxos", 2): "v"}
    run_nightly(lambda test: failures.get((test.system, test.seed), "."), 8, "raft paxos --mode real")
    assert run_nightly(fixed, 1, "raft paxos --mode real") == (1, {"not seen": 3})
    output = cli(f"campaign --name n --mode real {options}", expect=1).stdout
    assert len(re.findall(r"^not seen: ", output, re.MULTILINE)) == 3
    (command,) = re.findall(r"Resolve: +splitbrain (.*)", output)
    assert command.count("--seed") == 2
    output = cli(command, expect=0).stdout
    assert "3 failure groups resolved" in output
    assert "Resolve:" not in output


@pytest.mark.slow
def test_no_command_is_printed_if_no_run_counts(run_nightly: NightlyCampaigns, cli) -> None:
    run_nightly(failing_on_seed(0), 5)
    run_nightly("?", 1)
    output = cli("campaign raft --name n --seeds 2", expect=1).stdout
    assert "too few runs of this campaign test for it" in output
    assert "Resolve:" not in output


@pytest.mark.slow
def test_reruns_get_half_of_the_time_and_a_command_completes_them(run_nightly, cli, monkeypatch) -> None:
    """Each job takes a second. The 12 groups' examples would use more than half of the campaign's 20."""
    run_nightly(lambda test: f"x 'write: {test.seed}'", 12)
    run_nightly(".", 1, "paxos")
    monkeypatch.setattr(CampaignSession, "seconds", property(lambda _: float(len(run_nightly.begun))))
    run_nightly.begun.clear()
    output = cli("campaign raft --name n --no-shrink --keep 0 --for 20s", expect=1).stdout
    assert [job.number < 0 for job in run_nightly.begun] == [True] * 10 + [False] * 10
    (command,) = re.findall(r"Resolve: +splitbrain (.*)", output)
    assert "12 failure groups resolved" in cli(command, expect=0).stdout


@pytest.mark.slow
def test_the_table_is_printed_once_before_failures_are_analyzed(run_nightly: NightlyCampaigns, cli) -> None:
    letters = iter("xy")  # The run, and the rerun that saves it.
    run_nightly(".", 1)
    run_nightly.executor.script = lambda _: next(letters)
    output = cli("campaign raft --no-shrink --seeds 1", expect=1).stdout
    assert output.count("failovers") == 1
    assert output.index("failovers") < output.index("a rerun of raft also found") < output.index("1 × raft")


def tracked_failure(failures: int, runs: int, passes: int) -> TrackedFailure:
    example = Example(cause="", name="", sentence="", test={})
    sample = Sample(test={}, failures=failures, runs=runs, passes=passes)
    return TrackedFailure(system="", system_name="", examples=(example,), samples=(sample,), last_seen="")


@pytest.mark.parametrize(("failures", "runs", "missing"), [(3, 3, 3), (1, 10, 190), (1, 4, 76)])
def test_the_missing_passes_are_reported(failures: int, runs: int, missing: int) -> None:
    assert missing_passes(tracked_failure(failures, runs, 0)) == missing


@pytest.mark.parametrize("rate", [0.3, 0.2, 0.05, 0.02])
def test_an_ongoing_bug_is_rarely_marked_resolved(rate: float) -> None:
    """The bug is found in 20 runs. Then tests pass until one fails."""
    random, wrong, trials = Random(0), 0, 2000
    for _ in range(trials):
        failures = sum(random.random() < rate for _ in range(20))
        passes = next(runs for runs in count() if random.random() < rate)
        wrong += failures > 0 and is_resolved(tracked_failure(failures, 20, passes))
    assert wrong / trials <= 0.05


@pytest.mark.parametrize(("failures", "before", "now"), [(1, 4, 3), (3, 3, 3), (2, 5, 6), (2, 3, 0)])
def test_chance_of_no_failure_matches_enumeration(failures: int, before: int, now: int) -> None:
    all_before = sum(max(places) < before for places in combinations(range(before + now), failures))
    assert chance_of_none(failures, before, now) == pytest.approx(all_before / comb(before + now, failures))


@pytest.mark.slow
@pytest.mark.long
def test_the_campaign_of_a_release_is_compared(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    released = Path(__file__).parents[3] / "released" / "0.4"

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
    assert (absent["count_before"], absent["runs_before"], absent["looked"], absent["gone"]) == (3, 4, 10 + 25, True)


@pytest.mark.parametrize(
    ("scripts", "known", "objection"),
    [
        (["?...."], "", ""),
        (["??........"], "", ""),
        (["?..", "..."], "", ""),
        (["???.."], "inert*", ""),
        (["?..."], "", ""),
        (["??......."], "", "too many runs are inconclusive (2 of 9 runs of raft)"),
        (["???.......", ".........."], "", "too many runs are inconclusive (3 of 10 runs of raft)"),
        (["?", ".", ".", ".", "."], "", "nothing was tested in 1 run of raft"),
        (["???"], "inert*", "nothing was tested in 3 runs of raft"),
        (["!!!"], "not started*", "nothing was tested in 3 runs of raft"),
    ],
)
def test_few_inconclusive_runs_pass_and_many_do_not(
    run_nightly: NightlyCampaigns, scripts: list[str], known: str, objection: str
) -> None:
    letters = dict(zip(("raft", "paxos", "sharded", "primary_backup", "ping_pong"), scripts, strict=False))
    Path("n.toml").write_text(f"system = {json.dumps([*letters])}\nknown = {json.dumps([known] * bool(known))}\n")
    options = "n.toml --junit j.xml --markdown m.md"
    code, _ = run_nightly(lambda test: letters[test.system][test.seed], len(scripts[0]), options)
    assert code == (2 if objection else 0)
    assert ElementTree.parse("j.xml").getroot().get("failures") == str(int(bool(objection)))
    for text in (Path("m.md").read_text(), Path("runs/n/index.html").read_text()):
        assert objection in text
    assert ('class="failures"' in Path("runs/n/index.html").read_text()) == bool(objection)


def test_one_run_that_does_not_start_fails_a_campaign_and_so_does_no_run_at_all(run_nightly: NightlyCampaigns) -> None:
    assert run_nightly(failing_on_seed(0, "!"), 20)[0] == BAD_INPUT
    assert main.run(["campaign", "raft", "--for", "1us"]) == 2
