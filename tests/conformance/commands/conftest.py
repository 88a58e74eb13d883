"""Builds the systems, and observes every run and rerun that a command makes."""

import shutil
import subprocess
import sys
from dataclasses import replace
from importlib import import_module
from itertools import count
from pathlib import Path

import pytest
from made_up_runs import run_campaigns_in_process

from splitbrain import ContractError, UsageError
from splitbrain.bench.runtimes.tracer.self_test import tracer_unavailable_reason
from splitbrain.bench.search import rotation
from splitbrain.bench.search.rotation import RANDOM, Variant
from splitbrain.nemesis import search_tuning

HERE = Path(__file__).parent
MODULE_NUMBERS = count()


@pytest.fixture(scope="session")
def server_program(tmp_path_factory):
    if reason := tracer_unavailable_reason():
        pytest.skip(reason)
    program = tmp_path_factory.mktemp("server") / "server"
    subprocess.run(["cc", "-O1", "-w", "-o", program, HERE / "server.c"], check=True)
    return program


@pytest.fixture
def declare(request, in_tmp_path, monkeypatch):
    """A function that writes the declaration of a system, and returns its name. `arguments` is Python code."""
    monkeypatch.setattr(sys, "path", [*sys.path])

    def write(kind, trigger, reaction, arguments=""):
        program = f"{str(request.getfixturevalue('server_program'))!r}, " if kind == "external" else ""
        module = f"limited_{next(MODULE_NUMBERS)}"
        with Path(shutil.copy(HERE / f"{kind}.py", f"{module}.py")).open("a") as file:
            file.write(f"\nimport splitbrain\nsystem = declare({program}{trigger!r}, {reaction!r}, {arguments})\n")
        _search_early(trigger, monkeypatch)
        return f"{module}.py"

    return write


@pytest.fixture
def observed_failures(monkeypatch):
    """The violations, crashes and failed starts of all runs, whatever their verdicts make of them."""
    module = import_module("splitbrain.bench.pipeline.run")
    run_steps = module._run_steps
    failures = []

    def observed(test, settings):
        try:
            result = run_steps(test, settings)
        except (ContractError, UsageError) as error:
            failures.append(error)
            raise
        record = result.record
        failures.extend((*record.crashes, *record.findings))
        failures.extend(verdict for verdict in result.verdicts if verdict.validity.value == "invalid")
        if record.liveness.promised and not record.liveness.met:
            failures.append(record.liveness)
        return result

    monkeypatch.setattr(module, "_run_steps", observed)
    run_campaigns_in_process(monkeypatch)
    return failures


def _search_early(trigger, monkeypatch):
    """Let the first runs of a search make the choices that it otherwise makes after dozens of runs."""
    monkeypatch.setattr(search_tuning, "WALKS_EVERY", 1)
    walk = Variant("walk", servers=5, is_crowded=True)
    of_stores = (Variant("aimed", large_values=trigger == "value"), walk, RANDOM)
    if trigger == "timer":
        of_stores = (rotation.ONLY_SKIPS, *of_stores)
    of_nodes = (Variant("drawn", servers=5), walk)
    for name in ("STORES", "STORES_WITHOUT_FAILOVER"):
        monkeypatch.setattr(rotation, name, replace(getattr(rotation, name), first=of_stores))
    monkeypatch.setattr(rotation, "NODES", replace(rotation.NODES, opening=(), first=of_nodes))
