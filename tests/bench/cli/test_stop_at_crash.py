"""`replay --stop-at crash` writes the core file of a crash."""

import json
import re
import subprocess
import sys
from itertools import count
from pathlib import Path

import pytest
from traced import needs_tracer, require

from splitbrain.bench.exit_codes import BAD_INPUT, INVALID

pytestmark = [pytest.mark.slow, needs_tracer]

SYSTEM = """
from splitbrain import Lines, store
system = store(%r, client=Lines(write="SET {key} {value}", read="GET {key}", ok="OK", missing="NONE"), port=7000)
"""
MODULE_NUMBERS = count()


@pytest.fixture
def crash(cli, in_tmp_path, monkeypatch):
    """A function that records a crash, and returns the command that its output offers, if any."""
    monkeypatch.setattr(sys, "path", [*sys.path])
    subprocess.run(["cc", "-g", "-pthread", "-o", "server", Path(__file__).with_name("crashing_store.c")], check=True)

    def record(ending, wrapper="", mode="simulated"):
        system = Path(f"crashing_{next(MODULE_NUMBERS)}.py")
        system.write_text(SYSTEM % f"{wrapper} {Path('server').absolute()} {{address}} {ending}".strip())
        options = f"--servers 1 --clients 2 --operations 20 --faults none --seed 1 --no-shrink --mode {mode}"
        printed = cli(f"run {options} --network loopback", system, expect=INVALID).stdout
        offer = re.search(r"splitbrain (replay \S+ --stop-at crash)", printed)
        assert ("replay --stop-at crash" in Path("runs/latest/report.html").read_text()) == bool(offer)
        return offer and offer[1]

    return record


@pytest.mark.sample
@pytest.mark.parametrize(
    ("ending", "wrapper"),
    [("abort", ""), pytest.param("segfault", "sh -c '\"$@\"; exit $?' sh", marks=pytest.mark.long)],
)
def test_gdb_shows_the_stack_of_the_crash(ending, wrapper, crash, cli):
    require("gdb")
    stopped = json.loads(cli(f"{crash(ending, wrapper)} --json", expect=0).stdout)
    assert (stopped["same"], stopped["warnings"]) == (True, [])
    (core,) = stopped["cores"]
    gdb = ["gdb", "-nx", "-batch", "-ex", "backtrace", core["program"], core["core"]]
    assert "compact (writes=3)" in subprocess.run(gdb, capture_output=True, text=True, check=True).stdout


def test_a_crash_without_a_signal_is_refused(crash, cli):
    assert crash("exit") is None
    cli("replay --stop-at crash", expect=BAD_INPUT)
    assert not list(Path("runs").rglob("*-at-crash"))


@pytest.mark.long
@pytest.mark.real_time
def test_real_mode_is_refused(crash, cli):
    assert crash("segfault", mode="real") is None
    cli("replay --stop-at crash", expect=BAD_INPUT)
