"""The seed decides the order of a service's sets, whatever the addresses of the objects in them."""

import asyncio
import concurrent.futures
import functools
import importlib
import socket
import sys
import threading
from dataclasses import dataclass
from pathlib import Path
from types import FunctionType, MethodType

import pytest

from splitbrain import Test, run, service

MANY = 12


class Outer:
    class Inner:
        def method(self): ...


class Slotted:
    __slots__ = ("value",)


class Mixin:
    pass


class Name(Mixin, str):
    pass


async def _coroutine(): ...


def _generator():
    yield


async def _async_generator():
    yield


def _local_class():
    class Local:
        pass

    return Local


MAKERS = {
    "coroutines": _coroutine,
    "generators": _generator,
    "async generators": _async_generator,
    "futures": concurrent.futures.Future,
    "threads": threading.Thread,
    "locks": asyncio.Lock,
    "handles": lambda: asyncio.get_running_loop().call_soon(int),
    "protocols": asyncio.Protocol,
    "functions": lambda: lambda: None,
    "methods": lambda: Outer.Inner().method,
    "methods of queues": lambda: asyncio.Queue().put_nowait,
    "partial functions": lambda: functools.partial(_generator),
    "nested classes": Outer.Inner,
    "local classes": lambda: _local_class()(),
    "slots": Slotted,
    "objects of a library": lambda: __import__("some_library").Connection(),
    "objects of a library's library": lambda: __import__("some_library").Frame(),
    "objects of a library that a node loads": lambda: importlib.import_module("late_library").Connection(),
}


async def main(name, port, peers, directory):
    await asyncio.start_server(lambda reader, writer: writer.close(), port=port)
    things = [MAKERS[sys.asked]() for _ in range(MANY)]
    sys.orders.append([things.index(each) for each in set(things)])
    for each in things:
        if asyncio.iscoroutine(each):
            each.close()
    await asyncio.Event().wait()


async def greeter(name, port, peers, directory):
    async def greet(number):
        socket.socket(type=socket.SOCK_DGRAM).sendto(b"%d" % number, (peers[-1], 9))

    await asyncio.start_server(lambda reader, writer: writer.close(), port=port)
    greetings = [greet(number) for number in range(MANY)]
    sys.kept += greetings  # so that the next run gets other addresses
    for each in asyncio.as_completed(greetings):
        await each
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        futures = [pool.submit(int, number) for number in range(MANY)]
    for each in concurrent.futures.as_completed(futures):
        await greet(each.result())
    await asyncio.Event().wait()


async def careful(name, port, peers, directory):
    """Hashes that were right without the bench stay right."""
    import some_library

    @dataclass(frozen=True)
    class Point:
        x: int

    assert {Name("a"): 1}["a"] == {Point(1): 1}[Point(1)] == 1
    assert some_library.BY_OBJECT[some_library.DEFAULT] == some_library.BY_FUNCTION[some_library.function] == 1
    assert some_library.BY_METHOD[some_library.DEFAULT.close] == sys.by_thread[threading.main_thread()] == 1
    assert Outer.Inner.method in {Outer.Inner.method}
    await asyncio.start_server(lambda reader, writer: writer.close(), port=port)
    await asyncio.Event().wait()


class Idle:
    async def open(self, site): ...

    async def invoke(self, op):
        await asyncio.sleep(0.1)


SETS = service("sets", main, Idle, servers=1)
GREETER = service("greeter", greeter, Idle, servers=2)
CAREFUL = service("careful", careful, Idle, servers=1)

LIBRARY = """
from other_library import Frame
class Connection:
    def close(self): ...
def function(): ...
DEFAULT = Connection()
BY_OBJECT, BY_FUNCTION, BY_METHOD = {DEFAULT: 1}, {function: 1}, {DEFAULT.close: 1}
"""


@pytest.fixture(scope="module", autouse=True)
def libraries(tmp_path_factory: pytest.TempPathFactory):
    folder = Path(tmp_path_factory.mktemp("libraries"), "site-packages")
    folder.mkdir()
    (folder / "some_library.py").write_text(LIBRARY)
    (folder / "late_library.py").write_text(LIBRARY)
    (folder / "other_library.py").write_text("class Frame: pass")
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        importlib.import_module("some_library")
        yield


def run_service(name: str):
    return run(Test(system=f"{__name__}:{name}", seed=1, faults="none", operations=1, clients=1)).record


@pytest.mark.slow_except("locks")
@pytest.mark.parametrize("kind", MAKERS)
def test_a_set_has_the_order_in_which_its_objects_were_hashed(kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "asked", kind, raising=False)
    monkeypatch.setattr(sys, "orders", [], raising=False)
    run_service("SETS")
    run_service("SETS")
    first, second = sys.orders
    start = first.index(0)
    assert first == second
    assert first[start:] + first[:start] == [*range(MANY)]


@pytest.mark.slow
def test_as_completed_is_deterministic(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "kept", [], raising=False)
    records = [run_service("GREETER") for _ in range(4)]
    assert not any(record.crashes for record in records)
    assert len({record.event_log for record in records}) == 1


def test_other_hashes_are_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "by_thread", {threading.main_thread(): 1}, raising=False)
    before = [vars(kind).get("__hash__") for kind in (FunctionType, MethodType, threading.Thread)]
    thing = Outer.Inner()
    methods = {thing.method}
    assert run_service("CAREFUL").crashes == run_service("CAREFUL").crashes == ()
    assert [vars(kind).get("__hash__") for kind in (FunctionType, MethodType, threading.Thread)] == before
    assert thing.method in methods
