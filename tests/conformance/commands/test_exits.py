"""A server ends in each phase of a run (../README.md)."""

import json
import shutil
import subprocess
import sys
from itertools import count
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import run
from splitbrain.bench.exit_codes import INVALID, VALID
from splitbrain.bench.regression.needs import unmet_need

pytestmark = [pytest.mark.slow, needs_tracer]

HERE = Path(__file__).parent
MODULE_NUMBERS = count()

# A scenario is the server's phase, and the fault that leads there. Operations start the faults, as real time requires.
AFTER_A_FEW_OPERATIONS = {"on": "n3", "at": {"moment": "complete", "n": 3}, "lasts": "100ms"}
SCENARIOS = {
    "request": ("request", None),
    "child": ("child-request", None),
    "child at the start": ("child-start", None),
    "restart": ("restart", {"family": "kill"}),
    "restart after the faults": ("restart", {"family": "kill", "lasts": "1h"}),
    "leave": ("leave", {"family": "members"}),
    "join": ("join", {"family": "members"}),
    "join after the faults": ("join", {"family": "members", "lasts": "1h"}),
    "deploy": ("stop", {"family": "deploy"}),
    "child in a deploy": ("child-stop", {"family": "deploy"}),
    "upgrade": ("stop", {"family": "upgrade"}),
    "final read": ("final-read", None),
    "check": ("check", None),
    "differences": ("differences", None),
    "close": ("close", None),
    "child at the close": ("child-close", None),
}


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    path = tmp_path_factory.mktemp("mortal") / "mortal_server"
    subprocess.run(["cc", "-w", "-o", path, HERE / "mortal_server.c"], check=True)
    return path


@pytest.fixture
def declare(program, in_tmp_path, monkeypatch):
    """A function that writes the servers' declaration and their fault, and returns the options of a run."""
    monkeypatch.setattr(sys, "path", [*sys.path])

    def write(phase, ending, fault=None, **arguments):
        system = Path(shutil.copy(HERE / "mortal.py", f"mortal_{next(MODULE_NUMBERS)}.py"))
        with system.open("a") as file:
            file.write(f"\nsystem = declare({str(program)!r}, {phase!r}, {ending!r}, **{arguments})\n")
        Path("faults.json").write_text(json.dumps([AFTER_A_FEW_OPERATIONS | (fault or {})]))
        options = {"system": str(system), "seed": 1, "faults": "faults.json" if fault else "none"}
        return options | ({"upgrade": f"{program}:{program}"} if fault == {"family": "upgrade"} else {})

    return write


@pytest.fixture
def crashes_in(declare):
    """A function that requires a scenario to fail, and returns the signal or exit code of each crash."""

    def run_scenario(scenario, ending, mode="simulated", **arguments):
        phase, fault = SCENARIOS[scenario]
        result = run(**declare(phase, ending, fault, **arguments), mode=mode, network="loopback", trials=False)
        assert (result.grade, result.exit_code) == ("crashed", INVALID)
        return [crash.origin.error for crash in result.record.crashes]

    return run_scenario


@pytest.fixture
def assert_passes(declare):
    def run_scenario(scenario, ending, **arguments):
        phase, fault = SCENARIOS[scenario]
        result = run(directory="run", **declare(phase, ending, fault, **arguments), trials=False)
        assert (result.exit_code, result.record.crashes) == (VALID, ()), result.record.sentence
        assert f"reached {phase}" in Path("run/nodes/n3.log").read_text()

    return run_scenario


@pytest.mark.long_except(*(name for name in SCENARIOS if " after " not in name and "child " not in name))
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_a_bug_signal_is_a_crash_in_every_phase(scenario, crashes_in):
    assert crashes_in(scenario, "segfault") == ["SIGSEGV"]


@pytest.mark.long_except("child", "upgrade", "close")
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_a_server_that_handles_the_signal_passes(scenario, assert_passes):
    assert_passes(scenario, "recover")


@pytest.mark.parametrize(
    ("scenario", "ending", "error"),
    [
        ("deploy", "panic", "exit code 2"),
        ("close", "exit", "exit code 3"),
        pytest.param("child", "divide", "SIGFPE", marks=pytest.mark.long),
        pytest.param("child", "illegal", "SIGILL", marks=pytest.mark.long),
        pytest.param("upgrade", "panic", "exit code 2", marks=pytest.mark.long),
        pytest.param("upgrade", "abort", "SIGABRT", marks=pytest.mark.long),
        pytest.param("differences", "exit", "exit code 3", marks=pytest.mark.long),
    ],
)
def test_other_crashes(scenario, ending, error, crashes_in):
    assert crashes_in(scenario, ending) == [error]


@pytest.mark.long_except("join", "deploy")
@pytest.mark.parametrize("scenario", ["leave", "join", "child", "deploy", "upgrade"])
def test_a_routine_exit_is_no_crash(scenario, assert_passes):
    """Before a stop signal, the server has logged a stack trace that it survived."""
    assert_passes(scenario, "exit")


@pytest.mark.long_except("hang-False")
@pytest.mark.parametrize(("ending", "is_fixed"), [("hang", False), ("exit", False), ("recover", True)])
def test_a_crash_in_a_shutdown_needs_a_clean_shutdown(ending, is_fixed, declare):
    crashed, edited = (
        run(**declare("stop", each, {"family": "deploy"}), trials=False) for each in ("segfault", ending)
    )
    problem = "" if is_fixed else "a server's shutdown now hangs or ends with an error"
    assert unmet_need([edited], crashed.record.tested.needs) == problem


def test_an_upgrade_grants_the_grace_period(assert_passes):
    assert_passes("upgrade", "linger")


@pytest.mark.long
def test_a_restart_policy_explains_no_bug_signal(crashes_in, assert_passes):
    assert_passes("request", "exit", restart="always")
    assert crashes_in("request", "segfault", restart="always") == ["SIGSEGV"]


@pytest.mark.long_except("request")
@pytest.mark.parametrize("scenario", ["request", "join"])
def test_a_shell_and_its_child_are_one_crash(scenario, crashes_in):
    assert crashes_in(scenario, "segfault", is_wrapped=True) == ["exit code 139"]


@pytest.mark.long
def test_a_bug_signal_counts_after_the_stop_signal_has_ended_its_shell(crashes_in):
    assert crashes_in("deploy", "segfault", is_wrapped=True) == ["SIGSEGV"]


def test_a_helper_program_is_no_server(declare):
    assert run(**declare("helper", "segfault")).exit_code == VALID


@pytest.mark.real_time
@pytest.mark.long_except("differences")
@pytest.mark.parametrize("scenario", ["leave", "join", "deploy", "upgrade", "differences"])
def test_a_bug_signal_in_real_time(scenario, crashes_in):
    assert crashes_in(scenario, "segfault", mode="real") == ["SIGSEGV"]


@pytest.mark.parametrize(
    ("command", "phase", "exit_code"),
    [
        ("run --no-shrink", "start", INVALID),
        pytest.param("run --no-shrink", "close", INVALID, marks=pytest.mark.long),
        pytest.param("campaign --seeds 1 --jobs 1 --no-shrink", "child-request", INVALID, marks=pytest.mark.long),
    ],
)
def test_a_command_does_not_pass_after_a_bug_signal(command, phase, exit_code, declare, cli):
    cli(f"{command} --faults none --seed 1", declare(phase, "segfault")["system"], expect=exit_code)
