"""Connections to a host's ports through its SSH connection, for hosts that the bench cannot reach directly."""

import selectors
import socket
import threading
from contextlib import closing, suppress

import paramiko
from paramiko.common import OPEN_FAILED_ADMINISTRATIVELY_PROHIBITED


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


def _relay(end: socket.socket, channel: paramiko.Channel) -> None:
    with suppress(OSError, EOFError), end, closing(channel), selectors.DefaultSelector() as selector:
        selector.register(end, selectors.EVENT_READ, (end, channel))
        selector.register(channel, selectors.EVENT_READ, (channel, end))
        while True:
            for key, _ in selector.select():
                source, target = key.data
                if not (data := source.recv(1 << 16)):
                    return
                target.sendall(data)
