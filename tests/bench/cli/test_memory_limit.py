"""A check that runs out of memory says so, and gives no verdict on what it could not judge."""

import subprocess
import sys

import pytest

import splitbrain
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.histories import general_reader

HUNGRY = """
import re, resource, sys
from splitbrain.bench.cli import checking, main

def judge(*_):
    held = None
    while True:
        held = (held, 1)  # small objects, which leave no room to handle an error

checking.check_history = judge
size = int(re.search(r"{field}:\\s*(\\d+)", open("/proc/self/status").read())[1]) << 10
resource.setrlimit(resource.{limit}, (size + (40 << 20), resource.getrlimit(resource.{limit})[1]))
sys.exit(main.run(["check", "history.jsonl"]))
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux keeps to these limits")
@pytest.mark.parametrize(("limit", "field"), [("RLIMIT_AS", "VmSize"), ("RLIMIT_DATA", "VmData")])
def test_lack_of_memory_is_one_line(limit, field, tmp_path):
    command = [sys.executable, "-c", HUNGRY.format(limit=limit, field=field)]
    ended = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False)
    assert (ended.returncode, ended.stdout) == (BAD_INPUT, "")
    (line,) = ended.stderr.splitlines()
    assert line.startswith("splitbrain: history.jsonl: not enough memory")


def test_out_of_memory_is_not_mistaken_for_an_invalid_field_mapping(monkeypatch):
    enqueue = {"client": 0, "op": "enqueue", "in": 1, "call": 0, "return": 1}
    dequeues = [
        {"client": 0, "op": "dequeue", "out": out, "call": at, "return": at + 1} for at, out in ((2, 1), (4, -1))
    ]
    history = splitbrain.History.from_records([enqueue, *dequeues])

    def exhausted(*_):
        raise MemoryError

    monkeypatch.setattr(general_reader, "_read_third_party", exhausted)
    with pytest.raises(MemoryError):
        splitbrain.check(history)
