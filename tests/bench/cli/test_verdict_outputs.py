"""Every grade, in every place that shows one: terminal, exit code, JSON, pages, JUnit, pytest and Python."""

import json
import re
from pathlib import Path
from unittest import SkipTest
from xml.etree import ElementTree

import pytest

import splitbrain
from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runner.main_loop import EventRecorder

GRADES = "valid|invalid|crashed|inconclusive|interrupted"
CODES = {"valid": 0, "invalid": 1, "crashed": 1}
RUNS = [
    ("valid", {}),
    ("invalid", {"bug": "forgets"}),
    ("invalid", {"bug": "greedy"}),
    ("invalid", {"system": "graded_register:live", "bug": "lives-once"}),
    ("crashed", {"bug": "divides"}),
    ("vacuous", {"bug": "silent"}),
    ("vacuous", {"bug": "read-only"}),
    ("inert", {"faults": "partition", "operations": 1}),
]


def operation(client, f, start, **more):
    return {"client": client, "op": f, "start": start, "end": start + 1, **more}


LOST_WRITES = [operation(n, "write", 4 * n, value=n + 1, error="timeout") for n in range(20)]
FILES = [
    ("valid", [operation(0, "write", 0, value=1), operation(1, "read", 2, result=1)]),
    ("invalid", [operation(0, "write", 0, value=1), operation(1, "read", 2, result=2)]),
    ("vacuous", LOST_WRITES[:2]),
    ("vacuous", LOST_WRITES + [operation(99, "read", 4 * n + 2, result=None) for n in range(20)]),
    ("unknown", [operation(0, "juggle", 0, value=1, result=2)]),
]


class Label(str):
    """A verdict as people read it. One label stands for the three grades that decide nothing."""


class Outputs:
    """Collects the grade that each place shows. A place that only passes or fails shows True or False."""

    def __init__(self, capsys):
        self.shown, self._capsys = {}, capsys

    def command(self, *words):
        self._capsys.readouterr()
        code = main.run([*map(str, words)])
        printed, place = self._capsys.readouterr().out, " ".join(map(str, words))
        self.shown[f"{place}: exit"] = code
        if "--json" in words:
            document = json.loads(printed)
            fields = [name for name in ("grade", "verdict", "grades", "verdicts") if name in document]
            self.shown |= {f"{place}: {name}": "".join(document[name]) for name in fields}
        else:
            self.shown[place] = Label(re.search(rf"(?m)^({GRADES.upper()})\b", printed)[1].lower())

    def page(self, path):
        text = Path(path).read_text()
        self.shown[f"{path}: title"] = Label(re.search(r"<title>(\w+)", text)[1])
        self.shown[f"{path}: heading"] = Label(re.search(rf">({GRADES.upper()})<", text)[1].lower())

    def junit(self, path):
        cases = ElementTree.parse(path).findall(".//testcase")
        self.shown |= {f"{path}: case {case.get('name')}": case.find("failure") is None for case in cases}

    def checks(self, path):
        for flags in (["--report", "check.html"], ["--json"], ["-q"]):
            self.command("check", path, *flags)
        self.page("check.html")
        verdict = splitbrain.check(path)
        self.shown |= {"check()": verdict.grade, "bool(check())": bool(verdict)}
        self.shown["notebook"] = Label(re.search(rf">({GRADES.upper()})<", verdict._repr_html_())[1].lower())

    def kept(self, run):
        self.shown["results.json"] = json.loads((run / "results.json").read_text())["record"]["grade"]
        self.page(run / "report.html")
        self.command("explain", run)
        self.command("explain", run, "--json")

    def all_show(self, grade):
        label = "inconclusive" if grade in ("unknown", "vacuous", "inert") else grade
        right = {str: grade, Label: label, int: CODES.get(grade, 2), bool: grade == "valid"}
        assert self.shown == {place: right[type(shown)] for place, shown in self.shown.items()}


@pytest.fixture
def outputs(monkeypatch, capsys, in_tmp_path):
    monkeypatch.setattr("splitbrain.bench.diagnosis.trace_rerun.TraceRerun._observe", lambda *_: None)  # It takes long.
    return Outputs(capsys)


def arguments_for(case):
    """The system, its options for Python, and the same as words of a command."""
    options = {"system": "graded_register:system", "faults": "kill", "seed": 1} | case
    system = options.pop("system")
    return system, options, [system, *(word for name, value in options.items() for word in (f"--{name}", value))]


@pytest.mark.slow
@pytest.mark.parametrize(("grade", "case"), RUNS, ids=str)
def test_all_outputs_agree_on_a_run(outputs, grade, case):
    system, options, words = arguments_for(case)
    for flags in (["-q"], ["--json"], ["--junit", "run.xml", "--json"], []):
        outputs.command("run", *words, *flags)
    outputs.junit("run.xml")
    outputs.kept(Path("runs/latest"))
    outputs.checks("runs/latest")
    result = splitbrain.run(system, **options)
    outputs.shown |= {"run()": result.grade, "bool(run())": bool(result), "run().exit_code": result.exit_code}
    outputs.all_show(grade)


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.parametrize(("grade", "case"), RUNS, ids=str)
def test_all_outputs_agree_on_a_campaign_and_a_test_suite(outputs, grade, case):
    system, options, words = arguments_for(case)
    files = ["--junit", "all.xml", "--markdown", "all.md"]
    outputs.command("campaign", *words, "--seeds", 1, "--name", "all", *files, "--json")
    outputs.junit("all.xml")
    head, _, row = (line.strip("| ").split(" | ") for line in re.findall(r"(?m)^\|.*", Path("all.md").read_text()))
    outputs.shown["all.md"] = Label(head[row.index("1")])
    outputs.shown["page"] = Label(re.search(rf"\b1 ({GRADES})", Path("runs/all/index.html").read_text())[1])
    outputs.shown["data frame"] = str(splitbrain.campaign_results("runs/all")["grade"][0])
    try:
        outputs.shown["verify()"] = bool(splitbrain.verify(system, **options))
    except AssertionError, SkipTest:
        outputs.shown["verify()"] = False
    outputs.all_show(grade)


@pytest.mark.parametrize(("grade", "records"), FILES, ids=[grade for grade, _ in FILES])
def test_all_outputs_agree_on_a_history_file(outputs, grade, records):
    Path("history.json").write_text(json.dumps(records))
    outputs.checks("history.json")
    outputs.all_show(grade)


def test_all_outputs_agree_on_an_interrupted_run(outputs, monkeypatch):
    write = EventRecorder.write

    def interrupting(self, event):
        write(self, event)
        if len(self.events) == 40:
            raise KeyboardInterrupt

    monkeypatch.setattr(EventRecorder, "write", interrupting)
    outputs.command("run", *arguments_for({})[2], "--json")
    outputs.kept(Path("runs/latest"))
    outputs.checks("runs/latest")
    Path("runs/latest/results.json").unlink()  # as after kill -9
    outputs.command("check", "runs/latest")
    outputs.all_show("interrupted")


@pytest.mark.parametrize(("later", "case"), [RUNS[0]], ids=str)
def test_a_run_without_time_for_its_check_gets_its_grade_later(outputs, later, case):
    outputs.command("run", *arguments_for(case)[2], "--check-time", "1ns")
    outputs.kept(Path("runs/latest"))
    outputs.all_show("unknown")
    outputs.shown.clear()
    outputs.checks("runs/latest")
    outputs.all_show(later)


@pytest.mark.slow
def test_a_guessed_model_does_not_overrule_the_checkers_of_a_run(outputs):
    """By this workload's model a read may return anything, so the bug is none."""
    outputs.command("run", *arguments_for({"bug": "forgets", "workload": "graded_register:lenient"})[2])
    outputs.checks("runs/latest")
    outputs.all_show("valid")


def test_a_mistake_in_the_users_workload_is_bad_input(outputs, capsys):
    assert main.run(["run", "graded_register:system", "--workload", "graded_register:mistyped"]) == BAD_INPUT
    assert re.search(r"raised AttributeError: .*cliens.* \(graded_register.py:\d+\)", capsys.readouterr().err)
