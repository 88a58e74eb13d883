"""An exception or `sys.exit` in a model or checker never passes, and never hides a failure."""

import json
import sys
from pathlib import Path

import pytest
from faulty_checkers import model, workload

from splitbrain import Budget, History, Recorder, Test, Validity, Verdict, check, run, verify
from splitbrain.bench.checking.grades import CheckerError
from splitbrain.bench.checking.guarded_checker import GuardedChecker
from splitbrain.bench.cli import checking
from splitbrain.bench.exit_codes import INVALID, NOT_A_PASS
from splitbrain.bench.shrinking.workers import Workers
from splitbrain.checkers.input_validation import find_malformed_response

pytestmark = pytest.mark.usefixtures("in_tmp_path")

SYSTEM = "faulty_checkers:system"
OPTIONS = {"faults": "none", "clients": 1, "operations": 8, "seed": 1}
FLAGS = " ".join(f"--{name} {value}" for name, value in OPTIONS.items())
CHECK = "check h.jsonl --model faulty_checkers:model"
COUNTING = [1, 2, 3, 4, 5]
REPEATING = [1, 2, 2, 4, 5]


@pytest.fixture(params=["early", "late"])
def has_violation(request, monkeypatch):
    """The model calls `sys.exit` either while it checks a correct system, or after it has found a violation."""
    monkeypatch.setenv("MODEL_FAILS", request.param)
    monkeypatch.setenv("BUG", "repeat" if request.param == "late" else "")
    return request.param == "late"


def records(numbers):
    return [
        {"client": 0, "op": "next", "output": number, "start": 2 * index, "end": 2 * index + 1}
        for index, number in enumerate(numbers)
    ]


def write_history(numbers):
    Path("h.jsonl").write_text("".join(f"{json.dumps(record)}\n" for record in records(numbers)))


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        CHECK,
        f"{CHECK} --json",
        f"run {SYSTEM} {FLAGS}",
        f"run {SYSTEM} {FLAGS} --stop-on-violation",
        f"run {SYSTEM} {FLAGS} --seeds 2 -j 1 --no-shrink",
        f"campaign {SYSTEM} {FLAGS} --seeds 1 -j 1 --no-shrink",
    ],
    ids=["check", "check-json", "run", "live-check", "series", "campaign"],
)
def test_sys_exit_in_a_model_has_one_exit_code_in_all_commands(cli, command, has_violation):
    write_history(REPEATING if has_violation else COUNTING)
    result = cli(command, expect=INVALID if has_violation else NOT_A_PASS)
    assert has_violation or "SystemExit" in result.output


def test_sys_exit_in_a_model_does_not_end_the_caller_of_check(has_violation):
    verdict = check(records(REPEATING if has_violation else COUNTING), model)
    assert verdict.grade == ("invalid" if has_violation else "unknown")


@pytest.mark.slow
def test_sys_exit_in_a_model_fails_a_test(has_violation):
    with pytest.raises(AssertionError, match="INVALID" if has_violation else "INCONCLUSIVE"):
        verify(SYSTEM, **OPTIONS)


def test_sys_exit_in_a_model_fails_a_recorder(has_violation):
    numbers = iter(REPEATING if has_violation else COUNTING)

    class Serials:
        def next(self):
            return next(numbers)

    recorder = Recorder(Serials())
    for _ in COUNTING:
        recorder.next()
    with pytest.raises(AssertionError, match="INVALID" if has_violation else "INCONCLUSIVE"):
        recorder.verify(model)


def test_the_warm_up_leaves_sys_exit_in_a_model_to_the_final_check(monkeypatch):
    history = run(SYSTEM, **OPTIONS).history
    monkeypatch.setenv("MODEL_FAILS", "early")
    assert find_malformed_response(workload.checkers, history, Budget()) is None


def test_an_exception_after_the_verdict_becomes_a_warning(cli, monkeypatch):
    monkeypatch.setenv("MODEL_FAILS", "late")
    monkeypatch.setenv("MODEL_ERROR", "KeyError")
    write_history(REPEATING)
    document = json.loads(cli(f"{CHECK} --json", expect=INVALID).stdout)
    assert document["grade"] == "invalid"
    assert any("bad model" in warning for warning in document["warnings"])


@pytest.mark.parametrize("error", [SystemExit(0), ZeroDivisionError()], ids=repr)
def test_an_error_while_printing_a_violation_keeps_its_exit_code(cli, monkeypatch, error):
    def fail(*_):
        raise error

    write_history(REPEATING)
    monkeypatch.setattr(checking, "details", fail)
    monkeypatch.setattr(checking, "to_json", fail)
    cli(CHECK, expect=INVALID)
    assert json.loads(cli(f"{CHECK} --json", expect=INVALID).stdout)["exit_code"] == INVALID


@pytest.mark.parametrize("name", ["faulty_checkers:bad_first", "faulty_checkers:bad_last"])
class TestABrokenChecker:
    def test_hides_no_violation_in_a_file(self, cli, name):
        write_history(REPEATING)
        cli(f"check h.jsonl --workload {name}", expect=INVALID)

    def test_hides_no_violation_of_an_interrupted_run(self, monkeypatch, name):
        def interrupt(progress):
            if progress.phase == "done":
                raise KeyboardInterrupt

        monkeypatch.setenv("BUG", "repeat")
        assert run(SYSTEM, workload=name, progress=interrupt, **OPTIONS).grade == "invalid"

    def test_hides_no_crash_of_a_shrink_attempt(self, monkeypatch, name):
        monkeypatch.setenv("BUG", "crash")
        result = Workers().result(Test(SYSTEM, workload=name, **OPTIONS), ())
        assert result is not None
        assert result.grade == "crashed"


class Staged:
    """Yields a verdict, and then the result of `later`."""

    name = "staged"

    def __init__(self, validity, later):
        self.validity, self.later = validity, later

    def stages(self, history, budget):
        yield Verdict(self.name, self.validity, "first")
        yield self.later()

    check = stages


@pytest.mark.parametrize("later", [sys.exit, lambda: 1 / 0, lambda: None], ids=["exit", "exception", "no-verdict"])
def test_a_later_error_keeps_a_violation_but_no_pass(later):
    def last_verdict(validity):
        return GuardedChecker(Staged(validity, later)).check(History(), Budget())

    assert last_verdict(Validity.INVALID).validity is Validity.INVALID
    assert isinstance(last_verdict(Validity.VALID), CheckerError)
