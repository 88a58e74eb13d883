"""Files of transactions: what is read natively is what any other history would say of them."""

import io
import json
import struct
from pathlib import Path
from random import Random

import pytest
from oracles.every_order import history_of, tiny

from splitbrain.checkers.transactions import judge, transactions_of
from splitbrain.errors import HistoryError
from splitbrain.histories import general_reader, store
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.histories.store import load
from splitbrain.histories.transactions.files import TransactionFile

HEADER = '{"format":"splitbrain","version":1}\n'
OURS = (
    HEADER
    + '{"type":"nemesis","what":"start","time":1,"unit":0,"fault":"kill","targets":["s1"]}\n'
    + '{"type":"invoke","operation":0,"process":0,"time":2,"f":"txn","input":[["append","x",1]],"node":"c0"}\n'
    + '{"type":"fail","operation":0,"process":0,"time":5,"error":"timed out"}\n'
    + '{"type":"nemesis","what":"stop","time":6,"unit":0}\n'
)
JEPSEN = """
{:type :info, :process :nemesis, :f :start-partition, :value nil, :time 1, :index 0}
{:type :invoke, :process 3, :f :txn, :value [[:append :x 1] [:r "y" nil]], :time 2, :index 1, :node "n1"}
{:type :invoke, :process 4, :f :txn, :value [[:r :x nil]], :time 3, :index 2}
{:type :info, :process 3, :f :txn, :value [[:append :x 1] [:r "y" nil]], :time 4, :index 3, :error [:conn "lost"]}
{:type :fail, :process 4, :f :txn, :value :unavailable, :time 9, :index 4}
{:type :invoke, :process 4, :f :txn, :value [[:r :x nil]], :time 10, :index 5}
{:type :ok, :process 4, :f :txn, :value [[:r :x [1]]], :time 11, :index 6}
"""
DBCOP = [
    [
        {
            "events": [{"Read": {"variable": a, "version": None}}, {"Write": {"variable": b, "version": 1}}],
            "committed": True,
        }
    ]
    for a, b in ((0, 1), (1, 0))
]


def assert_matches_general_reader(path: Path) -> None:
    """The file says the same as any other history in it, without being read as one."""
    found, other = load(path), general_reader.read(str(path), path.read_bytes(), None, {})
    assert isinstance(found, TransactionFile)
    assert found.at(range(len(found))) == other.operations
    assert found.nemesis == other.nemesis
    assert (found.span, found.counts, found.warnings) == (other.span, other.counts, other.warnings)
    assert "whole" not in vars(found)


def test_operations_match_the_history(tmp_path: Path) -> None:
    random = Random(5)
    for name in ("history.jsonl", "history.edn"):
        for _ in range(20):
            history = history_of(tiny(random, most=9))
            events = (NemesisEvent(what="heal", time=3),) if random.random() < 0.5 else ()
            store.save(History(history.operations, events), tmp_path / name)
            assert_matches_general_reader(tmp_path / name)


def test_faults_nodes_and_errors_match_the_general_reader(tmp_path: Path) -> None:
    (tmp_path / "ours.jsonl").write_text(OURS)
    assert_matches_general_reader(tmp_path / "ours.jsonl")
    (tmp_path / "jepsen.edn").write_text(JEPSEN)
    assert_matches_general_reader(tmp_path / "jepsen.edn")


@pytest.mark.parametrize(
    "text",
    [
        "r(1,0,0,0)\nw(2,1,0,0)\nr(2,0,1,1)\nw(1,1,1,1)\nw(1,7,1,-1)\n",
        "r 1 0\nw 2 1\n=====\nr 2 0\nw 1 1\n-----\nr 1 1",
        "{:type :ok, :value [[:r 1 nil] [:w 2 1]]}\n{:type :ok, :value [[:r 2 nil] [:w 1 1]]}",
        '[{"type":"ok","process":0,"value":[["r",1,null],["w",2,1]]},\n'
        '{"type":"ok","process":1,"value":[[":r",2,null],[":w",1,1]]}]',
        "// write skew\n[x==? y:=1] [y:=7]!\n---\n[y==? x:=1]\n",
        json.dumps(DBCOP),
        json.dumps({"params": {"id": 0}, "info": "generated", "data": DBCOP}, indent=2),
    ],
    ids=["plume", "awdit", "completions in edn", "completions in json", "dbcop", "dbcop's json", "dbcop's file"],
)
def test_files_without_calls_have_no_order_between_sessions(text: str, tmp_path: Path) -> None:
    (tmp_path / "history").write_text(text)
    found = judge(transactions_of(load(tmp_path / "history")))
    assert found.headline == "strong snapshot isolation holds; serializable is violated (write skew)"


def test_binary_files_of_dbcop(tmp_path: Path) -> None:
    def session(read: int, written: int) -> bytes:
        steps = struct.pack("<Q?QQ??QQ??QQ?", 3, False, read, 0, True, True, written, 1, True, False, read, 9, False)
        return struct.pack("<Q", 1) + steps + b"\1"

    whole = bytes(40) + (struct.pack("<Q", 2) + b"db") * 3 + struct.pack("<Q", 2) + session(1, 2) + session(2, 1)
    path = tmp_path / "history.bincode"
    path.write_bytes(whole)
    assert judge(transactions_of(load(path))).weakest_violated == "serializable"
    path.write_bytes(whole[:-5])
    with pytest.raises(HistoryError, match="truncated or is not a dbcop history"):
        load(path)


@pytest.mark.parametrize(
    "text",
    [
        "[{:type :invoke, :f :write, :value [[:w 0 1]]} {:type :ok, :f :write, :value [[:w 0 1]]}\n"
        " {:type :invoke, :f :read, :value [[:r 0 nil]]} {:type :ok, :f :read, :value [[:r 0 nil]]}]",
        json.dumps(
            [
                {"process": 0, "type": kind, "value": steps}
                for steps in ([], [[":w", 0, 1]], [[":r", 0, None]])
                for kind in ("invoke", "ok")
            ]
        ),
        "w(1,1,0,0)\nr(1,0,0,1)\n",
    ],
    ids=["without processes", "without f", "plume"],
)
def test_one_session_on_standard_input(text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
    found = judge(transactions_of(load("-")))
    assert found.headline == "serializable holds; strong session read atomic is violated (stale read)"


@pytest.mark.parametrize("has_option", [False, True])
@pytest.mark.parametrize("field", ["ops", "txn"])
@pytest.mark.parametrize(
    "event",
    [
        '{{"process": {0}, "type": "{1}", "{2}": [["append", "x", {0}]]}}',
        '{{"client": {0}, "type": "{1}", "f": "txn", "{2}": [["append", "x", {0}]]}}',
        "{{:process {0}, :type :{1}, :{2} [[:append :x {0}]]}}",
    ],
    ids=["process", "client", "edn"],
)
def test_events_may_have_their_steps_in_any_field(event: str, field: str, has_option: bool, tmp_path: Path) -> None:
    path = tmp_path / "history"
    path.write_text("".join(event.format(client, kind, field) + "\n" for kind in ("invoke", "ok") for client in (1, 2)))
    history = load(path, fields=f"value={field}" if has_option else "")
    assert [(op.f, op.output) for op in history] == [("txn", (("append", "x", client),)) for client in (1, 2)]
