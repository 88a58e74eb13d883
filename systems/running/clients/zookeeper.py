"""The client for a ZooKeeper ensemble that already runs."""

from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace

from ...database import Site
from ...external import zookeeper
from ...external.jute import ErrorCode
from .client import ClusterClient, Status, Statuses


class ZooKeeperClient(ClusterClient):
    # Plain reads may be stale without any fault, so by default they would make a healthy ensemble invalid.
    system = replace(zookeeper.system, options={"reads": ("sync", "plain")})
    options = ("reads",)
    port = zookeeper.PORT
    data = "node {prefix}"
    settings = {"database": "path of the node under which the run creates its own [default: /]"}

    def watch(self, site: Site) -> Statuses:
        while True:
            found = zookeeper.statistics(site)
            yield Status(found.get("Mode", ""), found.get("Zxid"), "" if found else "did not serve")

    def differences(self, sites: Sequence[Site]) -> str:
        return self.database.differences(sites)

    def remove(self, site: Site) -> None:
        root = zookeeper.root_of(site)
        with closing(zookeeper.session_with(site)) as session:
            session.sync(root)
            try:
                folders = [f"{root}/{name}" for name in session.children(root)]
            except ErrorCode as error:
                if error.code == zookeeper.NO_NODE:
                    return
                raise
            leaves = [f"{folder}/{name}" for folder in folders for name in session.children(folder)]
            for path in (*leaves, *folders, root):
                session.delete(path)


CLIENT = ZooKeeperClient()
