"""A file is not refused for the spelling of an operation, and a file without operations gets advice that helps."""

import json

import pytest

from splitbrain import HistoryError, load


@pytest.mark.parametrize(
    ("workload", "updates", "read", "right"),
    [
        ("pn-counter", [("increment", 5), ("decrement", 2)], "read", 3),
        ("counter", [("incr", 5), ("incr", 2)], "get", 7),
        ("register", [("put", 5), ("set", 2)], "get", 2),
        ("kv", [("write", "a"), ("write", "b")], "read", "b"),
        ("queue", [("offer", 5), ("offer", 2)], "poll", 5),
    ],
)
def test_a_workload_accepts_the_usual_operation_names(cli, tmp_path, workload, updates, read, right):
    for result, is_wrong in ((right, False), (right * 11, True)):
        records = [
            {"client": 0, "op": op, "value": value, "start": 10 * n, "end": 10 * n + 1}
            for n, (op, value) in enumerate([*updates, (read, result)])
        ]
        (tmp_path / "history").write_text("".join(json.dumps(record) + "\n" for record in records))
        assert cli("check --workload", workload, tmp_path / "history").exit_code in ((1,) if is_wrong else (0, 2))


SETUP = "2024-01-02 10:00:00,123{GMT}\tINFO\t[jepsen test runner] jepsen.core: Setting up\n"
LINCHECK = """= Invalid execution results =
| ---------------------------------------------------- |
|     Thread 1     |     Thread 2      |   Thread 3    |
| ---------------------------------------------------- |
| pollFirst(): 1   | addFirst(2): void | peekLast(): 1 |
| ---------------------------------------------------- |
"""


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        (SETUP * 3, "check the test's history.edn"),
        ("10:00:00\tINFO\tserver: started\n" * 3, "write one line per operation"),
        (LINCHECK, "write one line per operation"),
        ("who,did,value,start,end\n1,frob,3,1,2\n2,peek,3,4,5\n", "--fields f=NAME"),
    ],
    ids=["jepsen.log", "another log", "Lincheck", "unknown names"],
)
def test_a_field_is_suggested_only_if_it_may_name_the_operations(cli, tmp_path, text, advice):
    (tmp_path / "history").write_text(text)
    with pytest.raises(HistoryError):
        load(tmp_path / "history")
    assert advice in cli("check", tmp_path / "history", expect=254).error


def test_a_jepsen_log_may_have_a_long_setup(tmp_path):
    operations = "INFO jepsen.util: 0\t:invoke\t:read\tnil\nINFO jepsen.util: 0\t:ok\t:read\tnil\n"
    (tmp_path / "jepsen.log").write_text(SETUP * 1000 + operations)
    assert len(load(tmp_path / "jepsen.log")) == 1
