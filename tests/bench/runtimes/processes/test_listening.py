"""Where a process listens is found, whatever else is loaded."""

import os
import socket
import sys

import pytest

from splitbrain.bench.runtimes.adapters.listening import describe_wrong_endpoint, listening_endpoints, reaches


@pytest.mark.skipif(sys.platform != "linux", reason="reads the kernel's tables")
def test_addresses_are_formatted_even_if_inet_ntop_is_replaced(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """PySyncObj puts a function for Windows into the module `socket`, on every platform."""
    monkeypatch.setattr(socket, "inet_ntop", None)
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert f"127.0.0.1:{port}" in listening_endpoints([os.getpid()])


def test_a_server_listening_on_another_address_is_unreachable() -> None:
    found = ["127.0.0.1:80", "0.0.0.0:80", "198.18.0.1:80", "[::]:80", "[::ffff:c612:1]:80", "[::1]:80", "/run/a:80"]
    assert [reaches("198.18.0.1", each) for each in found] == [False, True, True, True, True, False, True]


@pytest.mark.parametrize(
    ("found", "said"),
    [
        (["0.0.0.0:9001", "[::]:9001", "/run/socket"], "9001, not at 8001"),
        (["127.0.0.1:8001"], "127.0.0.1:8001, not at 198.18.0.1:8001"),
        (["198.18.0.1:9001", "[::]:8001"], ""),
        (["/run/socket"], ""),
    ],
)
def test_a_wrong_listening_address_is_described(found: list[str], said: str) -> None:
    assert describe_wrong_endpoint("198.18.0.1", 8001, found) == said


@pytest.mark.skipif(sys.platform != "linux", reason="reads the kernel's tables")
def test_a_line_break_in_another_socket_s_name_is_harmless():
    with socket.socket(socket.AF_UNIX) as other, socket.socket(socket.AF_UNIX) as server:
        other.bind(f"\0{os.getpid()}\nsecond line\x1cthird")
        server.bind(f"\0server {os.getpid()}")
        server.listen()
        assert f"@server {os.getpid()}" in listening_endpoints([os.getpid()])
