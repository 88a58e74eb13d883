"""`explain`, `shrink` and `show` take the latest failure or a run id prefix, and say which run they chose."""

import shutil
from pathlib import Path

import pytest

from splitbrain import Test, run
from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.storage.run_directory import find_run, link_latest
from splitbrain.errors import RunDirectoryError

RUNS = Path("runs")
FAILED, PASSED = RUNS / "default/abc111111111", RUNS / "default/abc222222222"


@pytest.fixture(autouse=True)
def opened_urls(monkeypatch: pytest.MonkeyPatch, in_tmp_path: None) -> list[str]:
    """Saves a failure and then a pass. Returns the URLs that the browser is asked to open."""
    for directory, bug in ((FAILED, "previous-ping"), (PASSED, None)):
        run(Test(system="ping_pong", bug=bug, seed=0, operations=3, faults="none"), directory)
    link_latest(RUNS, PASSED)
    urls: list[str] = []
    monkeypatch.setenv("BROWSER", "unused")
    monkeypatch.setattr("webbrowser.open", lambda url: urls.append(url) is None)
    return urls


@pytest.mark.slow
@pytest.mark.parametrize(("command", "code"), [("explain", 1), ("shrink", 1), ("show", 0)])
def test_the_default_is_the_latest_failure(command: str, code: int, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.run([command]) == code
    assert capsys.readouterr().out.startswith(f"Run: {FAILED} ")


@pytest.mark.slow
def test_explain_advises_on_an_inconclusive_run(capsys: pytest.CaptureFixture[str]) -> None:
    record = run(Test("ping_pong", seed=0, operations=100, faults="none", timeout="0.01ms"), RUNS / "unserved").record
    assert main.run(["explain", "runs/unserved"]) == 2
    printed = " ".join(capsys.readouterr().out.split())
    assert record.sentence in printed
    assert "even without faults. Read the messages with `splitbrain explain runs/unserved --all`" in printed


@pytest.mark.slow
def test_show_opens_a_passing_run_if_it_is_named_or_none_failed(opened_urls: list[str]) -> None:
    assert main.run(["show", "latest"]) == main.run(["show", "abc2"]) == 0
    shutil.rmtree(FAILED)
    assert main.run(["show"]) == 0
    assert opened_urls == [(PASSED / "report.html").resolve().as_uri()] * 3
    (PASSED / "report.html").unlink()
    assert main.run(["show"]) == 0
    assert Path.from_uri(opened_urls[-1]).is_file()
    assert main.run(["show", "--runs-dir", "missing"]) == BAD_INPUT


def test_a_prefix_must_match_one_run_id() -> None:
    second = shutil.copytree(FAILED, Path(f"{FAILED}-2"))
    shutil.copytree(FAILED, second / "smallest")
    assert find_run("abc1", RUNS) == second
    assert find_run("abc1/smallest", RUNS) == second / "smallest"
    with pytest.raises(RunDirectoryError, match=f"{FAILED.name}, {PASSED.name}"):
        find_run("abc", RUNS)
    for name in ("abd", "*", "abc2/smallest"):
        with pytest.raises(RunDirectoryError, match="no such run"):
            find_run(name, RUNS)
