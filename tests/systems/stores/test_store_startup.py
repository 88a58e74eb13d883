"""Servers without clients, the home of an unprivileged server, and commands that are shims."""

import os
import pwd
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from traced import needs_namespaces, needs_tracer

from splitbrain import ContractError, Group, Lines, RunResult, System, run, store
from splitbrain.systems.external.commands import NOBODY_ID

pytestmark = [needs_tracer, pytest.mark.slow]

SERVER = f"-S {Path(__file__).parents[2] / 'helpers' / 'forwarding_server.py'} tcp:{{endpoint}}"
LINES = Lines(write="set {key} {value}", read="get {key}", missing="none", keep_alive=False)
COMMON = {"port": 7000, "durable": False, "failover": 0}
SILENT = f"""{sys.executable} -S -c 'import signal, socket; s = socket.create_server(("", 7000)); signal.pause()'"""
PRINT_HOME = "import os, pwd; print(pwd.getpwuid(os.getuid()).pw_dir == os.environ['HOME'], os.environ['node.name'])"


def with_monitor(*, has_clients: bool) -> System:
    """The monitor listens, but never responds."""
    return store(
        {"monitor": SILENT, "data": f"{sys.executable} {SERVER}"},
        groups={"monitor": Group(1, clients=has_clients), "data": Group(1)},
        client=replace(LINES, status="get role", leader="none"),
        starts_within="5s",
        **COMMON,
    )


monitored = with_monitor(has_clients=False)
silent = with_monitor(has_clients=True)
prints_home = store(
    lambda site: [sys.executable, "-S", "-c", PRINT_HOME],
    env={"node.name": "kept"},
    unprivileged=True,
    servers=1,
    client=LINES,
    **COMMON,
)
by_name = store(f"managed-python {SERVER}", servers=2, client=LINES, **COMMON)


@pytest.fixture(autouse=True)
def importable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(Path(__file__).parent)


def run_store(name: str, **options: Any) -> RunResult:
    return run(f"{Path(__file__).stem}:{name}", seed=1, clients=1, operations=10, faults="none", **options)


def test_only_a_server_with_clients_must_answer_status() -> None:
    assert run_store("monitored").grade == "valid"
    with pytest.raises(ContractError, match="monitor1 was not ready"):
        run_store("silent")


@needs_namespaces
@pytest.mark.parametrize("mode", ["simulated", pytest.param("real", marks=pytest.mark.real_time)])
def test_the_user_database_gives_an_unprivileged_server_its_home(mode: str) -> None:
    """Java finds its home there. Only root could create the usual one, such as /nonexistent."""
    if mode == "real" and os.geteuid() != 0:
        pytest.skip("needs root")
    entry = pwd.getpwuid(NOBODY_ID)
    with pytest.raises(ContractError, match="True kept"):
        run_store("prints_home", mode=mode)
    assert pwd.getpwuid(NOBODY_ID) == entry


@pytest.mark.parametrize(
    ("folder", "is_link", "remedies"),
    [
        (".pyenv/shims", False, ["the path that `pyenv which managed-python` prints"]),
        ("mise/shims", True, ["the path that `mise which managed-python` prints"]),
        ("tools/shims", False, ["the real path"]),
        (".pyenv/bin", False, []),
    ],
)
def test_a_shim_gets_one_warning(
    folder: str, is_link: bool, remedies: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shim = tmp_path / folder / "managed-python"
    shim.parent.mkdir(parents=True)
    if is_link:
        shim.symlink_to(Path(sys.executable).resolve())
    else:
        shim.write_text(f'#!/bin/sh\nexec {sys.executable} "$@"\n')
        shim.chmod(0o755)
    monkeypatch.setenv("PATH", str(shim.parent), prepend=os.pathsep)
    warnings = run_store("by_name").record.warnings
    assert [warning.partition(": use ")[2] for warning in warnings if str(shim) in warning] == remedies
