"""`--coverage` lists the branches of a system's own code that no run has reached."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.grouping.branch_coverage import branches
from splitbrain.bench.cli import main
from splitbrain.bench.definition.test import Test
from splitbrain.bench.exit_codes import BAD_INPUT

STORE = """
import asyncio, json

def unused():
    return 1

async def main(name, port, peers, directory):
    values = {}

    async def serve(reader, writer):
        key, *new = json.loads(await reader.readline())
        if key == "no such key":
            if new:
                return
        try:
            for value in new:
                values[key] = value
        except MemoryError:
            values.clear()
        if key is None:  # pragma: no cover
            return
        writer.write(json.dumps(values.get(key)).encode())
        writer.close()

    await (await asyncio.start_server(serve, port=port)).serve_forever()
"""
TESTED = """
import asyncio, json, splitbrain, store

class Session:
    async def open(self, site):
        self.address = site.address

    async def invoke(self, op):
        reader, writer = await asyncio.open_connection(self.address, 7000)
        writer.write(json.dumps([op.key] if op.f == "read" else [op.key, op.input]).encode() + b"\\n")
        answer = json.loads(await reader.read())
        writer.close()
        return answer if op.f == "read" else None

system = splitbrain.service("store", store.main, Session, workloads="read_write", servers=1)
"""


def splitbrain(folder: Path, arguments: str) -> str:
    command = [sys.executable, "-m", "splitbrain", *arguments.split()]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.slow
@pytest.mark.long
def test_a_campaign_of_a_service_lists_unreached_code_also_after_a_resume(tmp_path: Path) -> None:
    (tmp_path / "store.py").write_text(STORE)
    (tmp_path / "tested.py").write_text(TESTED)
    command = "campaign tested:system --name c --faults none --operations 10 --seeds 2 --jobs 1 --coverage"
    found = json.loads(splitbrain(tmp_path, f"{command} --json"))
    assert [(each["file"], each["what"], each["code"]) for each in found["coverage"]["tested:system"]["unreached"]] == [
        ("store.py", "never called", "def unused():"),
        ("store.py", "never true", 'if key == "no such key":'),
        ("store.py", "never caught", "except MemoryError:"),
    ]
    first, second = map(json.loads, (tmp_path / "runs/c/results.jsonl").read_text().splitlines())
    assert (bool(first["arcs"]), second["arcs"]) == (True, {})
    assert found["tested"]["writes"] == first["tested"]["writes"] + second["tested"]["writes"]
    assert '  store.py:12  never true: if key == "no such key":' in splitbrain(tmp_path, f"{command} --resume")
    assert "except MemoryError:" in (tmp_path / "runs/c/index.html").read_text()


@pytest.mark.slow
def test_a_series_of_a_users_nodes_has_only_their_files(tmp_path: Path) -> None:
    splitbrain(tmp_path, "new mine --kind nodes")
    found = json.loads(splitbrain(tmp_path / "mine", "run nodes:system --seed 1 --faults none --coverage --json"))
    (unreached,) = (each for each in found["coverage"]["nodes:system"]["unreached"] if "< before" in each["code"])
    assert (unreached["file"], unreached["function"]) == ("nodes.py", "MonotonicVersions.observe")
    assert unreached["what"] == "never true"
    assert found["coverage"]["nodes:system"]["files"] == 1


@pytest.mark.slow
def test_a_bundled_system_runs_as_without_coverage_and_has_none_of_the_benchs_files() -> None:
    test = Test(system="exactly_once", seed=1, operations=20)
    plain, measured = run_job(Job(test=test)), run_job(Job(test=test, coverage=True))
    assert (plain.sentence, plain.arcs) == (measured.sentence, None)
    names = {os.path.basename(file) for file in measured.arcs}
    assert "server.py" in names
    assert not names & {"system.py", "bugs.py", "node.py", "storage.py"}
    assert 0 < branches(measured.arcs).reached <= branches(measured.arcs).total


def test_a_file_that_is_gone_is_ignored(tmp_path: Path) -> None:
    assert branches({str(tmp_path / "gone.py"): [(1, 2)]}).sentence == "no code of the system was measured"


def test_servers_in_other_processes_are_refused(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.run(["run", "raft", "--mode", "real", "--coverage"]) == BAD_INPUT
    assert "--coverage needs a Python system in simulated mode" in capsys.readouterr().err
