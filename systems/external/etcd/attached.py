"""The client for an existing etcd cluster.

`watch` polls one server's status. All data of a run is named after the unique `site.prefix`. The `image…` attributes
recognize the database's containers, and list the flags and variables from which their settings are read.
"""

from collections.abc import Sequence
from contextlib import closing
from urllib.parse import urlsplit

from ...database import Site, Unknown
from ..cluster_client import LEADER, ClusterClient, Status, Statuses
from . import unwatched
from .connection import CLIENT_PORT, Gateway


class EtcdClient(ClusterClient):
    system = unwatched  # The bundled system without its change stream workload.
    options = ("reads",)
    port = CLIENT_PORT
    tls_schemes = ("etcds",)
    settings = {"prefix": "prepended to the run's key prefix, for users restricted to certain keys"}
    variables = {
        "user": "ETCDCTL_USER",
        "password": "ETCDCTL_PASSWORD",
        "ca": "ETCDCTL_CACERT",
        "cert": "ETCDCTL_CERT",
        "key": "ETCDCTL_KEY",
    }
    images = "etcd"
    image_logins = {"password": "ETCD_ROOT_PASSWORD"}
    image_ports = "--listen-client-urls ETCD_LISTEN_CLIENT_URLS"

    def watch(self, site: Site) -> Statuses:
        with closing(Gateway(site, log_in=False)) as gateway:
            while True:
                try:
                    status = gateway.status()
                except Unknown as error:
                    if not str(error).startswith("etcdserver:"):
                        raise
                    gateway.log_in()  # newer versions need a token for the status, and tokens expire
                    status = gateway.status()
                leader = status.get("leader", "0")  # The member id 0 means no leader.
                header = status["header"]
                role = LEADER if leader == header["member_id"] else "follower"
                yield Status(role, header["revision"], "had no leader" if leader == "0" else "")

    def announced(self, site: Site) -> Sequence[str]:
        """Return the addresses that this server advertises to clients."""
        with closing(Gateway(site)) as gateway:
            members = gateway.ask("cluster/member/list", {})["members"]
        return [urlsplit(url).netloc for member in members for url in member.get("clientURLs", ())]

    def set_up(self, site: Site) -> None:
        self.remove(site)  # the prefix is new, so this only checks the permission to write

    def differences(self, sites: Sequence[Site]) -> str:
        return self.database.differences(sites)

    def remove(self, site: Site) -> None:
        with closing(Gateway(site)) as gateway:
            gateway.remove()


CLIENT = EtcdClient()
