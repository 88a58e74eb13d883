"""Starts ZooKeeper servers and reads their state."""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path

from kazoo.exceptions import KazooException, NodeExistsError

from ...database import Adapter, Connection, Program, Site
from .connection import ELECTION_PORT, ELEMENTS, PEER_PORT, PORT, REGISTERS, Client, root_of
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


class ZooKeeper(Adapter):
    """The adapter for a ZooKeeper ensemble."""

    ports = (PORT, PEER_PORT, ELECTION_PORT)
    programs = frozendict(
        {
            "java": Program(install="install a Java runtime (Debian: default-jre-headless)", version=("-version",)),
            "zookeeper.jar": Program(
                install="install ZooKeeper (Debian: zookeeper)", places=(f"{JARS}/zookeeper.jar",)
            ),
        }
    )

    unknown = (KazooException,)  # These driver errors leave an outcome unknown. During startup they cause a retry.

    def prepare(self, site: Site) -> None:
        data = site.directory / "data"
        data.mkdir()
        (data / "myid").write_text(f"{site.number}\n")
        settings = SETTINGS.format(directory=site.directory, port=PORT, address=site.address)
        for number, address in enumerate(site.addresses.values(), 1):
            settings += f"server.{number}={address}:{PEER_PORT}:{ELECTION_PORT}\n"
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
        return self.role(site) in ("leader", "follower", "standalone")  # A single server runs standalone.

    def role(self, site: Site) -> str:
        """Return the server's `Mode`, or "" while it is not serving."""
        return statistics(site).get("Mode", "")

    def set_up(self, site: Site) -> None:
        with closing(Session(site)) as session:
            root = root_of(site)
            for path in filter(None, (root, root + REGISTERS, root + ELEMENTS)):
                with suppress(NodeExistsError):
                    session.ask("create", path)

    def reads_by_quorum(self, site: Site) -> bool:
        return site.options.get("reads") == "with-write"

    def connect(self, site: Site) -> Connection:
        return Client(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """Compare the servers' znodes and transaction ids, once they have caught up with the leader."""
        contents = {site.name: _dump(site) for site in sites}
        first, expected = next(iter(contents.items()))
        for name, actual in contents.items():
            for path in sorted(expected.keys() | actual.keys()):
                if actual.get(path) != expected.get(path):
                    return f"{name} has {actual.get(path)} at {path}, {first} {expected.get(path)}"
        return ""


def statistics(site: Site) -> dict[str, str]:
    """Return the fields of the `srvr` command, or {} while the server is not serving. Raise OSError on failure."""
    sock = site.connect(PORT)
    with sock, sock.makefile("rb") as response:
        sock.sendall(b"srvr")
        lines = response.read().decode(errors="replace").splitlines()
    if not lines:
        raise ConnectionResetError("the server closed the connection")
    return dict(line.split(": ", 1) for line in lines if ": " in line)


def _dump(site: Site) -> Mapping[str, object]:
    """Return each client-created znode's data, creating and last modifying transaction ids, and version."""
    with closing(Session(site)) as session:
        session.ask("sync", "/")
        parents = (root_of(site) + REGISTERS, root_of(site) + ELEMENTS)
        paths = [f"{parent}/{name}" for parent in parents for name in session.ask("get_children", parent)]
        nodes = {path: session.ask("get", path) for path in paths}
    return {path: (data, stat.czxid, stat.mzxid, stat.version) for path, (data, stat) in nodes.items()}
