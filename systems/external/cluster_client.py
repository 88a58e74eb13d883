"""The client interface for existing clusters, which Splitbrain does not start.

Each database's attached.py has a subclass. A `Site` holds one server's address and the connection settings.
"""

from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from ..cluster import Risk
from ..database import Adapter, Connection, Site
from ..system import System
from .declare import find_writable

LEADER: Final = "leader"


@dataclass(frozen=True)
class Status:
    """The status that a server reports.

    `position` changes with every write that reaches the server, or is None if the server does not report one. `trouble`
    explains why the server is unavailable, as in "had no leader".
    """

    role: str = ""
    position: object = None
    trouble: str = ""


type Statuses = Generator[Status]


class ClusterClient:
    """A client for one type of database. It touches only data whose names begin with `site.prefix`.

    Methods raise OSError, Refused or Unknown if a request fails.
    """

    system: System
    """The bundled system for the same database. It provides the workloads, the options and their defaults."""
    port = 0
    scheme_ports: Mapping[str, int] = {}
    """Default ports that override `port`, keyed by a word in the URL's scheme."""
    tls_schemes: Sequence[str] = ()
    """The URL schemes that enable TLS. Each is one of the client's names followed by `s`."""
    data = "keys {prefix}/*"
    """A description of the data that a run creates."""
    options: Sequence[str] = ()
    """The client-side options of `system`. Its other options configure servers, and are not available."""
    settings: Mapping[str, str] = {}
    """Settings besides the common ones, with their descriptions."""
    variables: Mapping[str, str] = {}
    """For each setting, the environment variable that the database's own tools read."""
    images = ""
    """A regular expression for the names of the database's container images."""
    image_logins: Mapping[str, str] = {}
    """For each setting, the flags and environment variables that set it in the official and Bitnami images."""
    image_ports = ""
    """The flags and environment variables of these images whose value ends in the client port."""
    negotiates_tls = False  # Whether a connection starts unencrypted and then upgrades, which allows `tls=prefer`.
    removes = True  # Whether `remove` deletes anything. A user's client class may lack that method.

    @property
    def database(self) -> Adapter:
        """The adapter that starts bundled servers of this database. Its client-side methods are reused here."""
        assert self.system.database is not None
        return self.system.database

    def option_values(self) -> dict[str, tuple[str, ...]]:
        """Return the values of each of `options`. The first is the default."""
        return {name: values for name, values in self.system.options.items() if name in self.options}

    def watch(self, site: Site) -> Statuses:
        """Yield the server's current status repeatedly, over one connection. This must work on an isolated server."""
        raise NotImplementedError

    def contacts(self, statuses: Mapping[str, Status]) -> Sequence[str]:
        """Return the servers to which clients connect first."""
        return list(statuses)

    def announced(self, site: Site) -> Sequence[str]:
        """Return the server addresses that this server advertises to clients, as `host:port`."""
        return ()

    def needs_announced(self, statuses: Mapping[str, Status]) -> bool:
        """Return whether these servers hold no data, so that clients must use the advertised addresses."""
        return False

    def kill_risk(self, site: Site) -> Risk | None:
        """Return the risk of data loss from a kill, as in "keeps its keys only in memory", or None if none shows."""
        return None

    def set_up(self, site: Site) -> None:
        """Create the run's schema, bucket or queue, or check that its keys may be written."""
        self.database.set_up(site)

    def connect(self, site: Site) -> Connection:
        """Open a connection for client operations."""
        return self.database.connect(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """Describe in one sentence how the run's data differs between replicas. Return "" if it is equal."""
        return ""

    def remove(self, site: Site) -> None:
        """Remove the run's data from the cluster. Some or all of it may be missing."""
        raise NotImplementedError


def primaries(site: Site, takes_writes: Callable[[Site], bool]) -> list[Site]:
    """Return all reachable servers that accept writes. Raise OSError if there is none."""
    servers = [find_writable(site, takes_writes)]
    for other in servers[0].others:
        with suppress(OSError):
            if takes_writes(other):
                servers.append(other)
    return servers
