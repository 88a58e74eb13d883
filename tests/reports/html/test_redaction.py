"""A redacted report has no source code, state, logs or error messages, neither visible nor in its packed data."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from kv_project import splitbrain
from msgspec import structs
from report_data import all_text, runs_in
from samples.handmade import MS, build, record
from samples.traced_run import page_of, traced_run
from traced import needs_tracer

from splitbrain import run
from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.storage.stored_run import read_run
from splitbrain.histories.event import NemesisEvent
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.events.schema import Conclusions, Event, Field, Message
from splitbrain.reports.html.run_page import render
from splitbrain.reports.html.viewer.redaction import redacted, without_solution
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.record import Crash, Finding, Liveness

MARKER = "canary"
ORIGIN = Origin("crash", MARKER, "KeyError", f"/{MARKER}/kv.py", "load", 3, MARKER)
FAILURES = {
    "crash": {"crashes": (Crash(node="s1", sentence=MARKER, time=1, traceback=(MARKER,), origin=ORIGIN),)},
    "invariant": {"findings": (Finding(monitor="one-vote", sentence=MARKER, node="s1", time=1),)},
    "assertion": {"findings": (Finding(monitor="no gaps", sentence=MARKER, node="s1", time=1, is_assertion=True),)},
    "check": {"findings": (Finding(monitor="paid", sentence=MARKER, node="", time=1, is_check=True, reason=MARKER),)},
    "liveness": {"liveness": Liveness(promised=True, met=False, sentence=MARKER)},
    "inconclusive": {"grade": "vacuous", "warnings": (MARKER,)},
}
SERVER = """
import os, socketserver, sys

data, requests = {}, []

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            canary_password, key, *value = line.split()
            requests.append(line)
            print("ERROR canary_log", file=sys.stderr, flush=True)
            bug = sys.argv[1] if len(requests) > 40 else ""
            if bug == "crash":
                os._exit(3)
            if bug == "liveness" or (bug and len(requests) % 5 == 0):
                self.wfile.write(b"ERR canary_error\\n")
                continue
            if value and not bug:
                data[key] = value[0]
            self.wfile.write((b"OK" if value else data.get(key, b"NONE")) + b"\\n")

socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
"""
ADAPTER = """
import sys
from splitbrain import Lines, store

client = Lines(write="canary_login {key} {value}", read="canary_login {key}", ok="OK", missing="NONE")
system = store(sys.executable + " server.py BUG", port=7000, servers=1, durable=False, client=client)
"""


@pytest.mark.slow
@pytest.mark.parametrize("redact", [redacted, without_solution])
@pytest.mark.parametrize(
    "secret", ["self.full", "Store.on_put", "genesis", "journaled", '".data"', "token = 17", "stored x"]
)
def test_both_runs_lose_their_source_state_logs_and_tracebacks(secret, redact):
    crash = Crash(node="s1", sentence="s1 raised KeyError", time=1, traceback=("token = 17",))
    runs = replace(traced_run(), record=record(crashes=(crash,)), trace=None), traced_run()
    assert secret in all_text(page_of(*runs))
    assert secret not in all_text(page_of(*map(redact, runs)))


@pytest.mark.parametrize("kind", FAILURES)
def test_no_description_of_a_failure_is_kept(kind):
    fields = {"grade": "invalid", "sentence": MARKER, "command": MARKER} | FAILURES[kind]
    failed = replace(traced_run(), record=record(**fields), verdicts=(), trace=None)
    assert MARKER in all_text(page_of(failed))
    assert MARKER not in all_text(page_of(redacted(failed))).lower()


@pytest.mark.parametrize("kind", ["log", "event", "crash", "violation", "stall", "deliver"])
def test_events_lose_their_text_and_payloads(kind):
    message = Message(fields={".password": MARKER}, data=MARKER, size=6)
    event = Event(id=0, time=0, kind=kind, node="s1", text=MARKER, message=message, details={"error": MARKER})
    traced = traced_run(events=(event,))
    assert MARKER in all_text(page_of(traced))
    assert MARKER not in all_text(page_of(redacted(traced)))


@pytest.mark.slow
@pytest.mark.long
@needs_tracer
@pytest.mark.parametrize("bug", ["crash", "liveness", "lost-write"])
def test_the_report_of_a_real_server_has_no_marker(tmp_path, monkeypatch, bug):
    monkeypatch.setenv("BROWSER", "true")
    project = tmp_path / "canary_folder"
    project.mkdir()
    (project / "server.py").write_text(SERVER)
    (project / "kv.py").write_text(ADAPTER.replace("BUG", bug))
    options = ["--faults=none", "--operations=80", "--seed=1", "--no-shrink"]
    assert splitbrain(project, "run", str(project / "kv.py"), *options).returncode == 1
    assert splitbrain(project, "show", "--redacted", "shared.html").returncode == 0

    assert "canary_log" in all_text((project / "runs/latest/report.html").read_text())
    shared = all_text((project / "shared.html").read_text()).lower()
    assert shared.partition(MARKER)[2][:100] == ""


@pytest.mark.slow
def test_show_writes_a_copy_and_refuses_a_damaged_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("webbrowser.open", lambda url: True)
    report = run("forgetful_nodes:system", tmp_path / "run", seed=1, faults="none").report
    copy = tmp_path / "shared.html"
    command = ["show", str(report.parent), "--redacted", str(copy)]
    assert main.run(command) == 0
    (complete,), (shared,) = runs_in(report.read_text()), runs_in(copy.read_text())
    assert complete.trace.functions
    assert (shared.trace.functions, len(shared.rows)) == ((), len(complete.rows))
    assert (shared.counterexample, shared.operations) == (complete.counterexample, complete.operations)
    assert 'data-tab="linearization"' in copy.read_text()

    copy.unlink()
    (report.parent / "results.json").write_text("{")
    assert main.run(command) == BAD_INPUT
    assert not copy.exists()


def test_a_stored_counterexample_keeps_its_relaxed_operations(tmp_path):
    result = run("forgetful_nodes:system", tmp_path / "run", seed=1, faults="none", operations=40, trials=False)
    results = json.loads((result.directory / "results.json").read_text())
    stored = results["verdicts"][0]["evidence"][0]
    stored |= {"relaxed": [stored["operations"][0] | {"input": [["r", 1]]}], "elements": [[1, 2]]}
    (result.directory / "results.json").write_text(json.dumps(results))

    evidence = redacted(read_run(result.directory)).verdicts[0].evidence[0]
    assert [operation.input for operation in evidence.relaxed] == [(("r", 1),)]
    assert evidence.elements == ((1, 2),)


@pytest.mark.parametrize(("required", "text"), [((1,), "kill at 30.0 ms"), ((), "none")])
def test_only_the_conclusions_without_free_text_are_kept(required, text):
    stored = (Field("Required faults", MARKER), Field("Point of no return", MARKER, 0), Field(MARKER, "none"))
    conclusions = Conclusions(
        fields=stored, required_faults=required, needs_no_fault=not required, point_of_no_return=0
    )
    traced = replace(traced_run(events=(Event(id=0, time=5 * MS, kind="timer", node="s1"),)), record=record())
    shared = redacted(replace(traced, trace=structs.replace(traced.trace, conclusions=conclusions)))
    assert shared.trace.conclusions.fields == (Field("Required faults", text), Field("Point of no return", "5.0 ms", 0))
    assert MARKER not in all_text(page_of(shared))


def test_the_required_kinds_of_a_partly_shrunk_run_are_kept():
    failed = replace(traced_run(), record=record(required_kinds=("network",), exclusion=MARKER))
    text = all_text(page_of(redacted(failed)))
    assert "network (by kind)" in text
    assert MARKER not in text


def test_a_required_power_failure_starts_after_its_disk_stall():
    stall = Event(id=0, time=30 * MS, kind="fault", fault=1, text="disk stall s1")
    events = stall, structs.replace(stall, id=1, time=45 * MS, text="power s1")
    traced = replace(traced_run(events=events), record=record())
    trace = structs.replace(traced.trace, conclusions=Conclusions(required_faults=(1,)))
    (field,) = redacted(replace(traced, trace=trace)).trace.conclusions.fields
    assert field.value.endswith(" at 45.0 ms")


def test_the_error_of_a_lost_server_is_not_kept():
    lost = NemesisEvent(what="lost", time=5 * MS, targets=("s1",), detail=f"ssh: {MARKER}")
    history = build([(0, "write", 1, None, "ok", 0, 10)], nemesis=[lost])
    assert MARKER in all_text(render(record(), history, []))
    shared = all_text(render(record(), history, [], redact=redacted))
    assert MARKER not in shared
    assert "lost s1" in shared


def test_a_required_administrative_operation_keeps_its_name():
    effect = Effect(unit=1, family="admin", kind="compact", started=30 * MS)
    traced = replace(traced_run(events=()), record=record(effects=(effect,)))
    trace = structs.replace(traced.trace, conclusions=Conclusions(required_faults=(1,)))
    (field,) = redacted(replace(traced, trace=trace)).trace.conclusions.fields
    assert field.value == "admin.compact at 30.0 ms"
