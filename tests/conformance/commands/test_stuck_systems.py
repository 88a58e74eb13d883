"""A system that stops serving in a tenth of its runs fails every command, unless its user has declared that."""

import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain import run
from splitbrain.bench.runtimes.tracer.self_test import tracer_unavailable_reason

pytestmark = [pytest.mark.slow, pytest.mark.sample]

KINDS = ("nodes", "service", "external", "maelstrom")
DEFECTS = {
    "whole": {"servers": 1},
    "node": {"servers": 3, "workload": "unique_ids"},
    "key": {"servers": 1, "keys": 20},
}
SEEDS = 60
"""All of them miss the defect with a probability of 0.2%."""
COMMANDS = {
    "series": f"run --seed 0 --seeds {SEEDS} --no-shrink",
    "search": f"run --seed 0 --until-failure --seeds {SEEDS} --no-shrink",
    "campaign": f"campaign --seeds {SEEDS} --keep 1 --no-shrink",
}
SAMPLES = [
    *(f"nodes-whole-{command}" for command in (*COMMANDS, "pytest")),
    *("service-key-search", "external-key-search", "maelstrom-node-search"),
]


@pytest.fixture(autouse=True)
def project(in_tmp_path, monkeypatch):
    for name in ("stuck.py", "stuck_server.py"):
        shutil.copy(Path(__file__).with_name(name), name)
    monkeypatch.syspath_prepend(Path.cwd())
    yield
    for name in ("stuck", "stuck_server"):
        sys.modules.pop(name, None)


def maelstrom(defect, share):
    if reason := tracer_unavailable_reason():
        pytest.skip(reason)
    program = shlex.join([sys.executable, "-S", "stuck_server.py", defect, str(share)])
    return {"system": "maelstrom", "binaries": {"node": program}, "mode": "simulated", "workload": "lin_kv"}


def arguments_of(kind, defect):
    """The arguments of `verify`."""
    if kind == "external" and (reason := tracer_unavailable_reason()):
        pytest.skip(reason)
    system = maelstrom(defect, 0.1) if kind == "maelstrom" else {"system": f"stuck:{kind}_{defect}"}
    return {**system, "faults": "none", "operations": 12, **DEFECTS[defect]}


def words_of(system, binaries=None, **options):
    words = [system, *(word for name, value in options.items() for word in (f"--{name}", value))]
    return [*words, "--bin", binaries["node"]] if binaries else words


def run_pytest(decorator, arguments, *options):
    test = f"{decorator}\ndef test_system(seed):\n    splitbrain.verify(seed=seed, **{arguments!r})\n"
    Path("test_system.py").write_text(f"import pytest, splitbrain\n{test}")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *options]
    return subprocess.run(command, capture_output=True, text=True)


@pytest.mark.long_except(*SAMPLES)
@pytest.mark.parametrize("command", [*COMMANDS, "pytest"])
@pytest.mark.parametrize("defect", DEFECTS)
@pytest.mark.parametrize("kind", KINDS)
def test_every_command_fails(kind, defect, command, cli):
    arguments = arguments_of(kind, defect)
    if command == "pytest":
        done = run_pytest(f"@splitbrain.seeds({SEEDS})", arguments, "-x")
        assert done.returncode == 1
        assert "INVALID  no service" in done.stdout
    else:
        summary = json.loads(cli(COMMANDS[command], *words_of(**arguments), "--json", expect=1).stdout)
        groups = summary["causes"]
        if (kind, defect) == ("maelstrom", "key"):  # One of its runs draws no write, and is inconclusive.
            assert summary["grades"].get("vacuous", 0) <= 1
            groups = [group for group in groups if group["grade"] != "vacuous"]
        assert {group["name"] for group in groups} == {"liveness"}


def test_a_declaration_excuses_a_few_such_runs_and_the_summary_counts_them(cli):
    words = words_of(**arguments_of("nodes", "whole") | {"system": "stuck:unbounded", "operations": 30})
    summary = json.loads(cli(COMMANDS["campaign"], *words, "--json", expect=0).stdout)
    unrecovered = summary["tested"]["unrecovered"]
    assert unrecovered == SEEDS - summary["verdicts"]["valid"] > 0
    assert re.search(rf"stuck: {unrecovered} runs? did not recover", cli(COMMANDS["series"], *words, expect=0).stdout)


@pytest.mark.parametrize("defect", ["whole", "node"])
def test_a_silent_maelstrom_node_fails_even_if_one_client_serves_several(defect):
    arguments = {**maelstrom(defect, 1), "workload": "unique_ids", "servers": 4, "operations": 40}
    assert run(**arguments, clients=1, faults="none", seed=1).found_by == ("liveness",)
    assert run(**arguments, clients=1, faults="none", seed=1, options={"liveness": "none"}).found_by == ()


def test_maelstrom_nodes_that_reject_requests_as_followers_pass():
    assert run(**maelstrom("follower", 0), servers=3, operations=40, faults="none", seed=1).grade == "valid"


@pytest.mark.parametrize(("share", "found_by"), [(0, ()), (1, ("liveness",))])
def test_each_node_of_a_maelstrom_set_must_accept_updates_again(share, found_by):
    arguments = {**maelstrom("updates", share), "workload": "g_set", "servers": 2, "operations": 20}
    result = run(**arguments, faults="none", seed=1)
    assert (result.found_by, bool(result)) == (found_by, not found_by)
