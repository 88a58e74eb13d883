"""Compares the simulated kernel with this machine: `python tests/helpers/kernel_conformance.py programs|SUITE...`.

Runs the tiny programs, or suites of asyncio's own tests, each case in a process of its own. Prints a line of JSON for
each case: its name, its outcome (passed, refused, failed, hangs) and the reason. Tests of asyncio count only if they
pass on this machine.
"""

import asyncio
import json
import os
import re
import socket
import sys
import tempfile
import time
import unittest
import warnings
from collections.abc import Callable, Iterator
from functools import partial
from importlib import import_module
from multiprocessing import Pipe
from pathlib import Path
from typing import Any

from splitbrain import ContractError, service
from splitbrain.bench.runtimes.node_simulator import Simulation
from splitbrain.bench.runtimes.services.machine.machine import here

SUITES = {
    **dict.fromkeys(("streams", "protocols", "transports", "locks", "queues", "taskgroups", "timeouts", "waitfor"), ""),
    **dict.fromkeys(("threads", "context", "pep492", "runners"), ""),
    **dict.fromkeys(("events", "sock_lowlevel", "sendfile"), "EPollEventLoop|TestCGetEventLoop"),
    **dict.fromkeys(("buffered_proto", "server"), "Selector"),
    **dict.fromkeys(("futures", "futures2"), "^CFuture(Tests|Done)|Duck"),
    "tasks": "CTask_C?Future_Tests|CTask_Future_|CIntrospection|CCurrentLoop|GenericTask|Gather|Threadsafe|Sleep",
    "unix_events": "TestFunctional",
    "subprocess": "SubprocessThreadedWatcher",
}
"""The suites of asyncio, each with a pattern for its classes. The others repeat them for other loops and tasks."""

Case = Callable[[int, Path], str]
"""Gets a port and a directory, and returns its observations."""

running: list[Callable[[int, Path], None]] = []


class Session:
    async def open(self, site: Any) -> None: ...
    async def invoke(self, op: Any) -> None: ...


def main(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    sys.modules["__main__"].running[0](port, Path(directory))  # the node has its own copy of this module


def observe(case: Case, simulated: bool) -> tuple[str, str]:
    """Run a case in a child process. Returns "ended" and its observations, or another outcome and the reason."""
    results, sender = Pipe(duplex=False)

    def finish(outcome: str, text: str) -> None:
        here.machine = None
        sender.send((outcome, text))
        os._exit(0)

    def run(port: int, directory: Path) -> None:
        os.chdir(directory)
        text = case(port, directory)
        if here.machine is None or here.machine.failure is None:
            finish("ended", text)

    with tempfile.TemporaryDirectory() as directory:
        if not (child := os.fork()):
            try:
                os.dup2(2, 1)
                tempfile.tempdir = directory
                if not simulated:
                    run(free_port(), Path(directory))
                running.append(run)
                with simulation() as runtime:
                    runtime.advance(600 * 10**9)
                    finish("hangs", "ten simulated minutes have passed")
            except BaseException as error:
                refused = isinstance(error, ContractError) and "which is not simulated" in str(error)
                finish("refused" if refused else "failed", str(error))
        result: tuple[str, str] = results.recv() if results.poll(60) else ("hangs", "a minute has passed")
        os.kill(child, 9)
        os.waitpid(child, 0)
    return result


def simulation() -> Simulation:
    system = service("conformance", main, Session, servers=1)
    return Simulation(system.deploy(1, None), 0, 1, model=system.fault_model, trace=False)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


def run_program(program: Any, port: int, directory: Path) -> str:
    return repr(asyncio.new_event_loop().run_until_complete(program(port, directory)))


def run_test(test: unittest.TestCase, port: int, directory: Path) -> str:
    warnings.simplefilter("ignore")
    result = unittest.TestSuite([test]).run(unittest.TestResult())
    return "".join(text for _, text in (*result.errors, *result.failures, *result.skipped))


def select_nothing(*_: Any) -> list[Any]:
    time.sleep(0)
    return []


def cases(suite: str) -> Iterator[tuple[str, Case]]:
    if suite == "programs":
        import_module("process_programs")
        import_module("system_call_programs")
        for name, program in import_module("socket_programs").PROGRAMS.items():
            yield name, partial(run_program, program)
        return
    # The mock loop of these tests spins while it waits for a thread. Simulated threads switch only where they wait.
    import_module("test.test_asyncio.utils").TestSelector.select = select_nothing
    classes: Any = unittest.defaultTestLoader.loadTestsFromName(f"test.test_asyncio.test_{suite}")
    for test in (test for tests in classes for test in tests if re.search(SUITES[suite], type(test).__name__)):
        yield test.id().rpartition(".")[2], partial(run_test, test)


if __name__ == "__main__":
    for suite in sys.argv[1:]:
        for name, case in cases(suite):
            real = observe(case, simulated=False)
            if suite == "programs" or real == ("ended", ""):
                outcome, text = observe(case, simulated=True)
                if outcome == "ended":
                    outcome = "passed" if (outcome, text) == real else "failed"
                print(json.dumps([name, outcome, f"{text[-600:]}; real: {real[1]}"]), flush=True)  # noqa: T201
