"""The interface of a client for a cluster that already runs."""

from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, TypeAlias

from ..cluster import Risk
from ..database import Connection, Database, Site
from ..system import System
from .declare import writable

LEADER: Final = "leader"


@dataclass(frozen=True)
class Status:
    """A server's answer about itself.

    `position` changes with every write that reaches the server, or is None if the server does not report one.
    `trouble` says why the server cannot work, as in "had no leader".
    """

    role: str = ""
    position: object = None
    trouble: str = ""


Statuses: TypeAlias = Generator[Status, None, None]


class ClusterClient:
    """Reaches the servers of one kind of database, and touches only data whose names begin with `site.prefix`.

    Methods raise OSError, Refused or Unknown if a server does not do what they ask.
    """

    system: System
    """The same database as the bench starts it. It has the workloads, the options and their defaults."""
    port = 0
    scheme_ports: Mapping[str, int] = {}
    """The default port of URLs that have this word in their scheme, where it is not `port`."""
    tls_schemes: Sequence[str] = ()
    """The schemes that ask for TLS. Each is a name of the client with an `s` at its end."""
    data = "keys {prefix}/*"
    """The run's data in words."""
    options: Sequence[str] = ()
    """The options of `system` that act in clients. The others configure servers, and cannot be chosen."""
    settings: Mapping[str, str] = {}
    """Settings besides the common ones, with their descriptions."""
    variables: Mapping[str, str] = {}
    """For each setting, the environment variable that the database's own tools read."""
    images = ""
    """A regular expression for the names of the database's container images."""
    image_logins: Mapping[str, str] = {}
    """For each setting, the flags and variables by which the official and Bitnami's images take it."""
    image_ports = ""
    """The flags and variables of these images that end in the port for clients."""
    negotiates_tls = False
    removes = True

    @property
    def database(self) -> Database:
        assert self.system.database is not None
        return self.system.database

    def watch(self, site: Site) -> Statuses:
        """Ask the server for its status at each step, over one connection. It must answer without other servers."""
        raise NotImplementedError

    def contacts(self, statuses: Mapping[str, Status]) -> Sequence[str]:
        """The servers to which clients connect first."""
        return list(statuses)

    def announced(self, site: Site) -> Sequence[str]:
        """The addresses of servers that this server gives to clients, as `host:port`."""
        return ()

    def needs_announced(self, statuses: Mapping[str, Status]) -> bool:
        """Whether these servers have no data, so that clients must use the announced addresses."""
        return False

    def kill_risk(self, site: Site) -> Risk | None:
        """What this server shows that a kill would lose, as in "keeps its keys only in memory"; None if nothing."""
        return None

    def set_up(self, site: Site) -> None:
        """Create the run's schema, bucket or queue, or check that its keys may be written."""
        self.database.set_up(site)

    def connect(self, site: Site) -> Connection:
        """A connection for operations."""
        return self.database.connect(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """How the run's data differs between servers that must agree, in a sentence; "" if it does not."""
        return ""

    def remove(self, site: Site) -> None:
        """Remove the run's data from the cluster. Some or all of it may be missing."""
        raise NotImplementedError


def primaries(site: Site, takes_writes: Callable[[Site], bool]) -> list[Site]:
    """All servers that answer and take writes. Raises OSError if there is none."""
    found = [writable(site, takes_writes)]
    for each in found[0].others:
        with suppress(OSError):
            if takes_writes(each):
                found.append(each)
    return found
