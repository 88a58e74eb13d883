"""Marks, paths and a machine for the tests of the tracer."""

import shutil
import subprocess
from pathlib import Path

import pytest

from splitbrain.bench.runtimes.arch.host import can_trap_cycle_counter
from splitbrain.bench.runtimes.arch.syscalls import SYSCALL_NAMES
from splitbrain.bench.runtimes.tracer.isolation import has_random_addresses
from splitbrain.bench.runtimes.tracer.machine import Machine
from splitbrain.bench.runtimes.tracer.relay import Relay
from splitbrain.bench.runtimes.tracer.self_test import best_isolation, tracer_unavailable_reason
from splitbrain.bench.runtimes.tracer.simulation import Simulation
from splitbrain.bench.runtimes.tracer.tracer import Slice, Tracer
from splitbrain.support.units import SECOND

PROGRAMS = Path(__file__).parents[1] / "bench" / "runtimes" / "tracer" / "traced_programs"
SYSTEM_PYTHON = "/usr/bin/python3"
"""An interpreter for traced programs that does not depend on Splitbrain's own, and is usually older."""
ADDRESS = "198.19.7.1"
SYSCALLS = {name: number for number, name in SYSCALL_NAMES.items()}

needs_tracer = pytest.mark.skipif(bool(tracer_unavailable_reason()), reason=tracer_unavailable_reason())
needs_namespaces = pytest.mark.skipif(
    bool(tracer_unavailable_reason()) or best_isolation() != "namespaces", reason="the simulator has no namespaces here"
)
needs_fixed_addresses = pytest.mark.skipif(
    bool(tracer_unavailable_reason()) or has_random_addresses(), reason="memory addresses are random here"
)
needs_counter_trap = pytest.mark.skipif(
    bool(tracer_unavailable_reason()) or not can_trap_cycle_counter(), reason="the cycle counter is real here"
)


class Host:
    """One machine on the bench's network."""

    def __init__(self, folder: Path) -> None:
        self.simulation = Simulation(folder, seed=1)
        self.machine = Machine(self.simulation, "a", address=ADDRESS)
        self.relay = Relay(self.simulation, {"a": ADDRESS}, {"a": self.machine})
        self._log = folder / "log"

    def run(self, *command: str, seconds: int = 10) -> str:
        """Start the program, if there is one, and let time pass. Returns all output so far."""
        if command:
            self.machine.start([command], ".", self._log, {"GREETING": "hello"})
            self.machine.wake()
        end = self.simulation.now + seconds * SECOND
        while self.simulation.step(end):
            pass
        return self._log.read_text()

    def close(self) -> None:
        self.relay.close()
        self.simulation.close()


def run_until_idle(tracer: Tracer, node: int, wall: int, data: bytes = b"") -> list[Slice]:
    """Give a started node its input, and run it until all its threads have ended or wait for ever."""
    slices = [tracer.advance(node, 0, wall, data)]
    while (time := slices[-1].next) is not None:
        slices.append(tracer.advance(node, time, wall))
    return slices


def require(tool: str) -> None:
    """Skip the test if the program is not installed."""
    if shutil.which(tool) is None:
        pytest.skip(f"{tool} is not installed")


def can_import(python: str, module: str) -> bool:
    return subprocess.run([python, "-IBc", f"import {module}"], capture_output=True).returncode == 0


def cpython_test_runner() -> tuple[str, ...]:
    """Return the command that runs CPython's own tests. Skip the test if they are not installed."""
    require(SYSTEM_PYTHON)
    if not can_import(SYSTEM_PYTHON, "test.test_select"):
        pytest.skip(f"{SYSTEM_PYTHON} lacks CPython's tests: install libpython3.X-testsuite")
    return SYSTEM_PYTHON, "-ISB", str(PROGRAMS / "cpython_tests.py")
