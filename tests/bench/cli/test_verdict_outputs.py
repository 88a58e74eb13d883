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


class Places:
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
def places(monkeypatch, capsys, brief, in_tmp_path):
    monkeypatch.setattr("splitbrain.bench.diagnosis.trace_rerun.TraceRerun._observe", lambda *_: None)  # It takes long.
    return Places(capsys)


def described(case):
    """The system, its options for Python, and the same as words of a command."""
    options = {"system": "graded_register:system", "faults": "kill", "seed": 1} | case
    system = options.pop("system")
    return system, options, [system, *(word for name, value in options.items() for word in (f"--{name}", value))]


@pytest.mark.slow
@pytest.mark.parametrize(("grade", "case"), RUNS, ids=str)
def test_a_run(places, grade, case):
    system, options, words = described(case)
    for flags in (["-q"], ["--json"], ["--junit", "run.xml", "--json"], []):
        places.command("run", *words, *flags)
    places.junit("run.xml")
    places.kept(Path("runs/latest"))
    places.checks("runs/latest")
    result = splitbrain.run(system, **options)
    places.shown |= {"run()": result.grade, "bool(run())": bool(result), "run().exit_code": result.exit_code}
    places.all_show(grade)


@pytest.mark.slow
@pytest.mark.parametrize(("grade", "case"), RUNS, ids=str)
def test_a_campaign_and_a_test_suite(places, grade, case):
    system, options, words = described(case)
    files = ["--junit", "all.xml", "--markdown", "all.md"]
    places.command("campaign", *words, "--seeds", 1, "--name", "all", *files, "--json")
    places.junit("all.xml")
    head, _, row = (line.strip("| ").split(" | ") for line in re.findall(r"(?m)^\|.*", Path("all.md").read_text()))
    places.shown["all.md"] = Label(head[row.index("1")])
    places.shown["page"] = Label(re.search(rf"\b1 ({GRADES})", Path("runs/all/index.html").read_text())[1])
    places.shown["data frame"] = str(splitbrain.campaign_results("runs/all")["grade"][0])
    try:
        places.shown["verify()"] = bool(splitbrain.verify(system, **options))
    except (AssertionError, SkipTest):
        places.shown["verify()"] = False
    places.all_show(grade)


@pytest.mark.parametrize(("grade", "records"), FILES, ids=[grade for grade, _ in FILES])
def test_a_file(places, grade, records):
    Path("history.json").write_text(json.dumps(records))
    places.checks("history.json")
    places.all_show(grade)


def test_an_interrupted_run(places, monkeypatch):
    write = EventRecorder.write

    def interrupting(self, event):
        write(self, event)
        if len(self.events) == 40:
            raise KeyboardInterrupt

    monkeypatch.setattr(EventRecorder, "write", interrupting)
    places.command("run", *described({})[2], "--json")
    places.kept(Path("runs/latest"))
    places.checks("runs/latest")
    Path("runs/latest/results.json").unlink()  # as after kill -9
    places.command("check", "runs/latest")
    places.all_show("interrupted")


@pytest.mark.parametrize(("later", "case"), [RUNS[0]], ids=str)
def test_a_run_without_time_for_its_check_gets_its_grade_later(places, later, case):
    places.command("run", *described(case)[2], "--check-time", "1ns")
    places.kept(Path("runs/latest"))
    places.all_show("unknown")
    places.shown.clear()
    places.checks("runs/latest")
    places.all_show(later)


def test_a_guessed_model_does_not_overrule_the_checkers_of_a_run(places):
    """By this workload's model a read may return anything, so the bug is none."""
    places.command("run", *described({"bug": "forgets", "workload": "graded_register:lenient"})[2])
    places.checks("runs/latest")
    places.all_show("valid")


def test_a_mistake_in_the_users_workload_is_bad_input(places, capsys):
    assert main.run(["run", "graded_register:system", "--workload", "graded_register:mistyped"]) == BAD_INPUT
    assert re.search(r"raised AttributeError: .*cliens.* \(graded_register.py:\d+\)", capsys.readouterr().err)
