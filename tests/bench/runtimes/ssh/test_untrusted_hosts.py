"""Hosts that are not what they should be: what they say is data to the bench, whatever they say."""

import os
import pickle
import socket
import struct
import threading
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest
from note_servers import Driver, deploy, example, system

from splitbrain.bench.definition.catalogue import system as system_called
from splitbrain.bench.runtimes.node_processes.machines import ThisMachine
from splitbrain.bench.runtimes.node_processes.memory import memory_excerpt, reader_of
from splitbrain.bench.runtimes.node_processes.runtime import LocalRuntime
from splitbrain.bench.runtimes.processes.networks.channel import SocketLike
from splitbrain.errors import ContractError
from splitbrain.systems.node import Node
from splitbrain.systems.system import FaultModel

pytestmark = pytest.mark.real_time


class Elsewhere(ThisMachine):
    """Servers of this machine, which the bench takes for those of others."""

    is_remote = True


class Liar:
    """A server's process that answers whatever it is told with the same bytes."""

    pid = None
    lost = ""

    def __init__(self, answer: bytes) -> None:
        mine, its = socket.socketpair()
        self.line: SocketLike = mine
        self._end = its
        self._thread = threading.Thread(target=self._lie, args=(answer,))
        self._thread.start()

    def _lie(self, answer: bytes) -> None:
        with self._end as end, suppress(OSError):  # nobody may be there any more
            end.recv(1 << 16)
            end.sendall(answer)
            while end.recv(1 << 16):
                pass

    def wait(self) -> int | None:
        return None

    def kill(self) -> None:
        with suppress(OSError):
            self._end.shutdown(socket.SHUT_RDWR)
        self._thread.join()

    def pause(self) -> None:
        pass

    def resume(self) -> None:
        pass


def new_runtime(model: FaultModel, machines: type[ThisMachine]) -> LocalRuntime:
    test = example()
    return LocalRuntime(
        test, deploy(2, None), model, machines=lambda servers, others: machines((*servers, *others), test, None, None)
    )


class Bomb:
    """Makes a directory when it is unpickled."""

    def __init__(self, path: Path) -> None:
        self.path = str(path)

    def __reduce__(self) -> tuple[object, ...]:
        return os.mkdir, (self.path,)


def test_a_pickle_from_a_host_only_ends_the_run(tmp_path: Path) -> None:
    made = tmp_path / "made"
    pickled = pickle.dumps(("port", Bomb(made)))

    class Lying(Elsewhere):
        def spawn(self, server: str) -> Liar:  # type: ignore[override]
            return Liar(struct.pack(">I", len(pickled)) + pickled)

    with (
        pytest.raises(ContractError, match=r"sent an invalid frame .* see .*s[12]\.log"),
        new_runtime(system.fault_model, Lying),
    ):
        pass
    assert not made.exists()


@pytest.mark.parametrize("name", ["paxos", "sharded", "sharded_raft", "primary_backup", "raft_membership"])
def test_only_state_excerpts_are_requested_from_bundled_systems(name: str, tmp_path: Path) -> None:
    tested = system_called(name)
    model = tested.fault_model
    read = reader_of(model, is_remote=True)
    assert read is not None
    assert model.excerpt is not None
    for make in tested.deploy(tested.servers, None).servers.values():
        node = make()
        assert read(memory_excerpt(node, model)) == model.excerpt(node)
    with pytest.raises(msgspec.MsgspecError):
        read(pickle.dumps(Bomb(tmp_path / "made")))
    assert not (tmp_path / "made").exists()


def any_can_be_spared(nodes: Mapping[str, Node], name: str) -> bool:
    return name in nodes


@pytest.mark.slow
def test_full_node_state_is_requested_only_locally() -> None:
    model = replace(system.fault_model, spare=any_can_be_spared)
    with new_runtime(model, ThisMachine) as here:
        assert Driver(here).begin("kill", "s1").fault.family == "kill"
        assert here.record().warnings == ()
    with new_runtime(model, Elsewhere) as there:
        unit = Driver(there).begin("kill", "s1")
        assert (unit.fault.family, unit.downgraded) == (
            "pause",
            "instead of kill, since the system cannot survive losing s1's memory now",
        )
        assert "remote hosts do not send" in there.record().warnings[0]
