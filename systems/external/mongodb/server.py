"""Starts the members of a replica set, reads their state, and changes who is a member."""

from collections.abc import Sequence
from functools import cache
from types import MappingProxyType
from typing import Final

from pymongo import MongoClient
from pymongo.errors import PyMongoError

from splitbrain.support.units import SECOND

from ...database import Connection, Database, Program, Refused, Site
from ..declare import unequal
from ..drivers import EARLIER
from .connection import Client
from .link import NAME, PORT, Document, Link, collection, link, member

TIMES: Final = {"electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 500, "catchUpTimeoutMillis": 1000}
"""Shorter than MongoDB's own, with which an election begins only after ten seconds."""
ROLLBACK_LIMITS: Final = {"any": 2**31 - 1, "day": 86_400}
"""Seconds of writes that a member rolls back. MongoDB's default is a day, and so a skip of time may abort a member."""


class MongoDB(Database):
    """Servers of MongoDB, each a voting member of the one replica set."""

    ports = (PORT,)
    failover = 10 * SECOND
    unknown = (PyMongoError,)
    programs = MappingProxyType({"mongod": Program(install="install MongoDB (conda-forge: mongodb)")})

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        rollback_limit = ROLLBACK_LIMITS[site.options.get("rollback", "any")]
        return [
            [
                site.binary("mongod"),
                *("--replSet", NAME, "--dbpath", str(site.directory), "--oplogSize", "200"),
                *("--bind_ip", site.address, "--port", str(PORT), "--nounixsocket", "--quiet"),
                *("--wiredTigerCacheSizeGB", "0.25", "--setParameter", "diagnosticDataCollectionEnabled=false"),
                *("--setParameter", f"rollbackTimeLimitSecs={rollback_limit}"),
            ]
        ]

    def ready(self, site: Site) -> bool:
        """Whether it serves, or waits for the replica set to be founded."""
        state = _state(site)
        return bool(state["isWritablePrimary"] or state.get("secondary") or not (site.joins or "setName" in state))

    def set_up(self, site: Site) -> None:
        servers = site.servers()
        if "setName" not in _state(site):
            members = [{"_id": each.number, "host": each.endpoint} for each in servers]
            with link([site], directConnection=True) as opened:
                opened.admin.command("replSetInitiate", {"_id": NAME, "members": members, "settings": TIMES})
        _catch_up(servers)

    def role(self, site: Site) -> str:
        return "leader" if _state(site)["isWritablePrimary"] else "follower"

    def reads_by_quorum(self, site: Site) -> bool:
        return site.options.get("reads") == "linearizable"

    def connect(self, site: Site) -> Connection:
        return Client(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """Members that have acknowledged the last write must be equal. If one lags behind, that is unknown."""
        _catch_up(sites)
        return unequal(sites, _documents)

    def remove_member(self, site: Site, member: Site) -> None:
        with link(site.servers()) as opened:
            if opened.admin.command("hello")["me"] == member.endpoint:
                opened.admin.command("replSetStepDown", 10, secondaryCatchUpPeriodSecs=2)
                raise Refused("it was the primary, and has stepped down")
            config = _config(opened)
            _reconfigure(opened, config, [each for each in config["members"] if each["host"] != member.endpoint])

    def add_member(self, site: Site, member: Site) -> None:
        with link(site.servers()) as opened:
            config = _config(opened)
            members = config["members"]
            if all(each["host"] != member.endpoint for each in members):
                new = {"_id": 1 + max(each["_id"] for each in members), "host": member.endpoint}
                _reconfigure(opened, config, [*members, new])


def _state(site: Site) -> Document:
    return _observer(site.endpoint, site.timeout * EARLIER).admin.command("hello")


@cache
def _observer(endpoint: str, timeout: float) -> Link:
    """A driver for one server. It lives as long as its worker, because roles are asked for many times a second."""
    return MongoClient(endpoint, directConnection=True, timeoutMS=int(timeout * 1000))


def _catch_up(sites: Sequence[Site]) -> None:
    """Make a write that all these members acknowledge."""
    with link(sites, w=len(sites), heartbeatFrequencyMS=500) as opened:
        collection(opened, sites[0]).update_one({"_id": 0}, {"$inc": {"version": 1}}, upsert=True)


def _config(opened: Link) -> Document:
    """The primary's configuration. Raises Refused until a majority has it."""
    answer = opened.admin.command("replSetGetConfig", commitmentStatus=True)
    if not answer["commitmentStatus"]:
        raise Refused("the last change of members is not committed yet")
    config: Document = answer["config"]
    return config


def _reconfigure(opened: Link, config: Document, members: list[Document]) -> None:
    if members != config["members"]:
        opened.admin.command("replSetReconfig", {**config, "members": members, "version": config["version"] + 1})


def _documents(site: Site) -> str:
    with member(site) as opened:
        return repr([sorted(each.items()) for each in collection(opened, site).find().sort("_id")])
