"""The program that runs one server of a Python service as a real process. Its argument is a `Server` in JSON.

All servers share this machine, but each has its own IP address. This program patches `socket`, so that the service's
code works as in the simulator. On s1:

    bind(("0.0.0.0", 5000))        binds only s1's address, so that all servers can use this port
    connect(("s2", 5000))          connects to s2's address
    connect(("localhost", 5002))   connects to the owner of port 5002, if each server has its own port

It reports its state to the adapter (processes.py) through *marker* files next to its data directory.
"""

import asyncio
import os
import socket
import sys
import threading
import time
import traceback
import weakref
from collections.abc import Callable, Hashable, Mapping
from contextlib import suppress
from functools import partial
from inspect import iscoroutine
from pathlib import Path
from typing import Any, Final

import msgspec

from splitbrain.support.standard_output import ignore_output_errors

from .failed_tasks import MIN_WAIT_SECONDS, UNRETRIEVED, FailedTask, cancel_unless_dead, current_creator
from .import_path import ImportPath
from .machine.addresses import LOCAL_HOSTS, WILDCARD_HOSTS
from .machine.attributes import set_attribute

REAL_LOOKUPS: Final = {name: vars(socket)[name] for name in ("getaddrinfo", "gethostbyname", "gethostbyname_ex")}
REAL_RECVFROM: Final = socket.socket.recvfrom
ROLE_POLL_SECONDS: Final = 0.05
"""Seconds between two calls of `leads`."""


class Server(msgspec.Struct, frozen=True):
    """A server's configuration. `leads` tells whether it is the leader. `ports` is empty unless each has its own."""

    main: ImportPath
    name: str
    port: int
    addresses: dict[str, str]
    directory: str
    leads: ImportPath | None = None
    ports: tuple[int, ...] = ()
    knobs: dict[str, int | str] = {}


def lookups(addresses: Mapping[Any, str]) -> dict[str, Any]:
    """Return replacements for the resolver functions of `socket` that also resolve these names."""

    def wrap(real: Any) -> Any:
        def look_up(host: Any, *args: Any, **kwargs: Any) -> Any:
            return real(addresses.get(host.decode() if isinstance(host, bytes) else host, host), *args, **kwargs)

        return look_up

    return {name: wrap(real) for name, real in REAL_LOOKUPS.items()}


def udp_marker(directory: str | Path) -> Path:
    """Return the file where a server writes its PID after binding its UDP port, which `connect` cannot probe."""
    return Path(f"{directory}.udp")


def leader_marker(directory: str | Path) -> Path:
    """Return the file that contains `leader` while the server is the leader."""
    return Path(f"{directory}.leads")


def publish_role(leads: Callable[[], object], marker: Path) -> None:
    """Keep the marker up to date. `leads` may raise while the server is starting, or is changing its state."""
    was_leader = None
    while True:
        with suppress(Exception):
            if was_leader != (is_leader := bool(leads())):
                marker.write_text("leader" if is_leader else "")
                was_leader = is_leader
        time.sleep(ROLE_POLL_SECONDS)


def assume_identity(server: Server) -> None:
    """Give this process the name and the address of the server, by patching the `socket` module."""
    own_address = server.addresses[server.name]
    addresses: dict[Any, str] = {**server.addresses, **dict.fromkeys((None, *WILDCARD_HOSTS), own_address)}
    port_owners = dict(zip(server.ports, server.addresses.values(), strict=False))  # port -> IP address

    def translate(sock: socket.socket, address: Any, *, is_bind: bool) -> Any:
        """Replace a server name, a wildcard, or localhost with a per-server port by the server's IP address."""
        if not isinstance(address, tuple):
            return address
        host = address[0]
        if host in LOCAL_HOSTS and address[1] in port_owners:
            host = "" if is_bind else port_owners[address[1]]  # `addresses` maps "" to this server.
        if host not in (*addresses, *port_owners.values()):
            return address
        if is_bind and host in WILDCARD_HOSTS:
            _share_address(sock)
        ip = addresses.get(host, host)
        return (ip if sock.family == socket.AF_INET else f"::ffff:{ip}"), address[1]

    def wrap(real: Any) -> Any:
        is_bind = real.__name__ == "bind"

        def method(sock: socket.socket, *args: Any) -> Any:
            *leading, address = args
            address = translate(sock, address, is_bind=is_bind)
            result = real(sock, *leading, address)
            if is_bind and sock.type == socket.SOCK_DGRAM and address == (own_address, server.port):
                udp_marker(server.directory).write_text(str(os.getpid()))
            return result

        return method

    def receive_from(sock: socket.socket, *args: Any) -> Any:
        """Undo `translate`: a peer that was addressed as localhost also responds from there."""
        data, sender = REAL_RECVFROM(sock, *args)
        is_server = sock.family == socket.AF_INET and sender is not None and port_owners.get(sender[1]) == sender[0]
        return data, ("127.0.0.1", sender[1]) if is_server else sender

    if port_owners:
        setattr(socket.socket, "recvfrom", receive_from)  # noqa: B010 - a type checker refuses the assignment
    vars(socket).update(lookups(addresses), gethostname=lambda: server.name)
    for name in ("bind", "connect", "connect_ex", "sendto"):
        setattr(socket.socket, name, wrap(getattr(socket.socket, name)))


def _share_address(sock: socket.socket) -> None:
    """Let an IPv6 socket bind the server's IPv4 address, even if an IPv4 listener has the same port."""
    if sock.family == socket.AF_INET6:
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    if sock.type == socket.SOCK_STREAM:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)


def log_abandoned_tasks() -> None:
    """Log a task that has died of a bug as asyncio would, without waiting for it to be garbage-collected."""
    create_task = asyncio.BaseEventLoop.create_task
    handled: set[Hashable] = set()

    def create_observed_task(loop: Any, coro: Any, **options: Any) -> Any:
        task = create_task(loop, coro, **options)
        task.add_done_callback(partial(observe, current_creator()))
        return task

    def observe(creator: weakref.ref[Any] | None, task: Any) -> None:
        if task._log_traceback:
            check(task.get_loop(), FailedTask(task, creator))

    def check(loop: Any, task: FailedTask) -> None:
        if task.error is None or task.key in handled:
            handled.add(task.key)
        elif task.is_abandoned(loop.time()):
            lines = traceback.format_exception(task.error)
            sys.stderr.write("".join((f"{UNRETRIEVED}\nfuture: <Task finished>\n", *lines)))
        elif task.is_bug:
            loop.call_later(MIN_WAIT_SECONDS, check, loop, task)

    set_attribute(asyncio.BaseEventLoop, "create_task", create_observed_task)
    set_attribute(asyncio.Task, "cancel", cancel_unless_dead)


def main() -> None:
    """Run the server."""
    ignore_output_errors()  # A full log disk must not make the service fail.
    server = msgspec.json.decode(sys.argv.pop(), type=Server)
    assume_identity(server)
    log_abandoned_tasks()
    run = server.main.load()
    if server.leads is not None:
        marker = leader_marker(server.directory)
        marker.write_text("")
        threading.Thread(target=publish_role, args=(server.leads.load(), marker), daemon=True).start()
    running = run(server.name, server.port, tuple(server.addresses), server.directory, **server.knobs)
    if iscoroutine(running):  # else it has called `asyncio.run` itself
        asyncio.run(running)


if __name__ == "__main__":
    main()
