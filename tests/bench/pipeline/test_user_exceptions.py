"""Wherever the user's code raises an exception or calls `sys.exit(0)`, the run is no pass, and the user is told."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest
import raising
from traced import needs_tracer

from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT, INVALID, NOT_A_PASS, OWN_ERROR

pytestmark = [pytest.mark.real_time, pytest.mark.slow]

NODES = "raising:nodes --faults kill"
SERVICE = "raising:asyncio_service --faults none"
DATABASE = "raising:database --faults none --clients 1 --rate 1000 --network loopback"
TRACED = "raising:database --faults none --clients 1 --mode simulated"

SIMULATED = {
    **{(NODES, place): BAD_INPUT for place in ("deploy", "node", "handler", "monitor", "calls", "signatures")},
    **{(NODES, place): INVALID for place in ("client", "role", "generator", "generator_update", "probe", "final")},
    **{(NODES, place): NOT_A_PASS for place in ("checker", "model")},
    **{(NODES, place): OWN_ERROR for place in ("spare", "excerpt")},
    **{(SERVICE, place): BAD_INPUT for place in ("main", "ready", "leads")},
    **{(SERVICE, place): INVALID for place in ("open", "invoke")},
}
"""The exit code after an exception, by system and place."""
METHODS = ["prepare", "commands", "environment", "reads_by_quorum", "ready", "role", "set_up", "connect", "invoke"]

Run = Callable[..., tuple[int, str]]


@pytest.fixture
def run(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], in_tmp_path: None) -> Run:
    """Gives the exit code of a run, and its output in one line."""
    monkeypatch.setenv("PYTHONPATH", str(Path(raising.__file__).parent), prepend=os.pathsep)

    def ran(system: str, place: str = "", error: str = "") -> tuple[int, str]:
        monkeypatch.setenv("RAISES", f"{place} {error}")
        code = main.run(["run", *system.split(), "--seed", "1", "--operations", "20"])
        return code, " ".join(" ".join(capsys.readouterr()).split())

    return ran


@pytest.mark.parametrize("system", [NODES, SERVICE, pytest.param(DATABASE, marks=pytest.mark.slow)])
def test_the_systems_pass_if_nothing_raises(run: Run, system: str) -> None:
    code, said = run(system)
    assert code == 0, said


@pytest.mark.sample
@pytest.mark.parametrize(("system", "place"), SIMULATED)
def test_an_exception_does_not_pass(run: Run, system: str, place: str) -> None:
    code, said = run(system, place, "KeyError")
    assert code == SIMULATED[system, place]
    assert "charged twice" in said


@pytest.mark.sample
@pytest.mark.parametrize(("system", "place"), SIMULATED)
def test_an_exit_with_code_0_does_not_pass(run: Run, system: str, place: str) -> None:
    code, said = run(system, place, "SystemExit")
    assert code != 0
    assert "sys.exit" in said or "SystemExit" in said


@pytest.mark.parametrize("method", METHODS)
def test_an_exception_of_an_adapter_is_named(run: Run, method: str) -> None:
    code, said = run(DATABASE, method, "KeyError")
    assert code == BAD_INPUT
    assert "KeyError: 'charged twice'" in said


def test_an_exit_in_the_thread_that_asks_for_roles_is_noticed(run: Run) -> None:
    code, said = run(DATABASE, "role", "SystemExit")
    assert code == BAD_INPUT
    assert "while polling n1: RuntimeError: the adapter raised SystemExit(0)" in said


@pytest.mark.parametrize(
    ("system", "error", "expected", "words"),
    [
        (DATABASE, "AssertionError", INVALID, "INVALID invariant convergence broken at n1: charged twice (raising.py:"),
        (DATABASE, "KeyError", NOT_A_PASS, "`differences` did not finish: KeyError: 'charged twice' (raising.py:"),
        (DATABASE, "ConnectionError", NOT_A_PASS, "`differences` did not finish: ConnectionError: charged twice"),
        (
            DATABASE,
            "SystemExit",
            NOT_A_PASS,
            "`differences` did not finish: RuntimeError: the adapter raised SystemExit",
        ),
        pytest.param(TRACED, "AssertionError", INVALID, "broken at n1: charged twice", marks=needs_tracer),
    ],
)
@pytest.mark.usefixtures("verbose")
def test_a_last_check_that_raises_does_not_pass(run: Run, system: str, error: str, expected: int, words: str) -> None:
    code, said = run(system, "differences", error)
    assert code == expected
    assert words in said
    assert main.run(["check", "runs/latest"]) == expected
