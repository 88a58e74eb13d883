"""Transactions that are read straight from the text of a file are those of its history."""

from pathlib import Path
from random import Random

import pytest
from oracles.every_order import history_of, tiny
from same_transactions import assert_same_transactions

from splitbrain.checkers.transactions import judge, transactions_of
from splitbrain.histories import general_reader, store
from splitbrain.histories.history import History
from splitbrain.histories.transactions.reader import read


def saved_bytes(history: History, path: Path) -> bytes:
    store.save(history, path)
    return path.read_bytes()


@pytest.mark.slow
def test_splitbrain_format_is_read_natively(tmp_path: Path) -> None:
    random = Random(3)
    for _ in range(60):
        history = history_of(tiny(random, most=20))
        found = read(saved_bytes(history, tmp_path / "history.jsonl"))
        assert found is not None
        assert_same_transactions(found, transactions_of(history))


@pytest.mark.slow
@pytest.mark.parametrize("lists", [True, False])
def test_edn_and_registers(lists: bool, tmp_path: Path) -> None:
    random = Random(4)
    plain = 0
    for _ in range(60):
        history = history_of(tiny(random, lists=lists, most=20))
        path = tmp_path / "history.edn"
        for text in saved_bytes(history, path), saved_bytes(history, tmp_path / "history.jsonl"):
            found = read(text)
            if found is not None:
                plain += 1
                assert_same_transactions(found, transactions_of(general_reader.read("", path.read_bytes(), None, {})))
    assert plain > 100


@pytest.mark.parametrize(
    "line",
    [
        '{"type":"invoke","operation":1,"process":0,"time":2,"f":"txn","input":[["r","x",null]]}',  # 0 is open
        '{"type":"ok","operation":0,"process":1,"time":2,"output":[["r","x",null]]}',
        '{"type":"ok","operation":0,"process":0,"time":2,"output":[["r","x",1.5]]}',
        '{"type":"ok","operation":0,"process":0,"time":2,"output":[["pop","x",1]]}',
        '{"type":"ok","operation":0,"process":0,"time":2,"output":[["r","x",[1 2]]]}',
        '{"type":"ok","operation":0,"process":0,"time":2,"output":[["r","x",[1',
        '{"type":"invoke","operation":1,"process":1,"time":2,"f":"txn","input":[["r","x",@@ oops]]}',
        '{"type":"invoke","operation":1,"process":1,"time":2,"f":"txn","input":[["append",,1]]}',
        '{"type":"invoke","operation":1,"process":1,"time":2,"f":"cas","input":[["r","x",null]]}',
        '{"type":"invoke","operation":1,"process":1,"f":"txn","input":[["r","x",null]]}',
        '{"type":"ok","operation":0,"process":0,"time":0,"output":[["r","x",null]]}',  # before its call
        '{"type":"ok","operation":0,"process":0,"time":2,"output":[["r","x y",null]]}',
        '{"type":"ok","operation":0,"process":0,"time":2,"output":[["r","x",null]],"process":1}',
        '{"type":"fail","operation":0,"process":0,"time":2,"error":oops}',
        '{"type":"fail","operation":0,"process":0,"time":2,"error":7}',
        '{"type":"nemesis","what":"start","time":2,"targets":[1 2]}',
    ],
)
def test_unusual_input_falls_back_to_other_readers(line: str) -> None:
    begin = '{"format":"splitbrain","version":1}\n'
    begin += '{"type":"invoke","operation":0,"process":0,"time":1,"f":"txn","input":[["r","x",null]]}\n'
    assert read(begin.encode()) is not None
    assert read((begin + line).encode()) is None


def test_spaces_commas_and_longer_lists(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    path.write_text(
        '{:process 0 :type :invoke :f :txn :value [[:append :x 1], [:append x 2] [:append "x" 3]] :index 0}\n'
        "{:process 1 :type :invoke :f :txn :value [[:r :x nil]] :index 1}\n"
        "{:process 1 :type :ok :f :txn :value [[:r :x [1]]] :index 2}\n"
        "{:process 1 :type :invoke :f :txn :value [[:r :x nil]] :index 3}\n"
        "{:process 1 :type :ok :f :txn :value [[:r :x [1,  2 3]]] :index 4}\n"
        "{:process 1 :type :invoke :f :txn :value [[:r :x nil]] :index 5}\n"
        "{:process 1 :type :ok :f :txn :value [[:r :x [1 2]]] :index 6}\n"
        "{:process 0 :type :ok :f :txn :value [[:append x 1] [:append x 2] [:append x 3]] :index 7}\n"
    )
    found = transactions_of(general_reader.read("", path.read_bytes(), None, {}))
    plain = read(path.read_bytes())
    assert plain is not None
    assert_same_transactions(plain, found)
    assert list(found.place) == [1, 3, 2, 1, 2, 3]
    assert "G1b" in judge(found).anomalies
