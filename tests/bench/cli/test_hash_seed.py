"""The command simulates with fixed hashes; who does not return is named; and what is not exact is not called so."""

import os
import signal
import subprocess
import sys
import types
from pathlib import Path
from types import ModuleType

import pytest

from splitbrain import Test
from splitbrain.bench.cli.handler_watchdog import THREADS, code_of, handler_of
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runner.replay_command import replay_guarantee

SHOWS = """
import os
print(hash("a"), os.environ.get("PYTHONHASHSEED"))
"""


def environment_seen_by_system(folder: Path, **variables: str) -> str:
    """What a system sees that the command loads; there is none in it, which ends the command."""
    (folder / "shows.py").write_text(SHOWS)
    clean = {name: value for name, value in os.environ.items() if name != "PYTHONHASHSEED"}
    command = [sys.executable, "-m", "splitbrain", "run", "shows:system"]
    done = subprocess.run(command, capture_output=True, text=True, cwd=folder, env=clean | variables)
    assert done.returncode == BAD_INPUT, done.stderr
    return done.stdout


@pytest.mark.slow
@pytest.mark.long
def test_hashes_are_deterministic_and_the_environment_is_preserved(tmp_path: Path) -> None:
    number, variable = environment_seen_by_system(tmp_path).split()
    assert variable == "None"
    assert environment_seen_by_system(tmp_path, PYTHONHASHSEED="7").split() == [number, "7"]


def test_ctrl_c_is_deferred_while_python_restarts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)  # With it, Python does not restart.

    def press() -> None:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
        os.kill(os.getpid(), signal.SIGINT)

    command = [sys.executable, "-m", "splitbrain", "run", "ping_pong", "--seed", "1"]
    done = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, preexec_fn=press)
    assert (done.returncode, done.stdout, done.stderr) == (2, "", "splitbrain: interrupted\n")


def test_exact_replay_is_promised_only_without_hash_randomization(monkeypatch: pytest.MonkeyPatch) -> None:
    class Flags:
        hash_randomization = 1

    monkeypatch.setattr(sys.modules[replay_guarantee.__module__], "sys", types.SimpleNamespace(flags=Flags))
    assert replay_guarantee(Test(system="raft", workload="register", seed=1), equal=True) == "replays it exactly"
    own = Test(system="mine:system", workload="register", seed=1, servers=3)
    assert "unless a node depends on set iteration order" in replay_guarantee(own, equal=True)
    Flags.hash_randomization = 0
    assert replay_guarantee(own, equal=True) == "replays it exactly"


def test_the_handler_that_a_simulation_waits_for_is_found() -> None:
    simulator, service = _caller("bench.runtimes.node_simulator.loop"), _caller("bench.runtimes.services.nodes")
    seen: list[types.FrameType] = []

    def handler() -> None:
        seen.append(sys._getframe())

    simulator(handler)
    simulator(service, handler)
    node, coroutine = seen
    assert handler_of(node) is code_of(node, node) is node
    event = handler_of(coroutine)
    assert event is not None
    assert event.f_code is service.__code__  # a new one for each event
    assert code_of(event, coroutine) is coroutine
    assert handler_of(sys._getframe()) is None


def _caller(module: str) -> types.FunctionType:
    """A function of that module of ours, which calls another one."""
    space: dict[str, types.FunctionType] = {}
    exec("def call(function, *arguments): function(*arguments)", {"__name__": f"splitbrain.{module}"}, space)
    return space["call"]


def test_the_watchdog_may_look_while_a_module_is_half_imported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, THREADS, ModuleType(THREADS))
    assert handler_of(sys._getframe()) is None
