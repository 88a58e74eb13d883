"""The client for an etcd cluster that already runs."""

from collections.abc import Sequence
from contextlib import closing
from urllib.parse import urlsplit

from ...database import Site, Unknown
from ...external import etcd
from .client import LEADER, ClusterClient, Status, Statuses


class EtcdClient(ClusterClient):
    system = etcd.system
    options = ("reads",)
    port = etcd.CLIENTS
    settings = {"prefix": "text before the run's own prefix, for a user who may write only certain keys"}
    variables = {
        "user": "ETCDCTL_USER",
        "password": "ETCDCTL_PASSWORD",
        "ca": "ETCDCTL_CACERT",
        "cert": "ETCDCTL_CERT",
        "key": "ETCDCTL_KEY",
    }

    def watch(self, site: Site) -> Statuses:
        with closing(etcd.Gateway(site, log_in=False)) as gateway:
            while True:
                try:
                    status = gateway.status()
                except Unknown as error:
                    if not str(error).startswith("etcdserver:"):
                        raise
                    gateway.log_in()  # newer versions need a token for the status, and tokens expire
                    status = gateway.status()
                leader, header = status.get("leader", "0"), status["header"]
                role = LEADER if leader == header["member_id"] else "follower"
                yield Status(role, header["revision"], "had no leader" if leader == "0" else "")

    def announced(self, site: Site) -> Sequence[str]:
        with closing(etcd.Gateway(site)) as gateway:
            members = gateway.ask("cluster/member/list", {})["members"]
        return [urlsplit(url).netloc for member in members for url in member.get("clientURLs", ())]

    def set_up(self, site: Site) -> None:
        self.remove(site)  # the prefix is new, so this only checks the permission to write

    def differences(self, sites: Sequence[Site]) -> str:
        return self.database.differences(sites)

    def remove(self, site: Site) -> None:
        with closing(etcd.Gateway(site)) as gateway:
            gateway.remove()


CLIENT = EtcdClient()
