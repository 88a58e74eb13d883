"""Asyncio programs in the simulated world: what a server sees of time, chance, its network, its disk and its death."""

import atexit
import gc
import socket
import sys
from collections.abc import Iterator
from importlib import import_module
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from typing import Any

import called_service
import pytest
from asked_service import Asked, simulated

from splitbrain import Tolerance, service


@pytest.fixture
def running_service() -> Iterator[Asked]:
    with simulated(called_service.system) as running:
        yield running


def test_each_server_has_its_own_globals_and_loses_them_when_it_is_killed(running_service: Asked) -> None:
    running_service.ask("remember", "s1", ("x", 1))
    assert [running_service.ask("recall", server, "x") for server in ("s1", "s2")] == [1, None]
    running_service.kill("s1")
    assert running_service.ask("recall", "s1", "x") is None


@pytest.mark.parametrize("main", [called_service.alone, called_service.looped])
def test_a_main_may_run_its_event_loop_itself(main: Any) -> None:
    system = service("alone", main, called_service.Session, tolerance=Tolerance(kill=1))
    with simulated(system) as asked:
        for _ in range(2):
            assert asked.ask("here", "s1") == ("before", "directory", "name", "peers")
            asked.kill("s1")


def test_datagrams_arrive_unless_the_link_is_cut() -> None:
    with simulated(called_service.system) as asked:
        assert asked.ask("datagram", "s1", "s2") == "hello s1"
        asked.begin("partition", "s2", shape="isolate")
        assert asked.ask("datagram", "s1", "s2") == "TimeoutError"


@pytest.mark.parametrize("by", ["asyncio", "anyio"])
def test_tls_data_is_delivered(by: str) -> None:
    pytest.importorskip(by)
    with simulated(called_service.system) as asked:
        assert asked.ask("talk_secretly", "s1", ("s1", by)) == ("TLSv1.3", "hello you\n")


def test_sets_of_objects_have_the_same_order_in_every_run() -> None:
    orders = []
    for _ in range(3):
        with simulated(called_service.system) as asked:
            orders.append(asked.ask("order", "s1"))
    assert orders[0] == orders[1] == orders[2]


def test_clocks_follow_simulated_time(running_service: Asked) -> None:
    before = running_service.ask("clocks", "s1")
    assert running_service.ask("wait", "s1", 5.0) == 5.0
    after = running_service.ask("clocks", "s1")
    assert all(5 < late - early < 5.1 for early, late in zip(before, after, strict=True))
    assert after[0] == pytest.approx(after[2])
    assert after[1] == after[3]
    assert running_service.ask("wait_in_thread", "s1", 2.0) == 2.0


def test_randomness_comes_from_the_seed() -> None:
    drawn = []
    for seed in (1, 1, 2):
        with simulated(called_service.system, seed) as asked:
            drawn.append([asked.ask("chances", server) for server in ("s1", "s2")])
    first, again, other = drawn
    assert first == again
    assert not {*map(str, first[0])} & {*map(str, first[1])}
    assert not {*map(str, first[0])} & {*map(str, other[0])}


def test_prints_and_log_records_reach_the_node_log(capsys: pytest.CaptureFixture[str]) -> None:
    with simulated(called_service.system) as asked:
        asked.ask("say", "s2", "hello")
        assert [line.split(" ", 1)[1] for line in asked.simulation.logs["s2"]] == ["hello", "warned of hello"]
        assert asked.simulation.logs["s1"] == []
    assert capsys.readouterr() == ("", "")


def test_closed_ports_and_dead_machines_accept_no_connections(running_service: Asked) -> None:
    assert running_service.ask("connect", "s1", ("s2", called_service.PORT)) == "connected"
    assert running_service.ask("connect", "s1", ("s2", 1)) == "ConnectionRefusedError"
    running_service.begin("kill", "s2")
    assert running_service.ask("connect", "s1", ("s2", called_service.PORT)) == "ConnectionRefusedError"


def test_a_killed_server_ends_its_connections(running_service: Asked) -> None:
    assert running_service.ask("listen_to", "s1", "s2", meanwhile=lambda: running_service.kill("s2")) == "b''"


def test_a_kill_keeps_what_was_synced_and_perhaps_more(running_service: Asked) -> None:
    running_service.ask("write", "s1", ("log", "safe ", True))
    kept = []
    for _ in range(8):
        before = running_service.ask("read", "s1", "log")
        running_service.ask("write", "s1", ("log", "more ", False))
        running_service.kill("s1")
        kept.append(running_service.ask("read", "s1", "log").removeprefix(before))
    assert set(kept) == {"", "more "}


def test_a_new_name_may_be_lost_but_leaves_the_old_file_whole(running_service: Asked) -> None:
    found = []
    for value in range(10):
        running_service.ask("replace", "s1", ("state", str(value)))
        running_service.kill("s1")
        found.append(running_service.ask("read", "s1", "state"))
    there = [each for each in found if each is not None]
    assert 1 < len({*there}) < len(found)
    assert there == sorted(there)


@pytest.mark.parametrize("elsewhere", [False, True])
def test_python_may_cache_bytecode(elsewhere: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The server imports a module for the first time: it is no file of the service that is written then."""
    name = f"imports_{elsewhere}"
    (tmp_path / f"{name}.py").write_text(
        f"import asyncio\n\nasync def main(*_):\n    import {name}_later\n    await asyncio.Event().wait()\n"
    )
    (tmp_path / f"{name}_later.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    monkeypatch.setattr(sys, "pycache_prefix", str(tmp_path / "compiled") if elsewhere else None)
    with simulated(service("x", import_module(name).main, called_service.Session)):
        assert list(tmp_path.rglob(f"{name}_later.*.pyc"))


@pytest.mark.slow
def test_files_that_are_replaced_again_and_again_give_the_same_run() -> None:
    """Their inodes come and go as the disk of this machine likes it, and their sizes stay the same."""
    runs = set()
    for _ in range(5):
        with simulated(called_service.system) as asked:
            for value in range(20):
                asked.ask("replace", "s1", ("state", str(value % 10)))
                asked.ask("overwrite", "s1", ("fixed", str(value % 10)))
            asked.kill("s1")
            runs.add(
                (asked.ask("read", "s1", "state"), asked.ask("read", "s1", "fixed"), asked.simulation.event_log_hash())
            )
    assert len(runs) == 1


def test_a_server_that_is_killed_with_unread_data_resets_the_connection(running_service: Asked) -> None:
    connection = "sys.modules['called_service'].OPEN"
    running_service.ask("evaluate", "s1", f"{connection}.update(peer=socket.create_connection(('s2', port)))")
    running_service.begin("pause", "s2")
    running_service.ask("evaluate", "s1", f"{connection}['peer'].send(b'unread') and time.sleep(1)")
    running_service.begin("kill", "s2")
    error = f"{connection}['peer'].getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)"
    assert running_service.ask("evaluate", "s1", f"time.sleep(1) or {error} == errno.ECONNRESET")


def test_each_server_finalizes_its_own_generators(running_service: Asked) -> None:
    own = "sys.get_asyncgen_hooks().finalizer.__self__ is asyncio.get_running_loop()"
    assert all(running_service.ask("evaluate", server, own) for server in ("s1", "s2", "s3"))


def test_each_server_has_its_own_copy_of_the_named_packages(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "site-packages").mkdir()
    for name in ("copied_library", "shared_library"):
        (tmp_path / "site-packages" / f"{name}.py").write_text("leaders = []")
    monkeypatch.syspath_prepend(tmp_path / "site-packages")
    with simulated(service("x", called_service.main, called_service.Session, packages="copied_library")) as asked:
        for name, shared in (("copied_library", False), ("shared_library", True)):
            asked.ask("evaluate", "s1", f"__import__({name!r}).leaders.append(name)")
            assert asked.ask("evaluate", "s2", f"__import__({name!r}).leaders") is shared


def test_sets_of_tasks_and_futures_have_the_same_order_in_every_run() -> None:
    made = "[asyncio.Future() if n % 2 else asyncio.Task(asyncio.sleep(0)) for n in range(50)]"
    printed = []
    for _ in range(3):
        with simulated(called_service.system) as asked:
            asked.ask("evaluate", "s1", f"(lambda made: print([made.index(each) for each in set(made)]))({made})")
            printed.append(asked.simulation.logs["s1"])
    assert printed[0] == printed[1] == printed[2] != []


def test_settings_of_a_server_stay_in_it(running_service: Asked) -> None:
    before = atexit._ncallbacks()
    running_service.ask("evaluate", "s1", "socket.setdefaulttimeout(5), atexit.register(print)")
    timed = [running_service.ask("evaluate", server, "socket.socket().gettimeout() == 5") for server in ("s1", "s2")]
    assert timed == [True, False]
    assert (socket.getdefaulttimeout(), atexit._ncallbacks()) == (None, before)


def test_standard_streams_that_are_opened_again_write_to_the_log(running_service: Asked) -> None:
    running_service.ask(
        "evaluate", "s1", "[print(file, file=open(file, 'w'), flush=True) for file in (2, '/dev/stdout')]"
    )
    assert [line.split(" ", 1)[1] for line in running_service.simulation.logs["s1"]] == ["2", "/dev/stdout"]


def test_a_temporary_file_in_the_directory_stays_deleted(running_service: Asked) -> None:
    """`tempfile` has taken `os.unlink` as a default argument."""
    running_service.ask("evaluate", "s1", "tempfile.NamedTemporaryFile(dir=directory).close(), os.sync()")
    running_service.kill("s1")
    assert running_service.ask("evaluate", "s1", "os.listdir(directory) == []")


def test_finalizers_of_a_dead_server_have_no_effect(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    saves = f"type('Saves', (), {{'__del__': lambda _: print('saved') or open({str(tmp_path / 'saved')!r}, 'w')}})()"
    with simulated(called_service.system) as asked:
        asked.ask("evaluate", "s1", f"sys.modules['called_service'].OPEN.update(kept={saves})")
    gc.collect()
    assert ([*tmp_path.iterdir()], capfd.readouterr()) == ([], ("", ""))


def test_a_socket_subclass_has_its_own_private_attributes(running_service: Asked) -> None:
    sock = "type('Proxied', (socket.socket,), dict(_fd='own', _endpoint='own', _timeout='own'))()"
    assert running_service.ask(
        "evaluate", "s1", f"(lambda sock: sock._fd == sock._endpoint == sock._timeout == 'own')({sock})"
    )


def test_a_server_may_be_killed_while_it_waits_to_write(running_service: Asked) -> None:
    kept = "sys.modules['called_service'].OPEN"
    running_service.ask("evaluate", "s1", f"{kept}.update(ends=socket.socketpair())")
    running_service.ask(
        "evaluate", "s1", f"{kept}.update(streams=await asyncio.open_connection(sock={kept}['ends'][0]))"
    )
    running_service.ask("evaluate", "s1", f"{kept}['streams'][1].write(bytes(1 << 20))")
    running_service.kill("s1")
    assert running_service.ask("evaluate", "s1", f"not {kept}")


def test_a_service_may_be_in_a_module_that_was_loaded_by_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "store.py"
    file.write_text("import called_service\n\nasync def main(*given):\n    await called_service.main(*given)\n")
    spec: Any = spec_from_file_location("on_no_path.store", file)
    monkeypatch.setitem(sys.modules, spec.name, module := module_from_spec(spec))
    spec.loader.exec_module(module)
    with simulated(service("x", module.main, called_service.Session)) as asked:
        assert asked.ask("evaluate", "s2", "name == 's2'")
