"""The outcome and exit code of a replay. The runs are made up."""

from dataclasses import replace as changed
from pathlib import Path
from types import SimpleNamespace

import pytest
from made_up_results import failing, result_of
from msgspec.structs import force_setattr, replace

from splitbrain import Request, Test, save
from splitbrain.bench.cli import replay_outcome
from splitbrain.bench.cli.recorded_runs import needs_controls
from splitbrain.bench.cli.replay_outcome import Replay, outcome_lines, stored_failure
from splitbrain.bench.pipeline.run_writer import results_of
from splitbrain.bench.regression.stored_test import Assessment
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.storage.file_names import HISTORY
from splitbrain.bench.storage.run_directory import Results, read_results
from splitbrain.reports.model.failure import Failure, failure_of
from splitbrain.reports.model.origin import Origin

pytestmark = pytest.mark.usefixtures("in_tmp_path")

TEST = Test("ping_pong")
SHRUNK = Test("ping_pong", faults="none", requests=[Request("read", "x", thread=0, at=0)], time="1s")
READ = ("read", "ok", 0)


def results(result):
    return results_of(result.record, result.history, result.verdicts)


def replay(recorded, replayed, status="passed", *, is_edited=False):
    save(recorded.history, HISTORY)
    before = replace(setup_of(TEST).provenance(), files={"store.py": "old"})
    now = replace(before, files={"store.py": "new"}) if is_edited else before
    return Replay(Path(), results(recorded), replayed, before, now, (), Assessment(status, replayed))


@pytest.mark.parametrize(
    ("recorded", "replayed", "status", "is_edited", "outcome", "exit_code"),
    [
        ("SIGSEGV", failing("SIGSEGV"), "failed", True, "same-failure", 1),
        ("SIGSEGV", failing("liveness"), "failed", True, "other-failure", 1),
        ("SIGSEGV", {}, "passed", True, "failure-gone", 0),
        ("SIGSEGV", {"grade": "vacuous"}, "passed", True, "failure-gone", 0),
        ("SIGSEGV", {}, "passed", False, "diverged", 2),
        ("SIGSEGV", {}, "inconclusive", True, "inconclusive", 2),
        ("SIGSEGV", {"grade": "unknown"}, "failed", True, "inconclusive", 2),
        ("SIGSEGV", {"cut_short": True}, "passed", True, "inconclusive", 2),
        ("", {}, "passed", False, None, 0),
        ("", failing("SIGSEGV"), "failed", False, None, 1),
    ],
)
def test_outcomes(recorded, replayed, status, is_edited, outcome, exit_code):
    made = replay(result_of(TEST, **failing(recorded)), result_of(TEST, **replayed), status, is_edited=is_edited)
    assert (made.outcome, made.exit_code) == (outcome, exit_code)


@pytest.mark.parametrize(
    ("system", "changes", "is_edited"),
    [
        ("ping_pong", {}, False),
        ("ping_pong", {"commits": {"splitbrain": "later"}}, True),
        ("ping_pong", {"commits": {"splitbrain": "later"}, "splitbrain": "9.0"}, False),
        ("store.py", {"commits": {"splitbrain": "later"}}, False),
    ],
)
def test_a_bundled_system_is_edited_by_a_commit_of_the_same_release(system, changes, is_edited):
    Path("store.py").write_text("from splitbrain.systems.raft.system import system")
    made = replay(result_of(TEST), result_of(Test(system)))
    assert changed(made, now=replace(made.before, **changes)).is_edited == is_edited


@pytest.mark.parametrize("is_newer", [False, True])
def test_a_divergence_is_expected_with_a_newer_tracer(is_newer):
    made = replay(result_of(TEST), result_of(TEST))
    made = changed(made, now=replace(made.before, kernel=made.before.kernel + is_newer))
    assert ("The simulation was corrected" in replay_outcome._divergence(made)) == is_newer


def test_another_option_is_an_edit():
    assert replay(result_of(TEST, facts=(("bug", "planted"),)), result_of(TEST, facts=())).is_edited


@pytest.mark.parametrize("fields", [{}, failing("SIGSEGV") | {"cut_short": True}])
def test_only_a_complete_failure_is_searched_for(fields):
    made = replay(result_of(TEST, **fields), result_of(TEST))
    assert stored_failure(Path(), TEST, made.recorded, "") is None
    assert made.has_same_events is (None if fields else True)


@pytest.mark.parametrize("source", ["neighbor", "original", "smallest"])
@pytest.mark.parametrize(
    ("test", "other", "folder", "needs"),
    [
        (TEST, SHRUNK, "run", ()),
        (SHRUNK, TEST, "run/smallest", ("admin.compact",)),
        (TEST, TEST, "run", ("admin.compact",)),
    ],
)
def test_the_related_test_and_the_needs_of_a_stored_failure(test, other, folder, needs, source, monkeypatch):
    checkpoint = SimpleNamespace(**{"original": None, "smallest": None, source: other})
    monkeypatch.setattr(replay_outcome, "read_checkpoint", lambda path: checkpoint)
    monkeypatch.setattr(replay_outcome, "read_recorded", lambda path: SimpleNamespace(test=other))
    Path("run/smallest").mkdir(parents=True)
    if source == "neighbor":
        Path("run/smallest/test.json" if folder == "run" else "run/test.json").touch()

    recorded = results(result_of(test, episodes=["admin.compact"], **failing("SIGSEGV")))
    force_setattr(recorded.record.tested, "shutdown_crashes", 1)
    failure = stored_failure(Path(folder), test, recorded, "")
    assert failure.related_test == (None if other is test else other)
    assert tuple(failure.needs) == (*needs, "clean-shutdown")


def test_a_pass_in_real_time_confirms_no_fix():
    made = replay(result_of(TEST, **failing("SIGSEGV"), event_log=""), result_of(TEST, event_log=""), is_edited=True)
    assert (made.outcome, made.exit_code, made.has_same_events) == ("inconclusive", 2, None)
    assert stored_failure(Path(), TEST, made.recorded, "") is None


@pytest.mark.parametrize(
    ("operation", "fields", "comparison"),
    [
        (READ, {}, "Same as recorded"),
        (READ, {"event_log": "other"}, "NOT the same as recorded: the run diverged"),
        (("read", "fail", 0), {}, "but operation 0 (read) was ok"),
        (READ, failing("liveness"), "but the verdict was VALID"),
    ],
)
def test_the_same_run_has_the_same_events_history_and_verdict(operation, fields, comparison):
    made = replay(result_of(TEST, READ), result_of(TEST, operation, **fields))
    assert comparison in next(outcome_lines(made)).text
    assert made.has_same_events == (operation == READ and "event_log" not in fields)


@pytest.mark.parametrize(("failure", "is_same"), [("SIGSEGV", True), ("SIGFPE", False)])
def test_the_same_run_has_the_same_failure(failure, is_same):
    recorded = result_of(TEST, **failing("SIGSEGV"))
    replayed = failing(failure)
    replayed["crashes"] = (replace(replayed["crashes"][0], sentence="s1 exited" if is_same else "s1 divided by zero"),)
    made = replay(recorded, result_of(TEST, **replayed), "failed")
    assert next(outcome_lines(made)).text.startswith("Same as recorded") == is_same


def test_a_failure_is_recognized_by_its_origin_its_cause_or_its_key():
    failed = result_of(TEST, **failing("liveness"))
    recorded, failure = results(failed), failure_of(failed)
    unknown = replace(recorded, origin=None, cause="other", violation=None)
    for stored in (replace(unknown, origin=recorded.origin), replace(unknown, cause=recorded.cause)):
        assert stored_failure(Path(), TEST, stored, "").matches(failure)
    assert not stored_failure(Path(), TEST, unknown, "").matches(failure)

    stale = replace(recorded.violation, found_by="linearizable", kind="stale read")
    matches = stored_failure(Path(), TEST, replace(unknown, violation=stale), "").matches
    lost_write = Failure("answer", Origin("linearizable", "lost write"), "lost write", 0, "", anomaly="lost write")
    assert (matches(lost_write), matches(failure)) == (True, False)


@pytest.mark.parametrize("name", ["SIGSEGV", "liveness"])
def test_results_of_format_1_recognize_a_failure_by_its_finder(name):
    failures = {each: failure_of(result_of(TEST, **failing(each))) for each in ("SIGSEGV", "liveness")}
    matches = stored_failure(Path(), TEST, Results(record=result_of(TEST, **failing(name)).record), "").matches
    assert [each for each, failure in failures.items() if matches(failure)] == [name]


def test_results_of_format_1_recognize_the_failure_of_their_checker():
    path = Path(__file__).parents[2] / "released/0.2/runs/03-shrunk-raft-invalid"
    matches = stored_failure(path, TEST, read_results(path), "").matches
    failures = [Failure("answer", Origin(checker, "stale read"), "", 0, "") for checker in ("linearizable", "set")]
    assert list(map(matches, failures)) == [True, False]


@pytest.mark.parametrize(
    ("fields", "if_unchanged", "if_changed"),
    [
        (failing("SIGSEGV"), False, True),
        (failing("SIGSEGV") | {"doubts": ("risky-move",)}, False, False),
        (failing("SIGSEGV") | {"doubts": ("control-pending",)}, True, True),
        ({"grade": "unknown", "doubts": ("risky-move",)}, True, True),
    ],
)
def test_control_runs_are_repeated_unless_their_result_is_known(fields, if_unchanged, if_changed):
    record = result_of(TEST, **fields).record
    assert [needs_controls(record, is_changed=each) for each in (False, True)] == [if_unchanged, if_changed]
