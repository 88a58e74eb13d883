"""Programs that end in mid-run: the system's failure, unless a fault excuses it."""

import sys
from pathlib import Path

import pytest

from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import RunResult, run
from splitbrain.nemesis.injection.injector import FaultInjector

pytestmark = [
    pytest.mark.skipif(sys.platform != "linux", reason="programs are run on Linux only"),
    pytest.mark.real_time,
]

MORTAL = """
import json, os, sys
served = 0
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    served += body["type"] == "echo"
    if served > 5 and not os.path.exists("died"):
        open("died", "w").close()
        sys.exit("\x1b[2Jout of luck")
    reply = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "msg_id": served}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"""


def run_exiting_node(tmp_path: Path) -> RunResult:
    program = tmp_path / "mortal.py"
    program.write_text(MORTAL)
    test = Test(
        system="maelstrom",
        workload="echo",
        seed=1,
        mode="real",
        servers=1,
        clients=2,
        faults="none",
        operations=400,
        rate=100,
        time=3 * 10**9,
        timeout=5 * 10**8,
        binaries=(("node", f"{sys.executable} {program}"),),
    )
    return run(test, tmp_path / "run")


@pytest.mark.slow
def test_a_program_that_ends_by_itself_is_a_crash(tmp_path: Path) -> None:
    result = run_exiting_node(tmp_path)
    assert (result.record.grade, result.exit_code) == ("crashed", 1)
    crash = result.record.crashes[0]
    assert (crash.node, crash.origin.error) == ("n0", "exit code 1")
    assert "out of luck" in result.record.sentence


@pytest.mark.slow
def test_an_exit_explained_by_a_fault_is_noted_and_the_program_restarts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(FaultInjector, "exit_ignore_reason", lambda self, name: "files.full")
    result = run_exiting_node(tmp_path)
    assert result.record.grade == "valid", result.record.sentence
    (crash,) = result.record.crashes
    (note,) = result.record.ignored
    assert note in result.record.warnings
    assert "files.full" in note
    assert crash.excuse == "files.full"
    assert sum(each.outcome == "ok" for each in result.history) > 20, "it answers again before all is healed"
