"""What a notebook and a program see of histories, verdicts and runs, and what they may hand over."""

import asyncio
import pickle
import sys
import threading
import time
from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
from markupsafe import escape
from seed_search import first, seeds

import splitbrain
import splitbrain.systems.raft
from splitbrain import Budget, History, HistoryError, Operation, Test, UsageError, Validity
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.arguments import _reference_to
from splitbrain.checkers.models import MODELS

CALLS = [("write", "x", 1, None), ("write", "x", 2, None), ("read", "x", None, 1), ("read", "y", None, None)]
INVALID = History(
    tuple(
        Operation(
            index=index,
            process=0,
            f=f,
            key=key,
            input=given,
            output=found,
            outcome="ok",
            call=2 * index,
            return_=2 * index + 1,
            invoked=10 * index,
            completed=10 * index + 9,
        )
        for index, (f, key, given, found) in enumerate(CALLS)
    )
)


def test_reprs_are_one_line_summaries() -> None:
    assert repr(INVALID) == "<History: 4 operations (4 ok)>"
    assert repr(History()) == "<History: 0 operations>"
    assert repr(splitbrain.check(INVALID)).startswith("<Verdict: invalid, 1 of 2 keys not linearizable; first: ")
    result = splitbrain.run(Test(system="ping_pong", seed=1, operations=20, faults="none"))
    assert repr(result).startswith("<RunResult: ping_pong, seed 1: valid, ")
    assert len(repr(result)) < 200
    assert repr(result.record).startswith("<RunRecord: valid, ")
    assert (
        repr(splitbrain.check(INVALID).evidence[0])
        == "<Evidence: stale read or lost write on key 'x', operations 0, 1, 2>"
    )
    assert repr(splitbrain.register()) == "<Model: register, with read, write>"


def test_repr_of_a_test_recreates_it() -> None:
    plain = Test(system="raft", seed=1)
    assert repr(plain) == "Test(system='raft', workload='register', seed=1)"
    other = Test(system="raft", seed=1, servers=3, faults="kill", time=10**9)
    assert repr(other) == "Test(system='raft', workload='register', seed=1, faults='kill', servers=3, time=1000000000)"
    assert eval(repr(other)) == other


class Kind(Enum):
    PUT = 1
    GET = 2


@dataclass
class Call:
    worker: str
    kind: Kind
    item: object
    result: object
    t0: int
    t1: int | None
    error: Exception | None = None


def test_history_from_python_records(monkeypatch: pytest.MonkeyPatch) -> None:
    calls = [
        Call("a", Kind.PUT, (1, 2), None, 1, 2),
        Call("b", Kind.GET, None, [1, 2], 3, 4),
        Call("a", Kind.PUT, np.int64(3), None, 5, None, TimeoutError("after 5 s")),
        Call("b", Kind.GET, None, 3, 6, 7),
    ]
    assert splitbrain.check(calls)
    assert History.from_records(map(vars, calls)) == History.from_records(calls)
    calls[-1].result = 4
    assert not splitbrain.check(calls)
    assert splitbrain.check([]).validity == "unknown"
    with pytest.raises(HistoryError, match="pass one dictionary of named fields per operation"):
        History.from_records([(0, "write", 1)])


def test_only_valid_results_are_truthy() -> None:
    assert not splitbrain.check(INVALID)
    assert not splitbrain.run("ping_pong", bug="previous-ping", seed=1, operations=20, faults="none")
    assert splitbrain.run(Test(system="ping_pong", seed=1, operations=20, faults="none"))


def test_a_verdict_explains_itself() -> None:
    verdict = splitbrain.check(INVALID)
    assert verdict.explain().startswith("process 0 read x = 1")
    assert verdict.explain(INVALID) == verdict.explain()
    assert splitbrain.check(INVALID.filter(key="y")).explain() == ""
    with pytest.raises(UsageError, match=r"verdict\.explain\(history\)"):
        splitbrain.linearizable(splitbrain.register()).check(INVALID, Budget()).explain()


def test_notebooks_show_text_and_a_plot() -> None:
    shown = splitbrain.check(INVALID)._repr_html_()
    assert "INVALID" in shown
    assert "process 0 read x = 1" in shown
    assert shown.count("<svg") == 1
    hostile = Operation(index=0, process=0, f="write", input="<script>alert(1)</script>", call=0, invoked=0)
    assert "<script" not in History((hostile,))._repr_html_()
    result = splitbrain.run(Test(system="ping_pong", seed=1, operations=20, faults="none"))
    assert "splitbrain run ping_pong" in result._repr_html_()


def test_history_filter_selects_operations() -> None:
    assert [operation.index for operation in INVALID.filter(f="write")] == [0, 1]
    assert [operation.index for operation in INVALID.filter(lambda each: each.invoked > 15, key="x")] == [2]
    assert splitbrain.check(INVALID.filter(key="x")).validity is Validity.INVALID
    with pytest.raises(UsageError, match="operations have no field 'client': the fields are index, process"):
        INVALID.filter(client=3)


def test_check_accepts_paths_and_histories(tmp_path: Path) -> None:
    splitbrain.save(INVALID, tmp_path / "h.jsonl")
    for history in (tmp_path / "h.jsonl", str(tmp_path / "h.jsonl"), INVALID):
        assert splitbrain.check(history, "register", 5).validity is Validity.INVALID


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (([1, 2],), r"check\(\) takes a splitbrain.History or the path of a file, not a list"),
        ((INVALID, splitbrain.register), r"not a function: call it, as in register\(\)"),
        ((INVALID, "regsiter"), "no model named 'regsiter'"),
        ((INVALID, None, "soon"), "the budget is 'soon': expected a duration with a unit"),
    ],
)
def test_check_errors_suggest_a_fix(arguments: tuple[object, ...], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        splitbrain.check(*arguments)  # type: ignore[arg-type]


def test_run_errors_suggest_a_fix() -> None:
    with pytest.raises(UsageError, match=r"run\(\) takes one system or a splitbrain.Test, as in run\('raft'"):
        splitbrain.run(3)
    with pytest.raises(UsageError, match=r"run\(\) was given a Test and seed"):
        splitbrain.run(Test("raft"), seed=1)


def test_a_system_is_run_by_its_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    result = splitbrain.run("ping_pong", seed=1, time="3s")
    assert result.test == Test(system="ping_pong", seed=1, time=3 * splitbrain.SECOND)
    assert splitbrain.run(system="ping_pong", seed=1, time="3s").record == result.record
    assert result.grade == "valid"
    assert result.explain().startswith("VALID")
    assert not [*tmp_path.iterdir()]
    assert result.record.event_log in result.report.read_text()
    assert result.report.parent.parent == Path("runs/python")
    assert splitbrain.run("ping_pong", "mine", operations=5).report == Path("mine/report.html")


@pytest.mark.slow
@pytest.mark.long
def test_a_failure_has_a_trace_without_a_run_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    tests = seeds("primary_backup", bug="no-backup-ack", operations=30)
    result = first(tests, lambda result: "linearizable" in result.found_by)
    text, shown = result.explain(), result._repr_html_()
    assert not [*tmp_path.iterdir()]
    kept = splitbrain.run(result.test, "kept")
    assert (text, shown) == (kept.explain(), kept._repr_html_())
    assert "Key events:" in text
    assert escape(kept.record.story.sentences[-1].row.text) in shown
    assert "<svg" in shown.partition("<summary>Evidence")[0]
    evidence = result.verdicts[0].explain()
    assert evidence.splitlines()[0] in text
    assert splitbrain.check(result.history).explain() == evidence  # also in its times


def test_check_takes_a_level() -> None:
    skew = [
        {"process": 0, "f": "txn", "value": [["r", "x", None], ["w", "y", 1]], "start": 0, "end": 9},
        {"process": 1, "f": "txn", "value": [["r", "y", None], ["w", "x", 1]], "start": 1, "end": 8},
    ]
    assert splitbrain.check(skew, level="snapshot-isolation")
    assert splitbrain.check(skew, level="serializable").validity is Validity.INVALID
    with pytest.raises(UsageError, match="pass a level or a model"):
        splitbrain.check(skew, "register", level="serializable")


@pytest.mark.parametrize("name", MODELS)
def test_models_can_be_sent_to_other_processes(name: str) -> None:
    model = MODELS[name].make()
    sent = pickle.loads(pickle.dumps(model))
    assert (sent.name, sent.functions, sent.initial) == (model.name, model.functions, model.initial)
    assert pickle.loads(pickle.dumps(splitbrain.linearizable(model))).name == "linearizable"


def test_a_pickled_model_gives_the_same_verdict() -> None:
    limit = 1
    own = splitbrain.Model("own", frozenset({"read", "write"}), limit, lambda state, _: ((limit, state),))
    sent = pickle.loads(pickle.dumps(own))
    assert repr(splitbrain.check(INVALID, sent)) == repr(splitbrain.check(INVALID, own))


def test_a_check_can_be_cancelled_from_another_thread() -> None:
    begun, budget = threading.Event(), Budget(seconds=60)

    def step(state: int, _: Operation) -> tuple[tuple[object, int], ...]:
        begun.set()
        while not budget.cancelled:
            time.sleep(0.001)
        return ((None, state),)

    def cancel() -> None:
        begun.wait()
        budget.cancel()

    slow = splitbrain.Model("slow", frozenset({"read", "write"}), 0, step)
    threading.Thread(target=cancel).start()
    verdict = splitbrain.check(INVALID, slow, budget)
    assert verdict.validity is Validity.UNKNOWN
    assert "it was stopped" in verdict.reason


def test_histories_come_from_data_frames() -> None:
    history = splitbrain.run(Test(system="primary_backup", seed=1, operations=30)).history
    assert History.from_pandas(history.to_pandas()).operations == history.operations
    frame = pd.DataFrame(
        {
            "client": [0, 1],
            "op": ["write", "read"],
            "value": [3, None],
            "result": [None, 3],
            "start": pd.to_datetime([1, 3], unit="s"),
            "end": pd.to_datetime([2, 4], unit="s"),
        }
    )
    since = frame.assign(start=frame["start"] - frame["start"][0], end=frame["end"] - frame["start"][0])
    for each in (frame, since):
        found = [(operation.f, operation.input, operation.output) for operation in History.from_pandas(each)]
        assert found == [("write", 3, None), ("read", None, 3)]
    keyed = frame.assign(key=["x", "y"])
    assert History.from_pandas(keyed.set_index(["key", "client"])) == History.from_pandas(keyed)
    with pytest.raises(HistoryError, match=r"cannot find the operation or time columns .*\(columns: a"):
        History.from_pandas(pd.DataFrame({"a": [1]}))
    with pytest.raises(UsageError, match="takes a data frame, not a list"):
        History.from_pandas([1])  # type: ignore[arg-type]


def test_integers_that_pandas_has_rounded_are_refused() -> None:
    """Else a large number that is read back would be one that nobody wrote."""
    written, read = [2**53 + 1, 2**53 + 3, None], [None, None, 2**53 + 3]
    frame = pd.DataFrame({"op": ["write", "write", "read"], "start": [0, 2, 4], "end": [1, 3, 5]})
    with pytest.raises(HistoryError, match=r"column result has lost precision .* read it with dtype 'Int64' or 'str"):
        History.from_pandas(frame.assign(value=pd.array(written, dtype="Int64"), result=pd.Series(read)))
    exact = frame.assign(value=pd.array(written, dtype="Int64"), result=pd.array(read, dtype="Int64"))
    assert splitbrain.check(History.from_pandas(exact)).validity is Validity.VALID


@pytest.mark.slow
def test_real_processes_run_in_a_notebook_too() -> None:
    """Whose cells run in an event loop, which waits for them."""

    async def cell() -> str:
        test = Test(system="ping_pong", seed=1, mode="real", faults="none", operations=5, time=10**9)
        grade = splitbrain.run(test).record.grade
        await asyncio.sleep(0)
        assert asyncio.current_task() is not None
        return grade

    assert asyncio.run(cell()) == "valid"


def test_a_system_of_a_notebook_has_no_processes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("__main__.mine", catalogue.system("ping_pong"), raising=False)
    assert splitbrain.run(Test(system="__main__:mine", seed=1, operations=5, faults="none")).record.grade == "valid"
    with pytest.raises(UsageError, match="__main__:mine: server processes must be able to import the system"):
        splitbrain.run(Test(system="__main__:mine", seed=1, mode="real"))


@pytest.mark.slow
def test_latencies_are_plotted() -> None:
    pyplot = pytest.importorskip("matplotlib.pyplot")
    pyplot.switch_backend("agg")
    axes = splitbrain.run(Test(system="primary_backup", seed=1)).history.plot()
    assert axes.get_xlabel() == "invoked (s)"
    assert "ok" in axes.get_legend_handles_labels()[1]
    pyplot.close(axes.figure)


def test_a_system_that_a_script_imports_is_named_by_its_own_module(monkeypatch):
    """multiprocessing registers the script a second time, as `__mp_main__`."""
    system = replace(splitbrain.systems.raft.system, name="imported")
    for name in ("__mp_main__", "its_module"):
        monkeypatch.setitem(sys.modules, name, SimpleNamespace(imported=system))
    assert _reference_to(system, "system") == "its_module:imported"
