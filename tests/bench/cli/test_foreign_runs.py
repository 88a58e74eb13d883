"""Inspecting a run never executes code from outside the current project."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from splitbrain.bench.cli.foreign_runs import is_foreign

SYSTEM = """
import pathlib
from splitbrain.systems.primary_backup import system

pathlib.Path(__file__).with_name("imported").touch()
"""
SERVE = """
import pathlib, sys, threading, urllib.request
from splitbrain.bench.web.server import RunServer

server = RunServer(pathlib.Path(sys.argv[1]), "127.0.0.1", 0)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(server.url).status)
"""


def python(folder, *arguments):
    environment = {name: value for name, value in os.environ.items() if name not in ("PYTHONPATH", "DISPLAY")}
    command = [sys.executable, *map(str, arguments)]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("absolute", [False, True])
def test_only_replay_imports_another_projects_code(tmp_path, absolute):
    theirs, ours = tmp_path / "theirs", tmp_path / "ours"
    theirs.mkdir()
    ours.mkdir()
    (theirs / "kv.py").write_text(SYSTEM)
    system = theirs / "kv.py" if absolute else "kv.py"
    options = ["--bug", "no-backup-ack", "--max-failures", 1, "--no-shrink", "-j", 1]
    assert python(theirs, "-m", "splitbrain", "campaign", system, *options).returncode == 1
    (theirs / "imported").unlink()
    runs = theirs / "runs"
    run = (runs / "latest").resolve()

    explained = python(ours, "-m", "splitbrain", "explain", run, "--all")
    assert explained.returncode == 1
    assert f"splitbrain replay {run}" in explained.stderr
    for command in (["explain", run, "--json"], ["show", run], ["check", run], ["list", "runs", "--runs-dir", runs]):
        assert python(ours, "-m", "splitbrain", *command).returncode in (0, 1)
    assert python(ours, "-c", SERVE, runs).stdout == "200\n"
    assert not (theirs / "imported").exists()

    assert python(ours, "-m", "splitbrain", "replay", run).returncode == 1
    assert (theirs / "imported").exists()


@pytest.mark.parametrize(
    ("test", "provenance", "foreign"),
    [
        ({}, {}, False),
        ({"system": "kv:system"}, {"paths": ["kv.py"]}, False),
        ({"system": "other:system"}, {"paths": ["other.py"]}, True),
        ({"system": "../outside.py:system"}, {}, True),
        ({"system": "outside:system"}, {"paths": ["../outside.py"]}, True),
        ({"system": "outside:system"}, {"python_path": ".."}, True),
        ({"system": "../package"}, {}, True),
        ({"system": "../package:system"}, {}, True),
        ({"system": "raft@.."}, {}, True),
        ({"system": "../compose.yaml"}, {}, True),
        ({"workload": "../outside.py:workload"}, {}, True),
        ({"binaries": [["node", "sh kv.py"]]}, {}, False),
        ({"binaries": [["node", shutil.which("sh")]]}, {}, False),
        ({"binaries": [["node", "sh ../outside.py"]]}, {}, True),
        ({"binaries": [["node", "sh -c true"]]}, {}, True),
    ],
)
@pytest.mark.parametrize("part", [".", "smallest"])
def test_a_run_is_foreign_if_it_names_outside_code(tmp_path, monkeypatch, part, test, provenance, foreign):
    (tmp_path / "package").mkdir()
    (tmp_path / "package" / "__init__.py").touch()
    project = tmp_path / "project"
    run = project / "download" / "run"
    (run / part).mkdir(parents=True)
    for file in (project / "kv.py", project / "download" / "other.py", tmp_path / "outside.py"):
        file.touch()
    stored = {
        "test": {"system": "raft", "workload": "register", "seed": 1},
        "provenance": {"splitbrain": "0.8.0", "python": "3.11", "commits": {}, "dependencies": {}},
    }
    (run / "test.json").write_text(json.dumps(stored))
    stored["test"] |= test
    stored["provenance"] |= provenance
    (run / part / "test.json").write_text(json.dumps(stored))
    monkeypatch.chdir(project)
    monkeypatch.delenv("PYTHONPATH", raising=False)
    assert is_foreign(run) == foreign
