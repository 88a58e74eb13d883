"""A failure claims an exact replay only if it has one. The oracle is `replay` in a process with other variables."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import styled_stores
from traced import needs_tracer

from splitbrain.bench.pipeline.run import Recording, run
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.reports.model.record import EXACT_REPLAY

pytestmark = [needs_tracer, pytest.mark.slow]

DOCS = Path(__file__).parents[3] / "docs"
HELPERS = Path(styled_stores.__file__).parent
RUN = "run", "kvstore.py", "--faults", "none", "--clients", "1", "--operations", "60", "--seed", "1", "-j", "1"
OTHER_SHELL = {f"SESSION_{number}": "y" * 113 * number for number in range(9)}

DECLARED = """
from styled_stores import declared

system = declared({!r}, "drops-writes", 1, is_complete=True)
"""
SHELL_DEPENDENT = """
import os, time
from styled_stores import WordsClient, declared

class Client(WordsClient):
    def write(self, key, value):
        time.sleep(len(os.environ) * float(os.environ["PAUSE"]))
        super().write(key, value)

system = declared("words/class", "ignores-overwrites", 1)
system.database.client = Client
"""
GRPC_SERVER = """
import sys
from concurrent.futures import ThreadPoolExecutor
import grpc

data = {}

def call(request, context):
    key, *value = request.split()
    return data.setdefault(key, *value) if value else data.get(key, b"")  # It ignores overwrites.

server = grpc.server(ThreadPoolExecutor(2))
methods = {"Call": grpc.unary_unary_rpc_method_handler(call)}
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("Kv", methods)])
server.add_insecure_port(sys.argv[1])
server.start()
server.wait_for_termination()
"""
GRPC_STUBS = """
from types import SimpleNamespace

PutRequest = "{key} {value}".format
GetRequest = "{key}".format

def reply(data):
    return SimpleNamespace(value=data.decode(), wrong_leader=False, error="")

class KvStub:
    def __init__(self, channel):
        self.Put = self.Get = channel.unary_unary("/Kv/Call", str.encode, reply)
"""


@pytest.fixture(autouse=True)
def project(monkeypatch: pytest.MonkeyPatch, in_tmp_path: None) -> None:
    monkeypatch.setenv("PYTHONPATH", str(HELPERS), prepend=os.pathsep)


def failure_of(*arguments: str, **variables: str) -> dict[str, Any]:
    command = [sys.executable, "-m", "splitbrain", *arguments, "--json"]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True)
    assert done.returncode == 1, done.stdout + done.stderr
    return json.loads(done.stdout)


def claims_exact_replay(directory: str = "runs/latest") -> bool:
    is_claimed = read_record(Path(directory)).again == EXACT_REPLAY
    assert (">Reproduce<" in Path(directory, "report.html").read_text()) == is_claimed
    return is_claimed


@pytest.mark.long_except("words/class")
@pytest.mark.sample
@pytest.mark.parametrize("client", ["consul", "words/process", "words/class", "redis", "words", "kvctl"])
def test_each_client_type_replays_in_another_shell(client: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SHELL", "/bin/bash")
    Path("kvstore.py").write_text(DECLARED.format(client))
    failure_of(*RUN, "--no-shrink")
    assert claims_exact_replay()
    for name in ("SHELL", "SHLVL", "USER", "LOGNAME", "TERM"):
        monkeypatch.delenv(name, raising=False)
    assert failure_of("replay", **OTHER_SHELL)["same"]


@pytest.mark.long
def test_exact_replay_is_not_promised_for_a_shell_dependent_client(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PAUSE", "0.0001")
    monkeypatch.setenv("SPLITBRAIN_SOURCE", str(HELPERS))
    Path("kvstore.py").write_text(SHELL_DEPENDENT)
    failure_of(*RUN, "--no-shrink")
    original = str(Path("runs/latest").resolve())
    assert not claims_exact_replay(original)
    assert "styled_server.py:" in Path(original, "results.json").read_text(), "the source lines are still recorded"

    assert not failure_of("replay", original, **OTHER_SHELL)["same"]
    assert failure_of("replay", original)["same"]
    assert not claims_exact_replay(), "an identical replay in the same shell shows nothing"


@pytest.mark.long
def test_an_identical_shrink_attempt_in_the_same_shell_does_not_verify_a_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PAUSE", "0.0001")
    Path("shell_dependent.py").write_text(SHELL_DEPENDENT)
    attempt = run("shell_dependent.py", faults="none", clients=1, operations=30, seed=1)
    saved = run(attempt.test, "run", recording=Recording(attempt.plan, "", attempt_log=attempt.record.event_log))
    assert (saved.grade, saved.record.event_log) == ("invalid", attempt.record.event_log)
    assert not claims_exact_replay("run")


@pytest.mark.long
@pytest.mark.parametrize("clears_environment", [True, False])
def test_the_grpc_client_of_the_guide_replays_only_with_a_fixed_environment(clears_environment: bool) -> None:
    pytest.importorskip("grpc")
    guide = (DOCS / "how-to" / "own-server.md").read_text().partition("## Test a client library")[2]
    clerk, declaration, *_ = re.findall(r"```python\n(.*?)```", guide, re.DOTALL)
    declaration = re.sub(r'"\./kvd .*?"', f'"{sys.executable} server.py {{endpoint}}"', declaration)
    Path("kvstore.py").write_text(declaration if clears_environment else declaration.replace("env -i ", ""))
    for name, text in {"clerk": clerk, "server": GRPC_SERVER, "kv_pb2": GRPC_STUBS, "kv_pb2_grpc": GRPC_STUBS}.items():
        Path(f"{name}.py").write_text(text)

    failure_of(*RUN, "--servers", "1", "--no-shrink")
    assert claims_exact_replay() == clears_environment
    if clears_environment:
        assert failure_of("replay", **OTHER_SHELL)["same"]
