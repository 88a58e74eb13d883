"""The table of real failures: nothing is cut off, and the decisive rows are there."""

import re

import pytest
from seed_search import first, seeds, seeds_and_workloads
from stored_plans import ENTRIES, stored
from traces import trace_of, traced_run

from splitbrain import Test
from splitbrain.bench.cli.demo import DEMO
from splitbrain.bench.definition.catalogue import system
from splitbrain.reports.formatting.operation_values import written
from splitbrain.reports.html.viewer.data import run_data
from splitbrain.reports.html.viewer.redaction import redacted
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.violation import violation_of
from splitbrain.reports.terminal.event_table import milliseconds, summary_text, table_lines
from splitbrain.reports.trace.listing import Filter, listing
from splitbrain.systems.primary_backup.client import Client
from splitbrain.systems.primary_backup.server import Refuse, Server
from splitbrain.systems.primary_backup.store import Store

pytestmark = pytest.mark.slow

BUGS = [(name, bug) for name in ("primary_backup", "paxos", "sharded") for bug in system(name).bugs]
NO_FAULTS = Test("primary_backup", servers=2, clients=1, operations=10, faults="none", seed=1)


def assert_whole(story):
    """Every printed word is a whole word of a row, and no word of a label or an effect is missing."""
    rows = story.main_rows
    required = {word for row in rows for text in (row.cells.label, *row.cells.effects) for word in words(text)}
    optional = {word for row in rows for text in (*row.cells.as_row, row.cells.code) for word in words(text)}
    times = {f"{row.time / 1e6:.1f}" for row in rows}
    for width in (80, 120):
        _, *lines = (line.text for line in table_lines(rows, 0, width))
        assert max(map(len, lines)) <= width
        assert required <= words(" ".join(lines)) <= optional | times | {">", "at"}
        assert "…" not in "".join(lines)


def ignore(self, ctx, src, msg):
    """The body of a handler that does nothing."""


def refuse(self, ctx, src, msg):
    if self.view.number <= msg.view:
        ctx.send(src, Refuse(self.view))


def give_up(self, ctx):
    """The body of a retry timer that does nothing."""


def load_without_replies(self, transfer):
    self.data = dict(transfer.data)


def words(text):
    return set(text.replace(";", " ").split())


def test_no_row_of_the_demo_is_cut(tmp_path):
    assert_whole(traced_run(DEMO, tmp_path).record.story)


@pytest.mark.long
@pytest.mark.parametrize(("name", "bug"), BUGS)
def test_no_row_of_a_planted_bug_is_cut(tmp_path, name, bug):
    tests = [stored(f"{name}/{bug}")] if f"{name}/{bug}" in ENTRIES else seeds_and_workloads(name, bug)
    result = first(tests, lambda result: result.grade == "invalid")
    assert_whole(traced_run(result.test, tmp_path).record.story)


def test_the_table_has_the_write_of_the_expected_value(tmp_path):
    def expects_one_number(result):
        violation = violation_of(result)
        return violation and len(violation.allowed) == 1 and violation.allowed[0].isdigit()

    result = first(seeds("paxos", bug="ignores-votes", fail_on="linearizable"), expects_one_number)
    expected = int(violation_of(result).allowed[0])
    (write,) = (operation for operation in result.history if written(operation) == expected)
    rows = traced_run(result.test, tmp_path).record.story.main_rows
    assert {("invoke", write.invoked), ("complete", write.completed)} & {(row.kind, row.time) for row in rows}


def test_the_table_has_the_dropped_message_with_the_expected_value(tmp_path):
    rows = traced_run(stored("lost copy"), tmp_path).record.story.main_rows
    assert any(row.kind == "drop" and "value=13" in row.cells.fields for row in rows)


@pytest.mark.long
def test_a_liveness_failure_shows_the_ignored_response(tmp_path, monkeypatch):
    monkeypatch.setattr(Client.on_Reply, "__code__", ignore.__code__)
    story = traced_run(NO_FAULTS, tmp_path).record.story
    repeated = {row.cells.label for row in story.main_rows if row.cells.note.startswith("×")}
    assert {"Request", "Reply"} <= repeated
    assert any(row.kind == "invoke" for row in story.main_rows)


@pytest.mark.long
def test_a_liveness_failure_shows_why_a_server_waits(tmp_path, monkeypatch):
    monkeypatch.setattr(Server.on_Transferred, "__code__", ignore.__code__)
    story = traced_run(NO_FAULTS, tmp_path).record.story
    last = {row.cells.label: row.cells for row in story.main_rows}
    assert last["Request"].effects == ("no change", "`not self.synced` is true")
    assert last["Transferred"].note.startswith("×")
    assert any("synced: true → false" in row.cells.effects for row in story.main_rows)
    assert any({"primary", "synced=false", "timers: tick"} <= set(node.facts) for node in story.stalled_nodes)


@pytest.mark.long
def test_a_liveness_failure_shows_why_a_server_refuses_its_peer(tmp_path, monkeypatch):
    monkeypatch.setattr(Server.on_Forward, "__code__", refuse.__code__)
    story = traced_run(NO_FAULTS, tmp_path).record.story
    last = {row.cells.label: row.cells for row in story.main_rows}
    assert last["Forward"].effects[-1] == "`self.view.number <= msg.view` is true"


@pytest.mark.long
def test_a_liveness_failure_does_not_warn_that_there_is_nothing_to_check(tmp_path, monkeypatch):
    monkeypatch.setattr(Client.on_Reply, "__code__", ignore.__code__)
    record = traced_run(NO_FAULTS, tmp_path).record
    assert "no operation ever succeeded" in record.liveness.notes
    assert not record.warnings


def test_the_table_explain_and_the_viewer_open_with_the_same_events(tmp_path):
    result = traced_run(DEMO, tmp_path)
    trace = trace_of(result)
    run = CheckedRun(result.record, result.history, result.verdicts, None, trace)
    ids = run_data(run, trace, None).main_events
    events = [event for event in trace.events if event.id in ids]
    assert len(events) < len(trace.key_events)
    assert {(event.time, event.kind) for event in events} == {
        (row.time, row.kind) for row in run.record.story.main_rows
    }
    assert run_data(redacted(run), redacted(run).trace, None).main_events == ids

    printed = "\n".join(line.text for line in listing(trace, Filter(), 120))
    assert re.findall(r"(?m)^[ >] +(\d+\.\d)  ", printed) == [milliseconds(e.time - trace.origin) for e in events]
    completing = {event.cause for event in events if event.kind == "complete"}
    events += (event for event in trace.events if event.id in completing)
    executed = {trace.functions[call.function].name for event in events for call in event.code}
    listed = re.findall(r"(\S+)  \(\* ran at", printed)
    (omitted,) = re.findall(r"(\d+) more functions ran. To see all of them, pass -v", printed)
    assert len(executed - set(listed)) == len(executed) - len(listed) == int(omitted)
    verbose = "\n".join(line.text for line in listing(trace, Filter(), 120, is_verbose=True))
    assert executed <= set(re.findall(r"(\S+)  \(\* ran at", verbose))


def test_explain_and_the_viewer_start_at_the_handler_that_broke_an_invariant(tmp_path):
    tests = seeds("primary_backup", bug="no-backup-ack", faults="partition", fail_on="linearizable")
    result = traced_run(first(tests, lambda result: "linearizable" in result.found_by).test, tmp_path)
    trace = trace_of(result)
    start_id = run_data(
        CheckedRun(result.record, result.history, result.verdicts, None, trace), trace, None
    ).starting_event
    (start,) = (event for event in trace.events if event.id == start_id)
    finding = result.record.findings[0]
    assert (start.node, start.time) == (finding.node, finding.time)

    lines = [line.text for line in listing(trace, Filter(), 120)]
    assert lines[0].startswith(f"Start at: Server.on_Request on {finding.node}")
    assert "Server.on_Request" in next(line for line in lines if "(* ran at" in line)


def test_a_liveness_failure_starts_with_the_stuck_operation_and_its_timers(tmp_path, monkeypatch):
    monkeypatch.setattr(Client.on_Reply, "__code__", ignore.__code__)
    monkeypatch.setattr(Client.on_timer_retry, "__code__", give_up.__code__)
    story = traced_run(NO_FAULTS, tmp_path).record.story
    operation, timers, *_ = summary_text(story, 0)
    assert operation.startswith("Stuck operation: c0 ")
    assert re.match(r"Client timers: retry fired once, at [\d.]+ ms; none pending", timers)
    assert any(row.cells.place == "c0" and row.cells.note == "retry" for row in story.main_rows)


def test_the_table_has_the_transfer_that_first_broke_an_invariant(tmp_path, monkeypatch):
    monkeypatch.setattr(Store.load, "__code__", load_without_replies.__code__)
    result = first(seeds("primary_backup"), lambda result: "backup-equal" in result.found_by)
    rows = traced_run(result.test, tmp_path).record.story.main_rows
    assert any(row.cells.label == "Transfer" and row.time <= result.record.findings[0].time for row in rows)


def test_a_row_names_the_function_of_the_store_instead_of_the_timer_of_its_log(tmp_path):
    tests = seeds("sharded", bug="serves-on", servers=1, faults="none", operations=40)
    result = first(tests, lambda result: "linearizable" in result.found_by)
    rows = [row.cells for row in traced_run(result.test, tmp_path).record.story.main_rows]
    assert any(row.label == "Values.execute" and row.code.endswith(" execute") for row in rows)
    assert not any("alone" in row.code + row.note for row in rows)


@pytest.mark.long
def test_a_repeated_event_with_two_rows_is_counted_once(tmp_path, monkeypatch):
    monkeypatch.setattr(Server.on_Forward, "__code__", refuse.__code__)
    rows = traced_run(NO_FAULTS, tmp_path).record.story.main_rows
    notes = [row.cells.note for row in rows if row.cells.label == "Refuse"]
    assert len(notes) > 1
    assert sum(note.startswith("×") for note in notes) == 1
