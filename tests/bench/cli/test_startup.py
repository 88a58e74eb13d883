"""Imports take most of the time of a short command, so it must not load the code of other features."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path")]

LIST_MODULES = """
import sys
from splitbrain.__main__ import main
try:
    main()
finally:
    print(*sys.modules)
"""
OWN_FORMAT = """{"format":"splitbrain","version":1}
{"type":"invoke","operation":0,"process":0,"f":"write","key":"x","input":1,"time":1}
{"type":"ok","operation":0,"process":0,"time":2}
{"type":"invoke","operation":1,"process":1,"f":"read","key":"x","time":3}
{"type":"ok","operation":1,"process":1,"output":1,"time":4}
"""
PAIRS = """{"client": 0, "op": "write", "in": 3, "call": 1, "return": 2}
{"client": 0, "op": "read", "out": 3, "call": 3, "return": 4}
"""

UNUSED_BY_BOTH = {
    *("asyncio", "ssl", "h11", "rich", "importlib.metadata", "networkx", "pandas"),
    *("psycopg", "redis", "nats", "pymysql", "kazoo", "pika"),
    "bench.campaign",
    "bench.search",
    "bench.shrinking",
    "bench.regression",
    "checkers.consistency.grading",
    "checkers.linearizability.counterexample.confirm",
    "checkers.porcupine",
    "checkers.transactions.steps",
    "histories.formats.excerpts",
    "histories.formats.inference.responses",
    "histories.formats.jepsen.history",
    "reports.counterexample.explain",
}
UNUSED_BY_CHECK = UNUSED_BY_BOTH | {
    *("jinja2", "shutil", "pathlib"),
    "bench.storage.run_directory",
    "checkers.linearizability.streaming",
    "checkers.models.queues",
    "nemesis",
    "reports.terminal.verbose",
}
UNUSED_BY_RUN = UNUSED_BY_BOTH | {
    *("logging", "tomllib", "xml"),
    "bench.checking.runs.responses",
    "bench.cli.explain",
    "bench.walks.walker",
    "bench.runtimes.adapters",
    "bench.runtimes.tracer",
    "reports.trace.external.code.annotation",
    "reports.traffic.protocols.conversation",
    "systems.stores.adapter",
}


def modules_loaded_by(command: str, exit_code: int = 0) -> set[str]:
    """Run a command. Our own modules are listed without `splitbrain.`."""
    result = subprocess.run([sys.executable, "-c", LIST_MODULES, *command.split()], text=True, stdout=subprocess.PIPE)
    assert result.returncode == exit_code
    modules = {name.removeprefix("splitbrain.") for name in result.stdout.splitlines()[-1].split()}
    assert "checkers.linearizability.checker" in modules
    return modules


def test_checking_a_valid_history_imports_no_heavy_modules() -> None:
    Path("h.jsonl").write_text(OWN_FORMAT)
    loaded = modules_loaded_by("check h.jsonl --model register")
    assert not loaded & {*UNUSED_BY_CHECK, "histories.formats.vocabulary"}


def test_a_valid_file_of_pairs_loads_no_other_notation() -> None:
    Path("h.jsonl").write_text(PAIRS)
    loaded = modules_loaded_by("check h.jsonl")
    assert "histories.formats.excerpts" not in loaded
    assert not loaded & {*UNUSED_BY_CHECK, "histories.formats.parsers.edn"}


@pytest.mark.parametrize("text", [OWN_FORMAT, PAIRS], ids=["splitbrain", "paired"])
def test_an_invalid_file_is_not_read_again_for_its_line_number(text: str) -> None:
    Path("h.jsonl").write_text(text.replace('"output":1', '"output":2').replace('"out": 3', '"out": 4'))
    loaded = modules_loaded_by("check h.jsonl", exit_code=1)
    assert not loaded & {"histories.formats.parsers.records", "histories.formats.rows.table"}
    assert not loaded & {"jinja2", "html", "pathlib", "nemesis", "checkers.linearizability.replay"}


def test_a_valid_simulated_run_loads_no_other_feature() -> None:
    assert not modules_loaded_by("run paxos --seed 1") & UNUSED_BY_RUN


def test_files_beside_a_system_do_not_replace_standard_modules_that_load_later() -> None:
    Path("project").mkdir()
    Path("project/mine.py").write_text("import asyncio\nfrom splitbrain.systems.paxos import system")
    for name in ("logging", "ssl", "concurrent"):
        Path(f"project/{name}.py").write_text("raise RuntimeError('not the standard module')")
    assert "asyncio" in modules_loaded_by("run project/mine.py --seed 1")
