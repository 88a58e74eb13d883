"""A lab's reports blame the solution, and show neither the kit's code nor advice about its declaration."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from replicated_lab import Mistake, build
from traced import needs_tracer

from splitbrain import SECOND
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.reports.trace.storage import read_trace

pytestmark = [
    needs_tracer,
    pytest.mark.skipif(not shutil.which("go"), reason="needs Go"),
    pytest.mark.slow,
    pytest.mark.long,
]

RUN = "run splitbrain_raft.py --seed 1 --clients 1 --no-shrink"
KIT_WORDS = re.compile(r"`\w+[`=]|@response|flush|by design|splitbrain/host|labrpc\.go|persister\.go")


def report(project: Path, arguments: str) -> str:
    command = [sys.executable, "-m", "splitbrain", *arguments.split()]
    output = subprocess.run(command, cwd=project, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout
    assert not KIT_WORDS.search(output.replace(str(project), "")), output
    return output


def test_a_failed_warm_up_shows_the_repeating_messages(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("SPLITBRAIN_SOURCE")
    monkeypatch.setenv("COLUMNS", "200")
    build(tmp_path, "raft", Mistake("raft/election.go", "reply.Granted = true", ""))
    for command in (RUN, "explain", "replay latest"):
        output = report(tmp_path, command)
        assert "client c0: no append succeeded within 30 s" in output
        assert re.search(r"c0 → n\d +KVServer.PutAppend#\d+ ", output)
        assert re.search(r"n\d → c0 +KVServer.PutAppend#\d+ reply OK=false.* ×\d+", output)
        assert re.search(r"n\d → n\d +Raft.RequestVote#\d+ reply .*Granted=false.* ×\d+", output)
        assert "election.go" in output
        assert "after the faults" not in output


def test_a_server_panic_shows_the_stack_of_the_solution(tmp_path: Path) -> None:
    build(tmp_path, "raft", Mistake("kvraft/server.go", "map[int]chan result{}", "nil"))
    output = report(tmp_path, f"{RUN} --stop-on-violation")
    assert "CRASHED" in output
    assert re.findall(r"at kvraft.\(\*KVServer\).(\w+)", output) == ["submit", "PutAppend"]

    # The only client is blocked, so no response reveals the crash.
    run = tmp_path / "runs/latest"
    (crash,) = read_record(run).crashes
    (elected,) = (event for event in read_trace(run).events if event.role == "leader")
    assert 0 < crash.time - elected.time < SECOND // 2
    assert not elected.approximate_time


def test_a_panic_before_the_server_listens_is_a_saved_failure(tmp_path: Path) -> None:
    build(tmp_path, "raft", Mistake("kvraft/server.go", "go kv.applyAll(applyCh)", 'panic("too early")'))
    for command in (RUN, "explain", "replay latest"):
        output = report(tmp_path, command)
        assert "CRASHED" in output
        assert "panic: too early" in output


def test_a_clerk_that_does_nothing_gets_a_verdict(tmp_path: Path) -> None:
    build(tmp_path, "raft", Mistake("kvraft/client.go", "ck.sequence++", 'return ""'))
    assert "INVALID  stale read or lost write" in report(tmp_path, f"{RUN} --clients 3 --faults none --time 1s")
