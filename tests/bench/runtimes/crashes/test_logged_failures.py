"""Runs whose servers log a failure and keep running."""

import re
import shlex
import sys
from pathlib import Path

import pytest
from compose_files import simulated, write
from traced import needs_namespaces, needs_tracer

from splitbrain import Fault, Request, Trigger, UsageError, load, run
from splitbrain.bench.definition.hosts import Remote
from splitbrain.bench.exit_codes import BAD_INPUT, INVALID
from splitbrain.support.units import SECOND

pytestmark = [pytest.mark.slow, needs_tracer, pytest.mark.usefixtures("in_tmp_path")]

MODES = ["simulated", pytest.param("real", marks=pytest.mark.real_time)]
WRITES = [Request("write", "x", value, 0, None) for value in range(1, 13)]
"""Requests without a time are all sent, however slow the machine is."""
DYING_THREAD = "import threading; threading.Thread(target=lambda: {}['quota']).start()"


def run_store(bug, system="system", mode="simulated", options=(), **more):
    more = {"faults": "none", "requests": WRITES, "time": "200ms", **more}
    if mode == "real":
        more["network"] = "loopback"
    return run(f"logging_stores:{system}", seed=1, mode=mode, options={"bug": bug, **dict(options)}, **more)


def advice_in(record) -> str:
    [advice] = [warning for warning in record.warnings if "ignore_in_log" in warning]
    return advice


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("bug", ["handler", "thread"])
def test_an_uncaught_exception_is_a_crash_at_its_frame(mode, bug):
    result = run_store(bug, mode=mode)
    [crash] = result.record.crashes
    assert (result.grade, crash.origin.file, crash.origin.function) == ("crashed", "logging_server.py", "charge")
    if mode == "simulated":
        tenth = next(op for op in result.history.operations if op.input == 10)
        assert tenth.invoked < crash.time < tenth.completed


@pytest.mark.parametrize("mode", MODES)
def test_a_named_log_file_is_read(mode):
    [crash] = run_store("file", "with_file", mode).record.crashes
    assert (crash.origin.reason, crash.excuse) == ("^lost entry", "")


@pytest.mark.parametrize("mode", MODES)
def test_a_report_in_the_last_request_counts(mode):
    result = run_store("last", mode=mode, requests=[*WRITES[:2], Request("read", "last", None, 0, None)])
    assert result.grade == "crashed"


def test_a_report_just_before_a_kill_counts():
    timed = [Request("write", "x", value, 0, value * SECOND // 100) for value in range(1, 13)]
    kill = Fault(family="kill", at=Trigger(moment="complete", n=10), lasts="10ms")
    record = run_store("thread", schedule=[kill], requests=timed).record
    assert record.crashes[0].time <= record.effects[0].started
    assert record.grade == "crashed"


def test_a_report_that_ends_the_process_is_one_crash():
    assert [crash.origin.error for crash in run_store("main").record.crashes] == ["exit code 1"]


def test_reset_connections_and_quoted_values_pass(tmp_path):
    resets = Fault(family="packets.reset", on="all", at=0, lasts="1s", rate=0.3)
    result = run_store("none", requests=(), schedule=[resets], time="2s", rate=30, directory=tmp_path / "run")
    assert "ConnectionResetError" in (result.directory / "nodes/n1.log").read_text()
    assert result


def test_the_suggested_pattern_ignores_the_report_and_changes_nothing_else():
    failed = run_store("thread").record
    pattern = re.search(r"\[r'(.*)'\]", advice_in(failed))[1]
    for ignoring in (run_store("thread", options={"ignore_in_log": pattern}), run_store("thread", "ignoring")):
        assert [crash.excuse for crash in ignoring.record.crashes] == ["ignore_in_log"]
        assert ignoring.record.ignored
        assert ignoring.grade != "crashed"
        assert ignoring.record.event_log == failed.event_log


@pytest.mark.sample
def test_a_report_shrinks_and_replays(cli):
    arguments = "run logging_stores:system -o bug=handler --faults none --operations 40 --seed 1 --shrink"
    assert "in charge" in cli(arguments).stdout
    [smallest] = Path("runs/default").glob("*/smallest")
    assert len(load(smallest / "history.jsonl").operations) < 20
    replayed = cli("replay", smallest)
    assert (replayed.exit_code, "KeyError" in replayed.stdout) == (INVALID, True)


def test_an_invalid_option_is_one_line(cli):
    result = cli("run logging_stores:system -o fail_on_log=[")
    assert (result.exit_code, len(result.stderr.splitlines())) == (BAD_INPUT, 1)


@pytest.mark.parametrize("mode", MODES)
def test_a_maelstrom_programs_log_is_read(mode, tmp_path):
    echo = Path(__file__).parents[1] / "maelstrom/maelstrom_nodes/echo.py"
    (tmp_path / "node.py").write_text(f"{DYING_THREAD}\n{echo.read_text()}")
    test = {"workload": "echo", "mode": mode, "seed": 1, "servers": 1, "faults": "none", "operations": 5, "rate": 100}
    test["binaries"] = {"node": f"{sys.executable} {tmp_path / 'node.py'}"}
    failed = run("maelstrom", **test, options={"settle": "0s"}).record
    assert (failed.grade, failed.crashes[0].origin.file) == ("crashed", "node.py")
    name, pattern = shlex.split(advice_in(failed).partition(" -o ")[2])[0].split("=")
    assert run("maelstrom", **test, options={"settle": "0s", name: pattern})


@needs_namespaces
@pytest.mark.parametrize(
    ("service", "top", "reasons"),
    [
        ("{fail_on_log: [[/data/app.log, lost]]}", "{}", {"KeyError: …": "", "lost": ""}),
        ("{ignore_in_log: [KeyError]}", "{fail_on_log: [started]}", {"KeyError: …": "ignore_in_log", "started": ""}),
    ],
    ids=["file", "both-levels"],
)
def test_a_compose_services_logs_are_read(tmp_path, monkeypatch, service, top, reasons):
    compose = f"""
        services:
          app: {{build: ., command: {sys.executable} -uS app.py, volumes: [/data], x-splitbrain: {service}}}
        x-splitbrain: {top}
    """
    app = f"print('started'); print('lost', file=open('/data/app.log', 'w'))\n{DYING_THREAD}\nthreading.Event().wait()"
    project = tmp_path / "project"
    project.mkdir()
    monkeypatch.chdir(project)
    result = simulated(project, {"compose.yaml": compose, "app.py": app, "tests/parallel_driver_idle": "true"})
    assert {crash.origin.reason: crash.excuse for crash in result.record.crashes} == reasons


@pytest.mark.parametrize(
    ("keys", "problem"), [("{ignore_in_log: ['(']}", "regular expression"), ("{fail_on_log: [[a.log, x]]}", "volume")]
)
def test_a_compose_file_with_a_malformed_setting_is_refused(tmp_path, keys, problem):
    compose = f"services: {{app: {{build: ., command: sleep 9, x-splitbrain: {keys}}}}}"
    write(tmp_path, {"compose.yaml": compose, "tests/parallel_driver_idle": "true"})
    with pytest.raises(UsageError, match=f"app.*{problem}"):
        run("compose.yaml", mode="simulated")


def test_a_named_log_file_is_refused_for_remote_hosts():
    with pytest.raises(UsageError, match=r"db\.log cannot be read on a remote host"):
        run("logging_stores:with_file", remote=Remote(hosts=("127.0.0.1",)))
