"""The verdict comes first: it is shown and holds, whatever happens to the search for evidence."""

from pathlib import Path

import pytest

from splitbrain.bench.checking.guarded_checker import GuardedChecker
from splitbrain.bench.checking.stages import check_in_stages
from splitbrain.bench.cli import main
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import key_checks, linearizable, remaining_budget
from splitbrain.checkers.models import by_name
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.store import load

STALE = """{"format":"splitbrain","version":1}
{"type":"invoke","operation":0,"process":0,"f":"write","key":"x","input":1,"time":1}
{"type":"ok","operation":0,"process":0,"time":2}
{"type":"invoke","operation":1,"process":0,"f":"write","key":"x","input":2,"time":3}
{"type":"ok","operation":1,"process":0,"time":4}
{"type":"invoke","operation":2,"process":1,"f":"read","key":"x","time":5}
{"type":"ok","operation":2,"process":1,"output":1,"time":6}
"""


@pytest.fixture
def stale_read_file(tmp_path: Path) -> str:
    path = tmp_path / "stale.jsonl"
    path.write_text(STALE)
    return str(path)


def test_stages_add_verdict_then_counterexample_then_weaker_levels(stale_read_file: str) -> None:
    decided, shown, graded = check_in_stages(load(stale_read_file), (linearizable(by_name("register")),), Budget())
    assert [each.verdicts[0].validity for each in (decided, shown, graded)] == [Validity.INVALID] * 3
    assert decided.verdicts[0].reason == "not linearizable"
    assert not decided.verdicts[0].evidence
    assert shown.verdicts[0].evidence
    assert shown.graded is None
    assert graded.graded is not None
    assert [each.next for each in (decided, shown, graded)][-1] == ""


def test_a_valid_history_has_one_stage(stale_read_file: str) -> None:
    history = load(stale_read_file)
    (judged,) = check_in_stages(History(history.operations[:2]), (linearizable(by_name("register")),), Budget())
    assert (judged.verdicts[0].validity, judged.next) == (Validity.VALID, "")


def test_the_verdict_is_shown_before_the_counterexample_search(
    stale_read_file: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    shown_by_then: list[str] = []

    def interrupted(*_: object) -> None:
        shown_by_then.append(capsys.readouterr().out)
        raise KeyboardInterrupt

    monkeypatch.setattr(key_checks, "_local_counterexamples", interrupted)
    assert main.run(["check", stale_read_file]) == 1
    assert shown_by_then[0].startswith("INVALID")
    assert capsys.readouterr().out == "  interrupted; the verdict holds\n"


def test_time_between_the_stages_does_not_count(stale_read_file: str, monkeypatch: pytest.MonkeyPatch) -> None:
    now = 0.0
    monkeypatch.setattr(remaining_budget, "monotonic", lambda: now)
    stages = linearizable(by_name("register")).stages(load(stale_read_file), Budget(seconds=1))  # type: ignore[attr-defined]
    next(stages)
    now = 100.0
    assert next(stages).evidence


def test_a_checker_without_a_verdict_does_not_skip_the_other_checkers(stale_read_file: str) -> None:
    class Silent:
        name = "silent"

        def stages(self, history, budget):
            return iter(())

        check = stages

    checkers = [GuardedChecker(Silent()), GuardedChecker(linearizable(by_name("register")))]
    checked = next(check_in_stages(load(Path(stale_read_file)), checkers, Budget(), requested=True))
    assert [verdict.validity for verdict in checked.verdicts] == [Validity.UNKNOWN, Validity.INVALID]
