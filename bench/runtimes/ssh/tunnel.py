"""Connections to a host's ports through its SSH connection, for hosts that the bench cannot reach directly."""

import selectors
import socket
import threading
from contextlib import closing, suppress

import paramiko
from paramiko.common import OPEN_FAILED_ADMINISTRATIVELY_PROHIBITED

ACCEPT_TIMEOUT_SECONDS = 5.0


def tunnel(transport: paramiko.Transport, address: str, port: int, timeout: float) -> socket.socket:
    """A socket that leads to the address as the host sees it. Raises OSError if the host cannot connect there."""
    try:
        channel = transport.open_channel("direct-tcpip", (address, port), ("127.0.0.1", 0), timeout=timeout)
    except (paramiko.SSHException, EOFError) as error:
        if getattr(error, "code", None) == OPEN_FAILED_ADMINISTRATIVELY_PROHIBITED:
            raise PermissionError("its SSH server forbids forwarding (AllowTcpForwarding)") from None
        raise ConnectionRefusedError(f"{address}:{port} cannot be reached through SSH") from None
    near, far = socket.socketpair()
    near.settimeout(timeout)
    threading.Thread(target=_relay, args=(far, channel), daemon=True).start()
    return near


def forward_local_port(end: socket.socket) -> tuple[str, int]:
    """Return a local endpoint that accepts one connection within the timeout, and relays it to `end`."""
    listener = socket.create_server(("127.0.0.1", 0))
    listener.settimeout(ACCEPT_TIMEOUT_SECONDS)
    endpoint: tuple[str, int] = listener.getsockname()

    def join() -> None:
        with suppress(OSError), end:
            with listener:
                entered = listener.accept()[0]
            entered.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            _relay(entered, end)

    threading.Thread(target=join, daemon=True).start()
    return endpoint


def _relay(end: socket.socket, channel: paramiko.Channel | socket.socket) -> None:
    with suppress(OSError, EOFError), end, closing(channel), selectors.DefaultSelector() as selector:
        selector.register(end, selectors.EVENT_READ, (end, channel))
        selector.register(channel, selectors.EVENT_READ, (channel, end))
        while True:
            for key, _ in selector.select():
                source, target = key.data
                if not (data := source.recv(1 << 16)):
                    return
                target.sendall(data)
