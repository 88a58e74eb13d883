"""Runs one database server on a remote host. The agent starts this module, and forwards Splitbrain's requests to it.

    python -m splitbrain.bench.runtimes.adapters.host DESCRIPTOR

Requests and responses are JSON Lines. When the connection closes, the server's processes are killed.

The *agent* is Splitbrain's process on an SSH host (../ssh/). The requests come from remote_server.py.
"""

import os
import socket
import sys
from collections import deque
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final, Literal

import msgspec

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Fault
from splitbrain.support.limits import LOG_QUOTA, LogLimitError, quota
from splitbrain.systems.database import Site, dial, ports_of, programs_of

from ..assertions.files import READ_BYTES, Chunk, Deliver
from ..processes.launch import die_with_parent_prefix
from ..processes.log_limit import LogLimit
from ..processes.networks.network import Loopback, Network, Proxies
from ..processes.shims.interceptor import Interceptor
from .driver_stubs import system_without_drivers
from .local_server import LocalServer
from .programs import find, versions
from .server import Server

MAX_LOG_CHUNK_BYTES: Final = 1 << 18


class Setup(msgspec.Struct, frozen=True, kw_only=True):
    """The first request: which server to run. Later requests are a `Server` method name, `poll`, or a `LinkRequest`."""

    system: str
    name: str
    addresses: dict[str, str]
    options: dict[str, str]
    binaries: dict[str, str]
    project: str = "."
    """The working directory in the unpacked bundle, from which relative paths start."""
    workload: str = ""
    groups: dict[str, str] = {}
    proxy_seed: int | None = None
    """The seed of the proxies, if the server's connections go through proxies."""
    log_limit: int = msgspec.field(default_factory=lambda: quota(LOG_QUOTA))
    """The bytes that the server may print. The quota is set on Splitbrain's machine, not on the host."""


class LinkRequest(msgspec.Struct, frozen=True):
    """Begins or ends a fault in this host's proxies. `fault` is the `Fault` for `disturb`, and otherwise its id."""

    verb: Literal["cut", "disturb", "restore"]
    src: str
    dst: str
    fault: Fault | int


class HostResponse(msgspec.Struct, frozen=True, kw_only=True):
    """`results` is the request's return value. `exit_code` is set if the server exited, and `log` is its new output.

    `counts` holds the proxies' counts by fault id. `assertions` holds the next chunks of the server's assertion files,
    and `has_more` is true if more chunks are queued.
    """

    problems: list[str] = []
    results: list[str] = []
    exit_code: int | None = None
    log: bytes = b""
    is_log_too_long: bool = False
    counts: dict[int, int] = {}
    assertions: list[Chunk] = []
    has_more: bool = False


def main() -> None:
    """Serve the bench on the inherited socket."""
    with socket.socket(fileno=int(sys.argv[1])) as connection, connection.makefile("rb") as requests:

        def respond(response: HostResponse) -> None:
            connection.sendall(msgspec.json.encode(response) + b"\n")

        chunks = deque[Chunk]()
        try:
            setup = msgspec.json.decode(requests.readline(), type=Setup)
            server, setup_response = _create_server(setup, chunks.append)
            network = _create_network(setup, server)
        except UsageError as error:
            respond(HostResponse(problems=[str(error)]))
            return
        try:
            respond(setup_response)
            log_errors: list[LogLimitError] = []
            log_limit = LogLimit({setup.name: server.log}, log_errors.append, setup.log_limit)
            with closing(log_limit), server.log.open("a+b", buffering=0) as log:
                for request in requests:
                    response = _handle_request(server, network, msgspec.json.decode(request, type=LinkRequest | str))
                    response = msgspec.structs.replace(
                        response,
                        exit_code=server.exit_code,
                        log=log.read(MAX_LOG_CHUNK_BYTES),
                        is_log_too_long=bool(log_errors),
                    )
                    server.read_assertions()
                    respond(_with_assertions(response, chunks))
        finally:
            server.close()
            network.close()


def _with_assertions(response: HostResponse, waiting: deque[Chunk]) -> HostResponse:
    """Move as many queued chunks into the response as fit in one message."""
    taken = []
    room = READ_BYTES
    while waiting and len(waiting[0].data) <= room:
        taken.append(waiting.popleft())
        room -= len(taken[-1].data)
    return msgspec.structs.replace(response, assertions=taken, has_more=bool(waiting))


def _create_server(setup: Setup, deliver: Deliver) -> tuple[LocalServer, HostResponse]:
    """Return the server, and a response with its program versions and any problems that keep it from running here."""
    directory = Path(setup.name).absolute()
    os.chdir(setup.project)
    system = system_without_drivers(setup.system)
    database = system.adapters.get(setup.workload, system.database)
    assert database is not None

    programs = programs_of(database)
    problems = []
    binaries: dict[str, str] = {}
    for name, program in programs.items():  # One at a time, so that all missing programs are reported.
        chosen = {name: setup.binaries[name]} if name in setup.binaries else {}
        try:
            binaries |= find({name: program}, chosen)
        except UsageError as error:
            problems.append(str(error))
    version_lines = [] if problems else list(versions(programs, binaries).values())

    directory.mkdir()
    site = Site(setup.name, setup.addresses, directory, setup.options, binaries, dial, timeout=1.0)
    site = replace(site, groups=setup.groups, group_ports=ports_of(database))
    ports = {*database.ports, site.group_ports.get(site.group, 0)} - {0}  # 0 means that no port is declared.
    if busy_ports := ", ".join(_ports_in_use(site.address, ports)):
        problems.append(f"port {busy_ports} is in use: stop that server, or test it as a running cluster")

    server = LocalServer(database, site, Path(f"{directory}.log"), die_with_parent_prefix(), lambda _: None, deliver)
    return server, HostResponse(problems=problems, results=version_lines)


def _create_network(setup: Setup, server: LocalServer) -> Network:
    if setup.proxy_seed is None:
        return Loopback()  # A placeholder: link requests are sent only to hosts with proxies.
    proxies = Proxies(tuple(setup.addresses), lambda _: None, setup.proxy_seed)
    route = partial(proxies.relay, setup.name, setup.addresses)
    server.interceptor = Interceptor(Path(f"{server.site.directory}.calls"), route=route)
    return proxies


def _handle_request(server: Server, network: Network, request: LinkRequest | str) -> HostResponse:
    try:
        if isinstance(request, LinkRequest):
            _change_link(network, request)
            return HostResponse(counts=dict(network.take_counts()))
        # `poll` does nothing. It only fetches the log, exit code and assertions that every response carries.
        results = None if request == "poll" else getattr(server, request)()
    except Exception as error:  # The adapter may be the user's code.
        return HostResponse(problems=[str(error) or type(error).__name__])
    if results is True:
        results = [results]
    return HostResponse(results=[str(result) for result in results or ()])


def _change_link(network: Network, request: LinkRequest) -> None:
    if isinstance(request.fault, Fault):
        network.disturb(request.src, request.dst, request.fault)
    elif request.verb == "cut":
        network.cut(request.src, request.dst, request.fault)
    else:
        network.restore(request.src, request.dst, request.fault)


def _ports_in_use(address: str, ports: set[int]) -> Iterator[str]:
    """Yield the ports in use. Clients would mistake a server there for the run's own, and overwrite its data."""
    for port in sorted(ports):
        try:
            socket.create_server((address, port)).close()
        except OSError:
            yield str(port)


if __name__ == "__main__":
    main()
