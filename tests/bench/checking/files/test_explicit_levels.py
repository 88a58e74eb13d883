"""A level that the user names is never weakened."""

import pytest

import splitbrain
from splitbrain.bench.cli import main
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.transactions import Isolation, isolation

NO_TIMES = "w(1,1,0,0)\nr(1,1,1,1)\n"
MISSES_OWN_WRITE = "w(1,1,0,0)\nr(1,0,0,1)\n"
NO_CLIENTS = "{:type :ok :value [[:w :x 1]]}\n{:type :ok :value [[:r :x nil]]}\n"
SINGLE_OPERATIONS = "{:type :ok :process 0 :f :write :value 1}\n{:type :ok :process 1 :f :read :value nil}\n"


@pytest.mark.parametrize(
    ("text", "level", "code"),
    [
        (NO_TIMES, None, 0),
        (NO_TIMES, "strong-session-serializable", 0),
        (NO_TIMES, "strict-serializable", 2),
        (NO_TIMES, "strong-snapshot-isolation", 2),
        (NO_TIMES, "strong-read-committed", 2),
        (MISSES_OWN_WRITE, "strict-serializable", 1),
        (NO_CLIENTS, None, 0),
        (NO_CLIENTS, "serializable", 0),
        (NO_CLIENTS, "causal", 2),
        (NO_CLIENTS, "strong-session-serializable", 2),
        (NO_CLIENTS, "strict-serializable", 2),
        (SINGLE_OPERATIONS, None, 0),
        (SINGLE_OPERATIONS, "sequential", 0),
        (SINGLE_OPERATIONS, "linearizable", 2),
    ],
)
def test_a_level_needs_the_orders_that_it_restricts(text, level, code, tmp_path):
    path = tmp_path / "history"
    path.write_text(text)
    assert main.run(["check", str(path), *(["--level", level] if level else [])]) == code
    assert splitbrain.check(path, level=level).validity == ("valid", "invalid", "unknown")[code]


@pytest.mark.parametrize("checker", [isolation, Isolation])
def test_only_the_default_checker_does_without_times(checker, tmp_path):
    path = tmp_path / "history"
    path.write_text(NO_TIMES)
    assert checker().check(splitbrain.load(path), Budget()).validity == "valid"
    assert checker("strict-serializable").check(splitbrain.load(path), Budget()).validity == "unknown"


@pytest.mark.slow
def test_the_verdict_of_a_run_does_not_replace_an_explicit_level(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert main.run(["run", "exactly_once", "--seed=1", "--faults=none", "--operations=10"]) == 0
    (history,) = {path.resolve() for path in tmp_path.glob("runs/*/*/history.jsonl")}
    stale_read = tmp_path / "stale.csv"
    stale_read.write_text("client,op,value,start,end\n1,write,1,1,2\n1,write,2,3,4\n2,read,1,5,6\n")
    splitbrain.save(splitbrain.load(stale_read), history)
    assert main.run(["check", str(history.parent), "--level=linearizable"]) == 1
