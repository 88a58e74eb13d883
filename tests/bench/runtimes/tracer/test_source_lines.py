"""Recording the source lines of external servers. Comments in the servers mark the lines that each request must run."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace
from report_viewer import report_viewer
from source_lines import BUILDS, PROGRAMS, RUN, build, executed, failed_run, trace_of
from traced import needs_tracer, require

from splitbrain import RunResult, run
from splitbrain.bench.diagnosis import rerun
from splitbrain.bench.runtimes.arch.host import AARCH64, host_architecture
from splitbrain.reports.events.schema import Event, Trace
from splitbrain.reports.html.viewer.redaction import redacted
from splitbrain.reports.model.checked_run import CheckedRun

pytestmark = [needs_tracer, pytest.mark.slow]

MODULE = "splitbrain.bench.diagnosis.source_lines"
OPTIMIZED = {name: command for name, (command, _) in BUILDS.items()}
C = OPTIMIZED["C"]
C_UNSCHEDULED = f"{C} -fno-schedule-insns"
GO = OPTIMIZED["Go"]
PYTHON = f"""printf '#!/bin/sh\\nexec {sys.executable} -I %s/replica.py $1' "$PWD" > replica && chmod +x replica"""
HOISTED_IN_C = ("hit",) if host_architecture() == AARCH64 else ()
"""On ARM64, GCC's instruction scheduler moves the start of this line ahead of its `if`, so a miss marks it too."""


@pytest.fixture(autouse=True)
def project(monkeypatch: pytest.MonkeyPatch, in_tmp_path: None) -> None:
    monkeypatch.syspath_prepend(PROGRAMS)
    monkeypatch.delenv("SPLITBRAIN_SOURCE")


def failure(command: str, **options: Any) -> tuple[RunResult, Trace]:
    require(command.split()[0])
    build(command, Path.cwd())
    defaults = {"faults": "none", "seed": 1, "clients": 2, "keys": 4, "operations": 60, "rate": 1000}
    result = run(
        "replica_store:system",
        "run",
        binaries={"replica": os.path.abspath("replica")},
        **(defaults | options),
    )
    assert (result.grade, result.unwritten) == ("invalid", ())
    return result, trace_of(result.report.parent)


def markers(trace: Trace, event: Event) -> set[str]:
    return set(re.findall(r"(?m)(?://|#) (\w+)$", "\n".join(executed(trace, event).values())))


def problem(trace: Trace) -> str:
    assert not trace.functions
    assert trace.key_events
    return next(field.value for field in trace.conclusions.fields if field.label == "No source lines")


def assert_lines_match_history(result: RunResult, trace: Trace, hoisted: tuple[str, ...]) -> None:
    operations = {operation.index: operation for operation in result.history.operations}
    seen = set()
    for event in trace.events:
        if event.kind in ("invoke", "complete") and event.id <= trace.failure:
            assert event.code, trace.conclusions
        if event.kind in ("invoke", "complete") and event.code:
            operation = operations[event.operation]
            marker = "write" if operation.f == "write" else "miss" if operation.output is None else "hit"
            seen.add(marker)
            assert event.executed_by == event.server
            assert marker in markers(trace, event)
            allowed = {marker, "copy", *hoisted} if marker == "miss" else {marker, "copy"}
            assert "burst" in event.text or markers(trace, event) <= allowed
    assert seen == {"write", "hit", "miss"}


@pytest.mark.sample
@pytest.mark.parametrize(
    "command", [*OPTIMIZED.values(), C_UNSCHEDULED, PYTHON], ids=[*BUILDS, "C unscheduled", "Python"]
)
def test_each_operation_shows_the_branch_that_produced_its_result(command: str) -> None:
    assert_lines_match_history(*failure(command), hoisted=HOISTED_IN_C if command == C else ())


@pytest.mark.long_except("C")
@pytest.mark.parametrize("command", [C, GO, PYTHON], ids=["C", "Go", "Python"])
def test_the_command_names_functions_without_namespaces(command: str) -> None:
    require(command.split()[0])
    build(command, Path.cwd())
    environment = os.environ | {"SPLITBRAIN_ISOLATION": "translation", "COLUMNS": "160"}
    done = subprocess.run([sys.executable, "-m", "splitbrain", *RUN.split()], env=environment, capture_output=True)
    assert re.search(rb"replica\.\w+:\d+ (get|set)", done.stdout)


def test_cleanup_code_that_two_branches_share_marks_neither() -> None:
    _, trace = failure(OPTIMIZED["C++"])
    writes = [event for event in trace.events if markers(trace, event) == {"write"}]
    assert writes
    assert not [line for event in writes for line in executed(trace, event).values() if "store.get" in line]


def build_with_write_handler(*statements: str) -> str:
    """Return a command that builds the C server with more lines in `set`."""
    require("cc")
    Path("statements").write_text("".join(f"{statement}\n" for statement in statements))
    return f"sed -i '/[/] write/r statements' replica.c && {C} -include fcntl.h"


def test_file_calls_at_the_same_time_keep_their_own_lines() -> None:
    statements = {
        "create": 'int file = creat("new", 0600);',
        "write": 'write(file, "x", 1);',
        "rename": 'rename("new", "data");',
        "sync": "fsync(file);",
    }
    _, trace = failure(build_with_write_handler(*statements.values()))
    source = Path("replica.c").read_text().splitlines()
    events = [event for event in trace.events if event.kind == "file" and event.code]
    assert len({(event.node, event.time) for event in events}) < len(events)
    assert {(call.call, source[call.at.line - 1]) for event in events for call in event.files} == {*statements.items()}


@pytest.mark.long
def test_the_terminal_shows_the_line_of_a_crash() -> None:
    require("cc")
    build(build_with_write_handler("_exit(3);"), Path.cwd())
    environment = os.environ | {"COLUMNS": "160"}
    done = subprocess.run([sys.executable, "-m", "splitbrain", *RUN.split()], env=environment, capture_output=True)
    assert re.search(rb"(?m)^>.* crash +replica\.c:14 set$", done.stdout), done.stdout.decode()


def test_requests_that_are_read_together_are_labeled_as_a_burst() -> None:
    Path("pause.json").write_text(json.dumps([{"family": "pause", "on": "n1", "at": "2ms", "lasts": "15ms"}]))
    result, trace = failure(C, faults="pause.json", clients=6)
    assert_lines_match_history(result, trace, hoisted=HOISTED_IN_C)
    burst = [event for event in trace.events if event.node == "n1" and "burst of 3" in event.text]
    assert len(burst) >= 3
    assert burst[0].code == burst[1].code == burst[2].code
    assert [event.repeats_code for event in burst[:3]].count(False) == 1


@pytest.mark.long
def test_a_sleeping_rpc_handler_keeps_its_request_and_redaction_removes_both() -> None:
    result, trace = failure(GO)
    copies = [event for event in trace.events if event.message and event.message.type == "Peer.Copy#0"]
    assert list(copies[0].message.fields) == ["Key", "Value"]
    assert "copy" in markers(trace, copies[0])

    shared = redacted(CheckedRun(result.record, result.history, result.verdicts, None, trace)).trace
    for secret in ("replica.go", "values.Store", "'Value'", "source lines"):
        assert secret in repr(trace)
        assert secret not in repr(shared)
    assert not any(event.code or event.executed_by for event in shared.events)


def test_source_is_found_for_a_build_in_another_directory() -> None:
    assert_lines_match_history(*failure(f"{C} -fdebug-prefix-map=$PWD=/build/in/container"), hoisted=HOISTED_IN_C)


def test_import_paths_are_resolved_through_go_mod() -> None:
    from splitbrain.bench.runtimes.tracer.lines.project import Project

    Path("server/raft").mkdir(parents=True)
    Path("server/go.mod").write_text("module example.com/kv\n")
    Path("server/raft/log.go").write_text("package raft\n")
    project, program = Project(None), os.path.abspath("kv")
    assert project.source("example.com/kv/raft/log.go", program).path == "server/raft/log.go"
    assert project.source("example.com/other/raft/log.go", program) is None
    assert Project(Path.cwd() / "client").source(os.path.abspath("server/raft/log.go")) is None


@pytest.mark.parametrize("version", [4, 5])
def test_line_programs_agree_with_pyelftools(version: int) -> None:
    from elftools.elf.elffile import ELFFile

    from splitbrain.bench.runtimes.tracer.lines.dwarf import statements

    require("cc")
    build(f"{C} -gdwarf-{version}", Path.cwd())
    with open("replica", "rb") as file:
        dwarf = ELFFile(file).get_dwarf_info()
        rows = [entry.state for unit in dwarf.iter_CUs() for entry in dwarf.line_program_for_CU(unit).get_entries()]
    expected = [(row.address, row.line) for row in rows if row and row.is_stmt and not row.end_sequence]
    assert [(each.address, each.line) for each in statements("replica", lambda _: True, lambda: None)] == expected


@pytest.mark.parametrize("version", [4, 5])
def test_abbreviations_agree_with_pyelftools(version: int) -> None:
    from elftools.elf.elffile import ELFFile

    from splitbrain.bench.runtimes.tracer.lines.abbreviations import AbbreviationTable

    require("c++")
    Path("many.cpp").write_text("#include <map>\n#include <string>\nstd::map<std::string, int> values{{{}, 1}};")
    subprocess.run(["c++", f"-gdwarf-{version}", "-O1", "-shared", "-fPIC", "-o", "many", "many.cpp"], check=True)
    with open("many", "rb") as file:
        dwarf = ELFFile(file).get_dwarf_info()
    expected = dwarf.get_abbrev_table(0)._abbrev_map
    table = AbbreviationTable(dwarf, 0)
    for code in reversed(expected):
        assert table.get_abbrev(code).decl == expected[code].decl
    with pytest.raises(KeyError):
        table.get_abbrev(max(expected) + 1)


def test_a_unit_without_project_files_costs_one_abbreviation(monkeypatch: pytest.MonkeyPatch) -> None:
    from elftools.dwarf.abbrevtable import AbbrevDecl

    from splitbrain.bench.runtimes.tracer.lines.dwarf import statements

    require("cc")
    build(C, Path.cwd())
    parsed = []
    initialize = AbbrevDecl.__init__
    monkeypatch.setattr(AbbrevDecl, "__init__", lambda *args, **fields: parsed.append(initialize(*args, **fields)))
    assert not [*statements("replica", lambda _: False, lambda: None)]
    assert len(parsed) == 1


def test_a_program_of_a_conda_package_is_read_only_on_request() -> None:
    from splitbrain.bench.runtimes.tracer.lines.project import Project
    from splitbrain.bench.runtimes.tracer.lines.tables import LineTables

    require("cc")
    build(f"{C} && mkdir -p env/bin env/conda-meta && cp replica env/bin/db && cp replica env/bin/own", Path.cwd())
    Path("env/conda-meta/db-1.0.json").write_text('{"files": ["bin/db"]}')
    tables = LineTables(Project(None), lambda: None)
    assert not tables.of("env/bin/db").lines
    assert tables.of("env/bin/own").lines
    assert LineTables(Project(Path.cwd()), lambda: None).of("env/bin/db").lines


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ("cc -o replica replica.c", "build it with -g"),
        ("go build -ldflags=-w replica.go", "without the linker flags"),
        (f"{C} && touch -d 2001-01-01 replica", "rebuild it"),
        (f"{C} && sed -i 1,2d replica.c && touch replica", "rebuild it"),
        (f"{C} && rm replica.c", "set SPLITBRAIN_SOURCE"),
    ],
)
def test_missing_source_is_explained_without_a_replay(
    command: str, advice: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(f"{MODULE}.replay_programs", None)
    assert advice in problem(failure(command)[1])


def test_recording_replaces_the_determinism_check(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rerun, "rerun_differences", None)
    assert failure(C)[1].functions


def test_lines_of_a_different_replay_are_discarded(monkeypatch: pytest.MonkeyPatch) -> None:
    def differing(*arguments: Any) -> Any:
        record, events = rerun.replay_programs(*arguments)
        return replace(record, trace=replace(record.trace, hash="another")), events

    promise = failure(C)[0].record.again
    shutil.rmtree("run")
    monkeypatch.setattr(f"{MODULE}.replay_programs", differing)
    result, trace = failure(C)
    assert "differed" in problem(trace)
    assert result.record.again == promise


@pytest.mark.parametrize(
    "function",
    ["bench.runtimes.tracer.lines.recorder.Recorder._end_slice", "reports.trace.external.builder.with_code"],
)
def test_an_error_leaves_the_report(function: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(f"splitbrain.{function}", lambda *_: 1 / 0)
    assert "recording failed" in problem(failure(C)[1])


def test_the_time_limit_stops_the_replay_and_leaves_the_report(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(f"{MODULE}.CHECK_INTERVAL_SECONDS", 0)
    monkeypatch.setattr(f"{MODULE}.process_tree_cpu_seconds", iter(range(1000)).__next__)
    assert "time limit" in problem(failure(C)[1])


def test_ctrl_c_leaves_the_report(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("splitbrain.bench.runtimes.tracer.lines.recorder.Recorder._end_slice", interrupted)
    result, trace = failure(C)
    assert result.interrupted
    assert result.record.story.sentences
    assert trace.key_events


@pytest.mark.long
def test_the_viewer_shows_the_lines_and_a_working_stop_command(browser: Any, tmp_path: Path) -> None:
    require("cc")
    build(C_UNSCHEDULED, tmp_path)
    directory = failed_run(RUN.split(), tmp_path / "runs")
    with report_viewer(browser, tmp_path) as viewer:
        viewer.page.goto((directory / "report.html").as_uri())
        viewer.page.wait_for_selector(".report.ready")
        assert viewer.texts(".listing b")[0] == "get"
        assert viewer.texts(".executed .syntax-comment") in (["// hit"], ["// miss"])
        assert "Changes" not in viewer.texts(".details dt")
        (command,) = viewer.texts(".details .command code")
    stopped = subprocess.run(f"{sys.executable} -m {command} --json", shell=True, capture_output=True, check=True)
    trace = trace_of(directory)
    time = next(event.time for event in trace.events if event.id == trace.failure)
    assert json.loads(stopped.stdout)["t"] == pytest.approx((time - trace.origin) / 1e9, abs=1e-6)
