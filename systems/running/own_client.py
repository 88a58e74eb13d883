"""Wraps a user's class as the client for an existing cluster, and adds the run's prefix to every key."""

from contextlib import closing
from dataclasses import replace
from pkgutil import resolve_name

import msgspec

from splitbrain.errors import UsageError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.support.module_path import add_project_folder

from ..database import Adapter, Connection, Refused, Site, close_connection
from ..external.cluster_client import ClusterClient, Status, Statuses
from ..external.declare import MINORITY, external


class OwnClient(ClusterClient):
    """The class at `module:Class`. It has `connect(site)`, and may have `role(site)` and `remove(site)`.

    `set_up` and `differences` of an `Adapter` are not called, because they are meant for servers without other data.
    """

    data = "keys {prefix}_*"
    settings = {"database": "passed to the class", "prefix": "prepended to the run's key prefix"}

    def __init__(self, name: str, directory: str) -> None:
        add_project_folder(directory)
        try:
            self._own = resolve_name(name)()
        except Exception as error:
            raise UsageError(f"client {name} cannot be constructed: {type(error).__name__}: {error}") from error
        if not hasattr(self._own, "connect"):
            raise UsageError(f"client {name} has no method connect(site): see docs/how-to/your-cluster.md")
        self.removes = hasattr(self._own, "remove")
        self._made_from = name, directory
        # This adapter starts no servers. It only carries the class's declarations: which exceptions mean a definite
        # failure (`refused`) or an unknown outcome, and whether clients run as threads (`shares_memory`).
        database = Adapter()
        for declared in ("refused", "unknown", "shares_memory"):
            setattr(database, declared, getattr(self._own, declared, getattr(database, declared)))
        self.system = external(name, name, database, workloads=("register",), tolerance=MINORITY)

    def __reduce__(self) -> tuple[type[OwnClient], tuple[str, str]]:
        """Pickle by name, so that each worker creates its own instance of the user's class."""
        return OwnClient, self._made_from

    def watch(self, site: Site) -> Statuses:
        """Probe the server with reads, because a paused server still accepts connections."""
        read = Invocation(operation=0, process=0, f="read", key="watched", time=0)
        with closing(self.connect(site)) as connection:
            while True:
                try:
                    connection.invoke(read)
                except Exception as error:
                    # A definite failure, such as "not the leader", does not count as an outage.
                    if not isinstance(self.database.translated(error), Refused):
                        raise
                yield Status(self._own.role(site) if hasattr(self._own, "role") else "")

    def connect(self, site: Site) -> Connection:
        return _Prefixed(self._own.connect(site), site.prefix)

    def remove(self, site: Site) -> None:
        if self.removes:
            self._own.remove(replace(site, keys=[f"{site.prefix}_{key}" for key in site.keys]))


class _Prefixed:
    """Prefixes each key, and forwards the optional attributes of the user's `Connection`."""

    def __init__(self, connection: Connection, prefix: str) -> None:
        self._connection = connection
        self._prefix = prefix
        self.reconnects = getattr(connection, "reconnects", False)

    @property
    def answered_by(self) -> str:
        return getattr(self._connection, "answered_by", "")

    def invoke(self, op: Invocation) -> Value:
        if op.key is None:
            raise UsageError(f"{op.f} has no key, so it could touch your data: use a workload with keys")
        return self._connection.invoke(msgspec.structs.replace(op, key=f"{self._prefix}_{op.key}"))

    def close(self) -> None:
        close_connection(self._connection)
