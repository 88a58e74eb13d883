"""The client for an existing Redis Cluster or Valkey Cluster.

`watch` polls one server's status. All data of a run is named after the unique `site.prefix`. The `image…` attributes
recognize the database's containers, and list the flags and variables from which their settings are read.
"""

from collections.abc import Sequence
from contextlib import closing

from redis import RedisError

from ...cluster import Risk
from ...database import Site
from ..cluster_client import ClusterClient, Status, Statuses
from ..drivers import os_errors
from ..redis.connection import PORT
from ..redis.link import open_driver
from ..redis.persistence import kill_risk
from . import system
from .connection import Client, login


class RedisClusterClient(ClusterClient):
    system = system
    options = ("driver",)
    port = PORT
    data = "keys {prefix}:*"
    settings = {"prefix": "prepended to the run's key prefix, for users restricted to certain keys"}
    variables = {"password": "REDISCLI_AUTH"}
    images = "(redis|valkey)-cluster"
    image_logins = {"password": "--requirepass REDIS_PASSWORD VALKEY_PASSWORD"}
    image_ports = "--port REDIS_PORT_NUMBER VALKEY_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        """Each shard has a primary, so no server is the leader."""
        with closing(open_driver(site, **login(site))) as driver, os_errors(RedisError):
            while True:
                is_up = driver.cluster("info")["cluster_state"] == "ok"
                role = "primary" if driver.info("replication")["role"] == "master" else "replica"
                yield Status(role, trouble="" if is_up else "reported the cluster as down")

    def announced(self, site: Site) -> Sequence[str]:
        """Return the addresses that this server advertises to clients."""
        with closing(open_driver(site, **login(site))) as driver, os_errors(RedisError):
            # A node whose IP address is not known is listed without a host, as in ":6379".
            return [address for address in driver.cluster("nodes") if not address.startswith(":")]

    def kill_risk(self, site: Site) -> Risk | None:
        with closing(open_driver(site, **login(site))) as driver, os_errors(RedisError):
            return kill_risk(driver)

    def set_up(self, site: Site) -> None:
        self.remove(site)  # the keys are new, so this only checks the permission

    def remove(self, site: Site) -> None:
        with closing(Client(site)) as client:
            client.remove()


CLIENT = RedisClusterClient()
