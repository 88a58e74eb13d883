"""Starts the servers of ZooKeeper, and reads their state."""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from types import MappingProxyType

from kazoo.exceptions import KazooException, NodeExistsError

from ...database import Connection, Database, Program, Site
from .connection import ELECTION, ELEMENTS, PEERS, PORT, REGISTERS, Client, root_of
from .session import Session

JARS = "/usr/share/java"
SETTINGS = """
tickTime=500
initLimit=20
syncLimit=5
dataDir={directory}/data
clientPort={port}
clientPortAddress={address}
maxClientCnxns=0
4lw.commands.whitelist=srvr
admin.enableServer=false
"""


class ZooKeeper(Database):
    """Servers of ZooKeeper, each a member of the one ensemble."""

    ports = (PORT, PEERS, ELECTION)
    programs = MappingProxyType(
        {
            "java": Program(install="install a Java runtime (Debian: default-jre-headless)", version=("-version",)),
            "zookeeper.jar": Program(
                install="install ZooKeeper (Debian: zookeeper)", places=(f"{JARS}/zookeeper.jar",)
            ),
        }
    )

    unknown = (KazooException,)

    def prepare(self, site: Site) -> None:
        data = site.directory / "data"
        data.mkdir()
        (data / "myid").write_text(f"{site.number}\n")
        settings = SETTINGS.format(directory=site.directory, port=PORT, address=site.address)
        for number, address in enumerate(site.addresses.values(), 1):
            settings += f"server.{number}={address}:{PEERS}:{ELECTION}\n"
        (site.directory / "zoo.cfg").write_text(settings)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        jar = Path(site.binary("zookeeper.jar"))
        return [
            [
                *(site.binary("java"), "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"),
                *("-Dorg.slf4j.simpleLogger.showDateTime=true", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS"),
                *("-cp", f"{jar}:{jar.parent}/slf4j-simple.jar", "org.apache.zookeeper.server.quorum.QuorumPeerMain"),
                str(site.directory / "zoo.cfg"),
            ]
        ]

    def ready(self, site: Site) -> bool:
        return self.role(site) in ("leader", "follower")

    def role(self, site: Site) -> str:
        """What it calls its mode, "" while it does not serve."""
        return statistics(site).get("Mode", "")

    def set_up(self, site: Site) -> None:
        with closing(Session(site)) as session:
            root = root_of(site)
            for path in filter(None, (root, root + REGISTERS, root + ELEMENTS)):
                with suppress(NodeExistsError):
                    session.ask("create", path)

    def reads_by_quorum(self, site: Site) -> bool:
        return site.options.get("reads") == "sync"

    def connect(self, site: Site) -> Connection:
        return Client(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """Servers that have caught up with the leader must hold the same nodes, made by the same transactions."""
        held = {site.name: _everything(site) for site in sites}
        first, expected = next(iter(held.items()))
        for name, found in held.items():
            for path in sorted(expected.keys() | found.keys()):
                if found.get(path) != expected.get(path):
                    return f"{name} has {found.get(path)} at {path}, {first} {expected.get(path)}"
        return ""


def statistics(site: Site) -> dict[str, str]:
    """The server's answer to `srvr`, which is empty while it does not serve. Raises OSError without an answer."""
    end = site.connect(PORT)
    with end, end.makefile("rb") as answer:
        end.sendall(b"srvr")
        lines = answer.read().decode(errors="replace").splitlines()
    if not lines:
        raise ConnectionResetError("the server closed the connection")
    return dict(line.split(": ", 1) for line in lines if ": " in line)


def _everything(site: Site) -> Mapping[str, object]:
    """All nodes that clients have made, with the transactions that made and changed them."""
    with closing(Session(site)) as session:
        session.ask("sync", "/")
        parents = (root_of(site) + REGISTERS, root_of(site) + ELEMENTS)
        paths = [f"{parent}/{name}" for parent in parents for name in session.ask("get_children", parent)]
        nodes = {path: session.ask("get", path) for path in paths}
    return {path: (data, facts.czxid, facts.mzxid, facts.version) for path, (data, facts) in nodes.items()}
