"""The benchmark of the checker measures what it says: its histories are what they claim to be, and it runs."""

import sys
from dataclasses import replace
from pathlib import Path

import checker
import pytest
from checker_suite import clients, forms, ordinary, peers, rivals, rows, strings
from checker_suite.measure import Cell
from checker_suite.plot import plot
from checker_suite.shapes import OPEN, Shape, record
from checker_suite.targets import TARGETS, evaluate
from click.testing import CliRunner
from oracles.random_columns import is_linearizable

import splitbrain
from splitbrain.histories.formats.known_formats import read_natively

SMALL = Shape(12, clients=3)
SHAPES = {
    "unique": SMALL,
    "unique-crashed": replace(SMALL, crashed=2),
    "values": replace(SMALL, values=2),
    "values-cas-crashed": replace(SMALL, values=3, cas=True, crashed=2),
    "unique-cas-crashed": replace(SMALL, cas=True, crashed=2),
    "keys": replace(SMALL, keys=3, crashed=1),
}


@pytest.mark.parametrize("shape", SHAPES.values(), ids=SHAPES)
def test_histories_are_linearizable(shape: Shape) -> None:
    for seed in range(20):
        recorded = record(replace(shape, seed=seed))
        assert sum(recorded.return_ == OPEN) == shape.crashed
        assert all(map(is_linearizable, forms.columns(recorded)))


@pytest.mark.slow
@pytest.mark.parametrize("shape", [SMALL, replace(SMALL, crashed=3), replace(SMALL, values=8, cas=True, crashed=2)])
def test_a_stale_read_is_not_linearizable(shape: Shape) -> None:
    for seed in range(20):
        recorded = record(replace(shape, operations=60, stale=True, seed=seed))
        history = forms.history(recorded)
        assert splitbrain.check(history).validity == "invalid"
        assert rivals.prepared_history(history)() is False
        assert rivals.prepared_columns(forms.columns(recorded))() is False


def test_concurrency_matches_the_client_count() -> None:
    columns = forms.columns(record(Shape(1_000, clients=7)))[0]
    calls, returns = sorted(columns.times.call), sorted(columns.times.return_)
    depth = [place + 1 - sum(end < call for end in returns) for place, call in enumerate(calls)]
    assert max(depth) == 7
    assert sum(depth) / len(depth) > 6.5


def test_all_forms_are_the_same_history() -> None:
    recorded = record(replace(SMALL, operations=200, crashed=5, values=5, cas=True))
    history, (columns,) = forms.history(recorded), forms.columns(recorded)
    assert len(history) == 200
    assert splitbrain.check(history).validity == "valid"
    assert [*columns.times.call] == sorted(operation.call for operation in history.operations)


def test_strings_are_linearizable() -> None:
    history = strings.appends(300, 5)
    assert len(history) == 300
    assert splitbrain.check(history).validity == "valid"


@pytest.mark.parametrize("format", peers.FORMATS)
def test_peers_get_the_same_history(format: str, tmp_path: Path) -> None:
    history = forms.history(record(replace(SMALL, operations=50)))
    assert peers.write(history, tmp_path / "file", format)
    written = splitbrain.load(tmp_path / "file")
    assert [operation.call for operation in written] == [operation.call for operation in history]
    assert {operation.outcome for operation in written} == {"ok"}


def test_every_target_is_a_row() -> None:
    present = {(series.name, x) for series in rows.SERIES for x in series.histories}
    assert all((series, x) in present for target in TARGETS for series, x, _ in target.needs)


@pytest.mark.skipif(sys.platform != "linux", reason="it looks at the processor time of other processes as Linux has it")
@pytest.mark.slow
def test_benchmark_command_prints_timings_and_writes_a_plot(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    tiny = rows.Series("length", "tiny", "operations", "columns", {30: SMALL}, 30)
    monkeypatch.setattr(checker, "SERIES", (tiny,))
    picture = tmp_path / "picture.svg"
    invocation = CliRunner().invoke(
        checker.main, ["--quick", "--only", "length", "--peer", "cat {file}", "--plot", str(picture)]
    )
    assert invocation.exit_code == 0, invocation.output
    assert invocation.output.count(" ms ") + invocation.output.count(" us ") == 3
    assert picture.read_text().startswith("<svg")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="it looks at the processor time of other processes as Linux has it")
@pytest.mark.parametrize("wrong", [False, True])
def test_process_benchmark_checks_exit_codes_and_reports_memory(wrong: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    """Their exit codes are compared with what the history is."""
    shape = rows.Object("counter", 150, 3, wrong=wrong)
    monkeypatch.setattr(
        checker, "SERIES", (rows.Series("process", "tiny", "seed", "command", {1: shape}, 1, model="counter"),)
    )
    invocation = CliRunner().invoke(checker.main, ["--quick", "--only", "process"])
    assert invocation.exit_code == 0, invocation.output
    assert " MB " in invocation.output


def test_targets_are_missed_without_a_figure() -> None:
    cells = {place: Cell(missing="> 60 s") for target in TARGETS for place in target.needs}
    assert not any(target.met(figure) for target, figure in evaluate(cells))
    assert "<svg" in plot(cells)


@pytest.mark.parametrize("kind", clients.OBJECTS)
def test_ordinary_histories_are_linearizable(kind: str, tmp_path: Path) -> None:
    clients.write(clients.Load(kind, 600, keys=2, clients=4), 1, tmp_path / "h.jsonl")
    assert splitbrain.check(tmp_path / "h.jsonl").validity == "valid"
    assert read_natively((tmp_path / "h.jsonl").read_bytes(), "paired")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="it looks at the processor time of other processes as Linux has it")
@pytest.mark.parametrize(("peer", "result"), [("false", "MISSED"), ("true", "not compared")])
def test_a_peer_counts_only_with_the_right_verdict(peer: str, result: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        ordinary, "TARGETS", [ordinary.Target("tiny", clients.Load("bank", 400, clients=2, wrong=True), 0)]
    )
    invocation = CliRunner().invoke(checker.main, ["--quick", "--only", "ordinary", "--peer", peer])
    assert invocation.output.rstrip().endswith(result)


@pytest.mark.parametrize("kind", ["kv", "cas", "unique"])
def test_a_wrong_read_makes_an_ordinary_history_invalid(kind: str, tmp_path: Path) -> None:
    path = ordinary.history_file(clients.Load(kind, 600, keys=2, clients=4, wrong=True), 1, tmp_path)
    assert splitbrain.check(path).validity == "invalid"
