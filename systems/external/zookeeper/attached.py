"""The client for a ZooKeeper ensemble that already runs."""

from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace

from ...database import Site
from ..cluster_client import ClusterClient, Status, Statuses
from . import system
from .connection import NO_NODE, PORT, root_of, session_with
from .server import statistics
from .wire import ErrorCode


class ZooKeeperClient(ClusterClient):
    # Plain reads may be stale without any fault, so by default they would make a healthy ensemble invalid.
    system = replace(system, options={"reads": ("sync", "plain")})
    options = ("reads",)
    port = PORT
    data = "node {prefix}"
    settings = {"database": "path of the node under which the run creates its own [default: /]"}
    images = "(cp-)?zookeeper"
    image_ports = "ZOOKEEPER_CLIENT_PORT ZOO_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        while True:
            found = statistics(site)
            yield Status(found.get("Mode", ""), found.get("Zxid"), "" if found else "did not serve")

    def differences(self, sites: Sequence[Site]) -> str:
        return self.database.differences(sites)

    def remove(self, site: Site) -> None:
        root = root_of(site)
        with closing(session_with(site)) as session:
            session.sync(root)
            try:
                folders = [f"{root}/{name}" for name in session.children(root)]
            except ErrorCode as error:
                if error.code == NO_NODE:
                    return
                raise
            leaves = [f"{folder}/{name}" for folder in folders for name in session.children(folder)]
            for path in (*leaves, *folders, root):
                session.delete(path)


CLIENT = ZooKeeperClient()
