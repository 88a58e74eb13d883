"""The client for an existing MongoDB replica set, a single server, or the routers of a sharded cluster.

`watch` polls one server's status. All data of a run is named after the unique `site.prefix`. The `image…` attributes
recognize the database's containers, and list the flags and variables from which their settings are read.
"""

from collections.abc import Sequence
from contextlib import suppress

from ...database import Connection, Site
from ..cluster_client import LEADER, ClusterClient, Status, Statuses
from ..declare import find_writable
from . import unwatched
from .connection import Client
from .link import PORT, collection, direct_driver, hello


class MongoDBClient(ClusterClient):
    system = unwatched  # The bundled system without its change stream workload.
    options = ("w", "reads", "driver")
    port = PORT
    data = "collection {prefix}"
    settings = {
        "database": "database in which the run creates its collection [default: splitbrain]",
        "authSource": "authentication database [default: the database in the URL, or admin]",
        "replicaSet": "replica set name, which every server must match",
    }
    images = "mongo|mongodb(-community-server|-enterprise-server)?|percona-server-mongodb"
    image_logins = {
        "user": "MONGO_INITDB_ROOT_USERNAME MONGODB_INITDB_ROOT_USERNAME MONGODB_ROOT_USER",
        "password": "MONGO_INITDB_ROOT_PASSWORD MONGODB_INITDB_ROOT_PASSWORD MONGODB_ROOT_PASSWORD",
    }
    image_ports = "--port MONGODB_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        with direct_driver(site) as driver:
            while True:
                state = driver.admin.command("hello")
                if site.settings.get("replicaSet") not in (None, state.get("setName")):
                    raise ConnectionRefusedError(f"it is not in the replica set {site.settings['replicaSet']}")
                position = state.get("lastWrite", {}).get("opTime", {}).get("ts")
                if state.get("msg") == "isdbgrid":  # This is how mongos identifies itself.
                    yield Status("router")
                elif state["isWritablePrimary"]:
                    yield Status(LEADER, position)
                else:
                    role = "arbiter" if state.get("arbiterOnly") else "follower"
                    yield Status(role, position, "" if "primary" in state else "knew no primary")

    def announced(self, site: Site) -> Sequence[str]:
        """Return the addresses that this server advertises to clients."""
        return list(hello(site).get("hosts", ()))

    def set_up(self, site: Site) -> None:
        with direct_driver(_primary(site)) as driver:
            collection(driver, site).database.create_collection(site.prefix, check_exists=False)

    def connect(self, site: Site) -> Connection:
        """Connect to the replica set, or directly to the primary if port mapping hides the advertised addresses."""
        endpoints = {server.endpoint.lower() for server in site.servers()}
        for server in (site, *site.others):
            with suppress(OSError):
                # The first server that responds decides. A router or a single server advertises nothing.
                if endpoints.intersection(self.announced(server) or endpoints):
                    return Client(site)
                break
        if site.options.get("reads") == "secondary":
            raise ConnectionRefusedError("reads=secondary needs the addresses that the replica set announces")
        return Client(_primary(site), direct=True)

    def remove(self, site: Site) -> None:
        with direct_driver(_primary(site)) as driver:
            collection(driver, site).drop()


def _primary(site: Site) -> Site:
    return find_writable(site, lambda each: bool(hello(each)["isWritablePrimary"]))


CLIENT = MongoDBClient()
