"""Six nights of a user's store, with a rare bug, a fix and a second bug. All outputs give the same counts."""

import re
import shutil
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from splitbrain.bench.campaign.execution.store import read_reruns, read_rows
from splitbrain.bench.cli import main
from splitbrain.bench.web.index import RunIndex
from splitbrain.reports.html.templating import render_template

STORE = """
from dataclasses import replace
from graded_register import Caller, Deployment, Register, Request, system as graded

class Store(Register):
    def __init__(self):
        super().__init__(None)

    def on_Request(self, ctx, src, msg: Request):
        if not self.requests:
            luck = [ctx.random.random() for _ in range({draws})][-1]
            self.bug = {bug}
        super().on_Request(ctx, src, msg)

system = replace(graded, name="store", deploy=lambda *_: Deployment({{"s1": Store}}, {{"s1": "server"}}, Caller))
"""
RARE, SECOND = '"forgets" if luck < 0.25 else None', '"greedy"'


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_failure_status_is_tracked_across_six_campaigns(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.setattr(sys, "dont_write_bytecode", True)

    def night(bug: str, seed: int, seeds: int, draws: int = 1, known: tuple[str, ...] = ()) -> tuple[int, str]:
        """The exit code, and the count of causes."""
        Path("six_nights.py").write_text(STORE.format(bug=bug, draws=draws))
        Path("n.toml").write_text(f'system = "six_nights.py"\nfaults = "none"\nkeys = 1\nknown = {[*known]}\n')
        options = f"--seed {seed} --seeds {seeds} --operations 40 --keep 1 -j 1 --junit n.xml --markdown n.md"
        code = main.run(["campaign", "n.toml", "--no-shrink", *options.split()])
        *_, report, last = capsys.readouterr().out.splitlines()
        headline, outcome = re.fullmatch(r"(.+): (.+?) in [\d.]+ s.*", last).groups()
        served = render_template("runs.html", **RunIndex(Path("runs")).listing("", ""))
        for page in (Path(report.removeprefix("Report: ")).read_text(), served):
            assert re.search(r"<h1>(.*?)\s*</h1>", page)[1] == headline
            assert outcome in page
        assert Path("n.md").read_text().startswith(f"## n: {headline}\n\n{outcome}.")
        suite = ElementTree.parse("n.xml").find("testsuite")
        assert suite.findtext("system-out") == f"{headline}: {outcome}"
        assert int(suite.get("failures")) == code
        return code, headline

    assert night(RARE, 0, 30) == (1, "1 new failure group")
    rows = list(read_rows(Path("runs/n")))
    passing, (name,) = next(row.seed for row in rows if row.passed), {row.name for row in rows if not row.passed}
    assert night(RARE, passing, 1) == (1, "1 failure group still there")

    # A change that fixes nothing, and with which the example and the test happen to pass.
    (example,) = (row for row in read_reruns(Path("runs/n-2")) if row.purpose == "example")
    draws = next(each for each in range(2, 50) if _passes(each, example.seed))
    assert night(RARE, example.seed, 1, draws) == (1, "1 failure group still there")
    assert [row.passed for row in read_reruns(Path("runs/n-3")) if row.purpose == "example"] == [True]

    assert night("None", 100, 30) == (0, "1 failure group resolved")
    assert night(SECOND, 200, 2) == (1, "1 new failure group")
    assert night(SECOND, 300, 2, known=("store: quota",)) == (0, "1 known failure group")

    (history,) = RunIndex(Path("runs")).listing("", "")["histories"]
    second, first = history.groups
    assert [point.campaign for point in first.trend] == ["n", "n-2", "n-3", "n-4", "n-5", "n-6"]
    assert [(group.system, group.name) for group in history.groups] == [("store", "quota"), ("store", name)]
    assert [point.failures for point in second.trend] == [0, 0, 0, 0, 2, 2]
    assert [point.status for point in first.trend] == ["new", "still there", "still there", "gone", "", ""]
    assert (first.trend[0].failures, first.trend[1].failed_reruns) == (sum(not row.passed for row in rows), 1)


def _passes(draws: int, seed: int) -> bool:
    Path(f"changed_{draws}.py").write_text(STORE.format(bug=RARE, draws=draws))
    options = f"--seed {seed} --faults none --keys 1 --operations 40 --no-shrink -q --runs-dir tried"
    return main.run(["run", f"changed_{draws}.py", *options.split()]) == 0


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("in_tmp_path")
def test_a_rare_failure_is_resolved_by_its_fix_and_not_by_harmless_edits(cli, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    store = Path("to_resolve.py")
    rare = '"forgets" if luck < 0.06 else None'
    campaign = "campaign to_resolve.py --faults none --keys 1 --operations 40 --keep 1 -j 1 --shrink"
    store.write_text(STORE.format(bug=rare, draws=1))
    cli(f"{campaign} --seeds 1000 --max-failures 1", expect=1)

    for draws in range(2, 6):
        shutil.copytree("runs", f"edited-{draws}", symlinks=True)
        store.write_text(STORE.format(bug=rare, draws=draws))
        output = cli(f"{campaign} --seeds 1 --runs-dir edited-{draws}", expect=1).stdout
        assert "still there" in output
        assert "resolved" not in output

    store.write_text(STORE.format(bug="None", draws=1))
    assert "1 failure group resolved" in cli(f"{campaign} --seeds 1", expect=0).stdout
