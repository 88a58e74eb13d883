"""The ready-made clients against real etcd and Redis servers."""

import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

import pytest
from declared_stores import ETCD_CLIENT, INLINE_CLIENT, REDIS_CLIENT
from store_clients import Client
from traced import require

from splitbrain import SECOND, Fault, Unknown, run

pytestmark = [pytest.mark.servers, pytest.mark.slow]

ETCD = """etcd --listen-client-urls http://127.0.0.1:{0} --advertise-client-urls http://127.0.0.1:{0}
    --listen-peer-urls http://127.0.0.1:{1} --initial-advertise-peer-urls http://127.0.0.1:{1}
    --initial-cluster default=http://127.0.0.1:{1}"""
REDIS = "redis-server --bind 127.0.0.1 --port {0}"
CLIENTS = {"http": (ETCD, ETCD_CLIENT), "redis": (REDIS, REDIS_CLIENT), "lines": (REDIS, INLINE_CLIENT)}


class Network:
    """Delivers responses byte by byte, or up to a fault at once. After `allowed` bytes, `fault` replaces one read."""

    allowed = -1
    delivered = 0
    fault: Callable[[], bytes] = bytes

    def dial(self, address: str, port: int, timeout: float) -> socket.socket:
        network = self

        class Link(socket.socket):
            def recv(self, size: int) -> bytes:
                if not self.gettimeout():
                    raise BlockingIOError  # A late response is still under way when the next request is sent.
                if network.allowed == 0:
                    network.allowed = 1 << 20
                    return network.fault()
                data = super().recv(max(1, min(size, network.allowed)))
                network.allowed -= len(data)
                network.delivered += len(data)
                return data

        return Link(fileno=socket.create_connection((address, port), timeout).detach())


def time_out() -> bytes:
    raise TimeoutError


@pytest.fixture(scope="module", params=CLIENTS)
def connected(request: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Client, Network]]:
    command, protocol = CLIENTS[request.param]
    require(command.split()[0])
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        ports = one.getsockname()[1], other.getsockname()[1]
    network = Network()
    with (
        subprocess.Popen(command.format(*ports).split(), cwd=tmp_path_factory.mktemp("server")) as server,
        closing(Client(protocol, network.dial, ports[0])) as client,
    ):
        try:
            while client("write", 0, "ready") is not None:
                assert server.poll() is None
                time.sleep(0.1)
            yield client, network
        finally:
            server.kill()


def test_split_responses(connected: tuple[Client, Network]) -> None:
    client, network = connected
    network.allowed = -1
    assert client("read", key="split") is None
    for value in (123, "7 " + "f0" * 2000):  # etcd sends the second in chunks
        assert [client("write", value, "split"), client("read", key="split")] == [None, value]


@pytest.mark.parametrize("fault", [bytes, time_out], ids=["truncated", "late"])
def test_a_response_that_stops_at_any_byte(connected: tuple[Client, Network], fault: Any) -> None:
    client, network = connected
    assert client("write", 123, "x") is client("write", 456, "y") is None
    network.delivered, network.fault = 0, fault
    assert client("read") == 123
    for allowed in range(network.delivered):
        network.allowed = allowed
        assert [client("read"), client("read", key="y")] == [Unknown, 456]


@pytest.mark.parametrize("name", ["etcd", "redis", "redis_lines", "redis_cli", "redis_driver", "redis_replicas"])
def test_a_correct_store_survives_kills(name: str) -> None:
    require("etcd" if name == "etcd" else "redis-server")
    kill = Fault(unit=0, family="kill", on="primary1" if "replicas" in name else "n1", at=SECOND, lasts=SECOND)
    result = run(f"declared_stores:{name}", schedule=[kill], seed=1, time="4s", rate=10, clients=3)
    assert result, result.record.sentence


def test_memcached_passes() -> None:
    require("memcached")
    pause = Fault(unit=0, family="pause", on="n1", at=SECOND, lasts=SECOND)
    result = run("declared_stores:memcached", schedule=[pause], seed=1, time="4s", rate=10, clients=3)
    assert result, result.record.sentence


def test_the_same_declaration_runs_in_real_time() -> None:
    require("redis-server")
    result = run("declared_stores:redis_replicas", mode="real", faults="none", operations=50)
    assert result, result.record.sentence


@pytest.mark.long
@pytest.mark.parametrize("name", ["redis", "redis_lines", "redis_replicas"])
def test_a_correct_store_passes_many_seeds(name: str) -> None:
    require("redis-server")
    results = [run(f"declared_stores:{name}", seed=seed, time="10s", rate=20) for seed in range(50)]
    assert not [result.record.command for result in results if result.found_by]
    assert sum(map(bool, results)) >= 40
