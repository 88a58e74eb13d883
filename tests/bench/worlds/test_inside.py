"""Sockets of libraries come from where the client is, and from nowhere else."""

import socket
import threading
from collections.abc import Iterator
from functools import partial

import pytest

from splitbrain.bench.worlds.machine.namespace_sockets import Inside, being, dialling

SERVER = "127.9.8.7"


@pytest.fixture
def port() -> Iterator[int]:
    with socket.create_server((SERVER, 0)) as listener:
        yield listener.getsockname()[1]


def test_a_socket_that_is_connected_to_a_server_is_one_from_inside(port: int) -> None:
    made: list[socket.socket] = []

    def make(kind: int) -> socket.socket:
        made.append(socket.socket(socket.AF_INET, kind))
        made[-1].bind(("127.1.2.3", 0))  # by which it is known again
        return made[-1]

    with being(Inside(make, (SERVER,))):
        with socket.create_connection((SERVER, port), timeout=5) as end:
            assert (end.getsockname()[0], end.gettimeout(), len(made)) == ("127.1.2.3", 5, 1)
        with dialling(), socket.create_connection((SERVER, port)) as end:
            assert len(made) == 1
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as end:
            assert end.getsockname()[0] == "127.1.2.3"  # it can send without connecting
            end.connect((SERVER, port))
            assert (end.getsockname()[0], end.type) == ("127.1.2.3", socket.SOCK_DGRAM)
            del made[1:]
        with socket.create_server(("127.0.0.1", 0)) as other, socket.create_connection(other.getsockname()):
            assert len(made) == 1
    assert "connect" not in vars(socket.socket)


def test_threads_that_are_nowhere_in_the_network_do_not_connect(port: int) -> None:
    said: list[str] = []

    def elsewhere() -> None:
        try:
            socket.create_connection((SERVER, port)).close()
        except OSError as error:
            said.append(str(error))

    with being(Inside(lambda kind: socket.socket(socket.AF_INET, kind), (SERVER,))):
        thread = threading.Thread(target=elsewhere)
        thread.start()
        thread.join()
    assert len(said) == 1
    assert "use site.connect(port), or --network loopback" in said[0]


def test_a_socket_of_ipv6_sends_nothing_to_the_address_of_a_server() -> None:
    """It would leave by the machine's own network, where the address may be that of another machine."""
    try:
        end = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    except OSError:
        pytest.skip("this machine has no IPv6")
    place = (f"::ffff:{SERVER}", 9)
    with end, being(Inside(lambda kind: socket.socket(socket.AF_INET, kind), (SERVER,))):
        for send in (partial(end.connect), partial(end.sendto, b"x"), partial(end.sendmsg, [b"x"], [], 0)):
            with pytest.raises(OSError, match="by IPv4 only"):
                send(place)
