"""The environment's secrets are in nothing that a command writes or prints, and masking changes no result."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from kv_project import splitbrain
from leaks import leaking_files

from splitbrain import History, load, save

pytestmark = pytest.mark.usefixtures("in_tmp_path")

SECRET = "not-a-real-Zq81-token"
SYSTEM = """
import os
from dataclasses import replace

import forgetful_nodes as base
from splitbrain import Deployment

BUILT_IN = "SECRET"


class Server(base.Server):
    def on_Request(self, ctx, src, msg: base.Request):
        self.token = token = os.environ["API_TOKEN"]
        ctx.log(f"token {token}")
        print(token)
        if msg.value is None and self.writes > 1:
            ctx.send(src, base.Reply(token))
        else:
            super().on_Request(ctx, src, msg)


def deploy(servers, bug):
    return Deployment(servers={"s1": Server}, groups={"s1": "server"}, client=base.Client)


system = replace(base.system, deploy=deploy)
""".replace("SECRET", SECRET)
OPTIONS = ("leaky.py", "--seed=1", "--faults=none", "--operations=20")


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setenv("API_TOKEN", SECRET)
    monkeypatch.setenv("PYTHONPATH", str(Path(sys.modules["leaks"].__file__).parent))
    Path("leaky.py").write_text(SYSTEM)
    return tmp_path


@pytest.mark.slow
def test_a_run_has_no_secret_and_replays_exactly(project):
    done = splitbrain(project, "run", *OPTIONS, "--no-shrink")
    assert done.returncode == 1
    assert "**" in done.stdout
    assert SECRET[:8] not in done.stdout + done.stderr
    replayed = splitbrain(project, "replay", "--json")
    assert json.loads(replayed.stdout)["same"] is True
    assert SECRET[:8] not in replayed.stdout
    assert leaking_files(project / "runs", SECRET) == set()


@pytest.mark.slow
@pytest.mark.long
def test_a_campaign_has_no_secret_and_its_bundle_replays_exactly(project):
    files = ("--junit=runs/junit.xml", "--markdown=runs/summary.md")
    Path("runs").mkdir()
    done = splitbrain(project, "campaign", *OPTIONS, "--seeds=2", "-j2", "--keep-bundle", *files)
    assert done.returncode == 1
    assert splitbrain(project, "shrink", "--emit-test=runs/test_bug.py").returncode == 1
    assert SECRET[:8] not in done.stdout + done.stderr
    assert leaking_files(project / "runs", SECRET) == set()
    assert json.loads(splitbrain(project, "replay", "--bundle", "--json").stdout)["same"] is True


@pytest.mark.slow
@pytest.mark.long
def test_the_logs_of_real_processes_have_no_secret(project):
    Path("leaky.py").write_text(SYSTEM.replace('ctx.log(f"token {token}")', "os.write(2, token.encode())"))
    assert splitbrain(project, "run", *OPTIONS, "--mode=real").returncode == 1
    assert "**" in Path("runs/latest/nodes/s1.log").read_text()
    assert leaking_files(project / "runs", SECRET) == set()


@pytest.mark.slow
def test_the_messages_of_pytest_have_no_secret(project):
    test = "import os, splitbrain\ndef test():\n    splitbrain.History; print(os.environ['API_TOKEN'])\n"
    Path("test_leak.py").write_text(f"{test}    raise KeyError(os.environ['API_TOKEN'])\n")
    command = [sys.executable, "-m", "pytest", "-p", "splitbrain", "-p", "no:cacheprovider"]
    done = subprocess.run(
        command, capture_output=True, text=True, env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    )
    assert "KeyError: '**" in done.stdout
    assert SECRET[:8] not in done.stdout


def history_of(*operations: tuple[str, str]) -> History:
    rows = [
        {"client": 0, "op": f, "key": "x", "value": value, "call": 2 * at, "return": 2 * at + 1}
        for at, (f, value) in enumerate(operations)
    ]
    Path("plain.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows))
    return load("plain.jsonl")


@pytest.mark.parametrize(
    ("operations", "exit_code"),
    [
        ([("put", f"{SECRET}-A"), ("get", f"{SECRET}-A")], 0),
        ([("put", f"{SECRET}-A"), ("get", f"{SECRET}-B")], 1),
        ([("put", f"{SECRET}-A"), ("get", SECRET[:15])], 1),
        ([("put", SECRET), ("append", "-A"), ("get", f"{SECRET}-A")], 0),
        ([("put", SECRET[:4]), ("append", f"{SECRET[4:]}-B"), ("get", f"{SECRET}-B")], 0),
    ],
)
def test_a_masked_history_keeps_its_verdict(cli, monkeypatch, operations, exit_code):
    monkeypatch.setenv("TOKEN_A", f"{SECRET}-A")
    monkeypatch.setenv("TOKEN_B", f"{SECRET}-B")
    history = history_of(*operations)
    save(history, "saved.jsonl.gz")
    assert leaking_files(Path(), SECRET) == {"plain.jsonl"}
    assert load("saved.jsonl.gz").operations == history.operations
    assert cli("check --model kv saved.jsonl.gz").exit_code == exit_code


@pytest.mark.parametrize(("read", "exit_code"), [("A", 0), ("B", 1)])
def test_a_masked_history_keeps_its_verdict_where_the_secrets_are_unknown(cli, monkeypatch, read, exit_code):
    monkeypatch.setenv("TOKEN_A", f"{SECRET}-A")
    monkeypatch.setenv("TOKEN_B", f"{SECRET}-B")
    save(history_of(("put", f"{SECRET}-A"), ("get", f"{SECRET}-{read}")), "saved.jsonl")
    monkeypatch.setattr("splitbrain.histories.store.unmasked", bytes)
    assert cli("check --model kv saved.jsonl").exit_code == exit_code


@pytest.mark.usefixtures("in_tmp_path")
def test_the_shortened_labels_of_a_page_have_no_part_of_a_secret(cli, monkeypatch):
    secret = 'tr0ub4dor/m@de+up "horse"=é9'
    monkeypatch.setenv("KV_TOKEN", secret)
    calls = [("write", secret), ("write", "b"), ("read", secret)]
    records = [{"client": 0, "op": f, "value": value, "start": n, "end": n + 0.5} for n, (f, value) in enumerate(calls)]
    Path("h.json").write_text(json.dumps(records))
    cli("check h.json --report page.html", expect=1)
    assert not re.search("tr0ub|horse", Path("page.html").read_text())
