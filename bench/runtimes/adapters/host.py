"""Runs one server of a database on a remote host. The agent starts it, and passes on the bench's requests.

    python -m splitbrain.bench.runtimes.adapters.host DESCRIPTOR

Requests and answers are JSON Lines. When the line ends, the server's processes are killed.
"""

import os
import socket
import sys
from collections import deque
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final, Literal

import msgspec

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Fault
from splitbrain.systems.database import Site, dial, ports_of, programs_of

from ...definition import catalogue
from ..assertions.files import AT_ONCE, Chunk, Deliver
from ..processes.launch import dying_with_us
from ..processes.networks.network import Loopback, Network, Proxies
from ..processes.shims.interceptor import Interceptor
from .driver_stubs import without_drivers
from .local_server import LocalServer
from .programs import find, versions
from .server import Server

LOG_AT_ONCE: Final = 1 << 18


class Setup(msgspec.Struct, frozen=True, kw_only=True):
    """The first request: the server to run. Each later request is the name of a method of `Server`, or `look`."""

    system: str
    name: str
    addresses: dict[str, str]
    options: dict[str, str]
    binaries: dict[str, str]
    project: str = "."
    """The working directory in the unpacked bundle, from which relative paths start."""
    workload: str = ""
    groups: dict[str, str] = {}
    proxies: int | None = None
    """The seed of the proxies, if the server's connections go through proxies."""


class LinkRequest(msgspec.Struct, frozen=True):
    """Begin or end a fault in this host's proxies. `fault` is the number of the unit, except for `disturb`."""

    verb: Literal["cut", "disturb", "mend"]
    src: str
    dst: str
    fault: Fault | int


class HostResponse(msgspec.Struct, frozen=True, kw_only=True):
    """`words` are the result of the request. `ended` is the server's exit code, and `log` its new output.

    `assertions` has the next chunks of its files of assertions. `has_more` says that further ones are waiting.
    """

    problems: list[str] = []
    words: list[str] = []
    ended: int | None = None
    log: bytes = b""
    counts: dict[int, int] = {}
    assertions: list[Chunk] = []
    has_more: bool = False


def main() -> None:
    """Serve the bench on the inherited socket."""
    with socket.socket(fileno=int(sys.argv[1])) as line, line.makefile("rb") as requests:

        def answer(said: HostResponse) -> None:
            line.sendall(msgspec.json.encode(said) + b"\n")

        chunks = deque[Chunk]()
        try:
            setup = msgspec.json.decode(requests.readline(), type=Setup)
            server, found = _server(setup, chunks.append)
            network = _network(setup, server)
        except UsageError as error:
            answer(HostResponse(problems=[str(error)]))
            return
        try:
            answer(found)
            with server.log.open("a+b", buffering=0) as log:
                for request in requests:
                    said = _obey(server, network, msgspec.json.decode(request, type=LinkRequest | str))
                    said = msgspec.structs.replace(said, ended=server.ended, log=log.read(LOG_AT_ONCE))
                    server.read_assertions()
                    answer(_with_assertions(said, chunks))
        finally:
            server.close()
            network.close()


def _with_assertions(answer: HostResponse, waiting: deque[Chunk]) -> HostResponse:
    """Move as many chunks to the answer as a line has room for."""
    taken, room = [], AT_ONCE
    while waiting and len(waiting[0].data) <= room:
        taken.append(waiting.popleft())
        room -= len(taken[-1].data)
    return msgspec.structs.replace(answer, assertions=taken, has_more=bool(waiting))


def _server(setup: Setup, deliver: Deliver) -> tuple[LocalServer, HostResponse]:
    """The server, with the versions of its programs and everything that keeps it from running here."""
    directory = Path(setup.name).absolute()
    os.chdir(setup.project)
    system = without_drivers(lambda: catalogue.system(setup.system))
    database = system.adapters.get(setup.workload, system.database)
    assert database is not None
    programs, problems = programs_of(database), []
    binaries: dict[str, str] = {}
    for name, program in programs.items():
        try:
            binaries |= find({name: program}, {key: path for key, path in setup.binaries.items() if key == name})
        except UsageError as error:
            problems.append(str(error))
    said = [] if problems else list(versions(programs, binaries).values())
    directory.mkdir()
    site = Site(setup.name, setup.addresses, directory, setup.options, binaries, dial, 1.0)
    site = replace(site, groups=setup.groups, group_ports=ports_of(database))
    if taken := ", ".join(_taken(site.address, {*database.ports, site.group_ports.get(site.group, 0)} - {0})):
        problems.append(f"port {taken} is in use: stop that server, or test it as a running cluster")
    server = LocalServer(database, site, Path(f"{directory}.log"), dying_with_us(), lambda _: None, deliver)
    return server, HostResponse(problems=problems, words=said)


def _network(setup: Setup, server: LocalServer) -> Network:
    if setup.proxies is None:
        return Loopback()
    proxies = Proxies(tuple(setup.addresses), lambda _: None, setup.proxies)
    route = partial(proxies.relay, setup.name, setup.addresses)
    server.interceptor = Interceptor(Path(f"{server.site.directory}.calls"), route=route)
    return proxies


def _obey(server: Server, network: Network, verb: LinkRequest | str) -> HostResponse:
    try:
        if isinstance(verb, LinkRequest):
            getattr(network, verb.verb)(verb.src, verb.dst, verb.fault)
            return HostResponse(counts=dict(network.take_counts()))
        result = None if verb == "look" else getattr(server, verb)()
    except Exception as error:  # the database's code may be the user's
        return HostResponse(problems=[str(error) or type(error).__name__])
    return HostResponse(words=[str(each) for each in result or ()])


def _taken(address: str, ports: set[int]) -> Iterator[str]:
    """The ports of other servers. Clients would take such a server for the run's own, and overwrite its data."""
    for port in sorted(ports):
        try:
            socket.create_server((address, port)).close()
        except OSError:
            yield str(port)


if __name__ == "__main__":
    main()
