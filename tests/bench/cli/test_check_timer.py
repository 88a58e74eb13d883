"""`check --time` ends every stage, even one that never reads the clock. A verdict that was reached stands."""

import json
import signal

import pytest
from growing_histories.models import peeked_backlog
from growing_histories.recording import write_history

from splitbrain.bench.checking import stages
from splitbrain.bench.checking.files import check_history, check_result
from splitbrain.bench.checking.files.check_result import CUT_SHORT_NOTE
from splitbrain.bench.cli import check_output, check_timer
from splitbrain.bench.exit_codes import INVALID, NOT_A_PASS
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import key_checks
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.support.overrun import Overrun

pytestmark = pytest.mark.skipif(not hasattr(signal, "setitimer"), reason="the backstop needs a timer signal")


@pytest.fixture
def stale_read(tmp_path):
    path = tmp_path / "history.jsonl"
    records = [("write", 1, None), ("write", 2, None), ("read", None, 1)]
    rows = (
        {"client": 0, "op": f, "in": given, "out": got, "call": 2 * n, "return": 2 * n + 1}
        for n, (f, given, got) in enumerate(records)
    )
    path.write_text("".join(f"{json.dumps(row)}\n" for row in rows))
    return path


@pytest.fixture
def hang_in(monkeypatch):
    """Replace a function with an endless loop, during which the time runs out."""
    is_late = []

    class Clock(check_timer.Deadline):
        def spent(self):
            return bool(is_late)

    def endless(*_, **__):
        is_late.append(True)
        while True:
            pass

    monkeypatch.setattr(check_timer, "Deadline", Clock)
    monkeypatch.setattr(check_timer, "GRACE_SECONDS", 0)
    monkeypatch.setattr(check_timer, "OUTPUT_GRACE_SHARE", 0)
    return lambda module, name: monkeypatch.setattr(module, name, endless)


@pytest.mark.parametrize(("module", "name"), [(check_history, "load_content"), (key_checks, "check_columns")])
def test_a_check_without_a_verdict_is_inconclusive(cli, stale_read, hang_in, module, name):
    hang_in(module, name)

    result = json.loads(cli("check --json", stale_read, expect=NOT_A_PASS).stdout)

    assert result["verdict"] == "unknown"
    assert stages.OUT_OF_TIME in result["reason"]


@pytest.mark.parametrize(
    ("module", "name", "has_counterexample"),
    [
        (key_checks, "_local_counterexamples", False),
        (stages, "first_weaker_guarantees", True),
        (check_result, "lints", True),
    ],
)
def test_a_violation_stands_if_its_explanation_is_cut_short(cli, stale_read, hang_in, module, name, has_counterexample):
    hang_in(module, name)

    result = json.loads(cli("check --json", stale_read, expect=INVALID).stdout)

    assert CUT_SHORT_NOTE in result["warnings"]
    assert bool(result["evidence"]) == has_counterexample


@pytest.mark.slow
def test_a_page_that_is_cut_short_has_the_counterexample(cli, stale_read, hang_in, tmp_path):
    hang_in(check_output, "render_check")

    cli("check", stale_read, "--report", tmp_path / "page.html", expect=INVALID)

    page = (tmp_path / "page.html").read_text()
    assert "\n  stale read" in page
    assert CUT_SHORT_NOTE in page


def test_a_checker_that_overruns_hides_no_violation_of_another(stale_read):
    class Late:
        name = "late"

        def check(self, *_):
            raise Overrun

    class Failing:
        name = "failing"

        def check(self, *_):
            return Verdict(self.name, Validity.INVALID, "it failed")

    first = next(stages.check_in_stages(History(), [Late(), Failing(), Late()], Budget()))

    assert [verdict.validity for verdict in first.verdicts] == [Validity.UNKNOWN, Validity.INVALID, Validity.UNKNOWN]


def test_advice_about_a_model_without_peek_is_no_error(cli, tmp_path):
    write_history(tmp_path / "history.jsonl", peeked_backlog(200, True))

    result = json.loads(cli("check --json", tmp_path / "history.jsonl", expect=INVALID).stdout)

    assert result["evidence"]
    assert result["valid_instead"] is None
