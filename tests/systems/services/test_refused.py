"""What a simulation cannot do ends the run, with the line that asks for it, also if the program goes on."""

import os
import sqlite3
import sys
import time
from typing import Any

import called_service
import pytest
from asked_service import simulated

from splitbrain import ContractError, Invocation, Site, System, Test, UsageError, run, service

REFUSED = {
    "signal": "ended the program with SIGTERM",
    "database": "stray.db' for writing, which is not simulated",
    "process": "uses a process, which is not simulated: a simulated node is one process: try it with --mode real",
    "subprocess": "uses a process, which is not simulated",
    "stranger": "uses the host 'example.org', which is not simulated: the simulated network has s1, s2, s3",
    "elsewhere": "for writing, which is not simulated: write to the directory passed to `main`",
    "stop": "has ended with RuntimeError: Event loop stopped before Future completed.",
    "leave": "the program called sys.exit(3)",
    "exit_immediately": "ended the program with os._exit(3)",
}


@pytest.mark.parametrize("name", REFUSED)
def test_unsimulated_features_are_rejected(name: str) -> None:
    with simulated(called_service.system) as asked, pytest.raises(ContractError) as error:
        asked.ask("attempt", "s1", name)
    assert REFUSED[name] in str(error.value)
    if "uses" in REFUSED[name]:
        assert "called_service.py:" in str(error.value)


@pytest.mark.slow
def test_the_run_ends_when_main_exits() -> None:
    for main, reason in (
        (returns, "returned, but a server must keep running"),
        (fails, "has ended with ZeroDivisionError"),
    ):
        system = service("x", main, called_service.Session)
        with pytest.raises(ContractError, match=reason), simulated(system) as asked:
            asked.simulation.advance(10**9)


async def returns(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    """Serves nobody."""


async def fails(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    1 / 0  # noqa: B018


def test_main_must_be_defined_at_module_level() -> None:
    with pytest.raises(UsageError, match="define it at module level"):
        service("x", lambda *_: returns("", 0, (), ""), called_service.Session)


class Odd(called_service.Session):
    """Raises what it has not listed."""

    async def invoke(self, op: Invocation) -> None:
        raise sqlite3.DatabaseError("locked")


def test_an_exception_that_a_session_does_not_foresee_says_how_to_list_it() -> None:
    odd = service("x", called_service.main, Odd)
    with simulated(odd) as asked, pytest.raises(ContractError) as error:
        asked.ask("clocks", "s1")
    assert "Odd raised sqlite3.DatabaseError: locked; if this exception means that the outcome is unknown" in str(
        error.value
    )
    assert "list it in the class: unknown = (OSError, EOFError, sqlite3.DatabaseError)" in str(error.value)


class Forks(called_service.Session):
    async def invoke(self, op: Invocation) -> None:
        os.fork()


class ForksFirst(called_service.Session):
    async def open(self, site: Site) -> None:
        os.fork()


class RaisesFromItself(called_service.Session):
    async def invoke(self, op: Invocation) -> None:
        error = ValueError("in a circle")
        raise error from error


forking = service("forking", called_service.main, Forks, workloads="read_write")
forking_first = service("forking-first", called_service.main, ForksFirst, workloads="read_write")
circular = service("circular", called_service.main, RaisesFromItself, workloads="read_write")


@pytest.mark.parametrize("system", [forking, forking_first, circular], ids=lambda system: str(system.name))
def test_a_session_error_ends_the_run_with_its_line(system: System) -> None:
    record = run(Test(system=system, seed=1)).record
    assert record.grade == "crashed"
    assert "(test_refused.py:" in record.sentence


async def key_error(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    try:
        await called_service.main(name, port, peers, directory)
    finally:
        raise KeyError("closed")


async def leaves(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    try:
        await called_service.main(name, port, peers, directory)
    finally:
        sys.exit(3)


async def exits_immediately(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    try:
        await called_service.main(name, port, peers, directory)
    finally:
        os._exit(3)


async def sleeps(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    try:
        await called_service.main(name, port, peers, directory)
    finally:
        time.sleep(1)


@pytest.mark.parametrize("main", [key_error, leaves, exits_immediately, sleeps])
def test_program_errors_after_the_run_have_no_effect(main: Any) -> None:
    with simulated(service("x", main, called_service.Session)) as asked:
        asked.ask("remember", "s1", ("x", 1))
        assert asked.ask("recall", "s1", "x") == 1
