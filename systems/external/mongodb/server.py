"""Starts the members of a replica set, reads their state, and changes the membership."""

from collections.abc import Sequence
from functools import cache
from typing import Final

from pymongo import MongoClient
from pymongo.errors import PyMongoError

from splitbrain.support.units import SECOND

from ...database import Adapter, Connection, Program, Refused, Site
from ..declare import describe_divergence
from ..drivers import DRIVER_TIMEOUT_FRACTION
from .connection import Client
from .link import NAME, PORT, Document, Link, collection, direct_driver, open_driver

TIMEOUT_SETTINGS: Final = {"electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 500, "catchUpTimeoutMillis": 1000}
ROLLBACK_LIMIT_SECONDS: Final = {"any": 2**31 - 1, "day": 86_400}
"""How many seconds of writes a member may roll back, for each value of the option `rollback`."""


class MongoDB(Adapter):
    """The adapter for a MongoDB replica set in which every member votes."""

    ports = (PORT,)
    failover = 10 * SECOND  # The longest time that the servers need to replace a primary.
    grace = "45s"  # After SIGTERM, it keeps serving its clients for 15 s.
    unknown = (PyMongoError,)  # These driver errors leave an outcome unknown. During startup they cause a retry.
    programs = frozendict({"mongod": Program(install="install MongoDB (conda-forge: mongodb)")})

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        rollback_limit = ROLLBACK_LIMIT_SECONDS[site.options.get("rollback", "any")]
        return [
            [
                site.binary("mongod"),
                *("--replSet", NAME, "--dbpath", str(site.directory), "--oplogSize", "200"),
                *("--bind_ip", site.address, "--port", str(PORT), "--nounixsocket"),
                *("--wiredTigerCacheSizeGB", "0.25", "--setParameter", "diagnosticDataCollectionEnabled=false"),
                *("--setParameter", f"rollbackTimeLimitSecs={rollback_limit}"),
            ]
        ]

    def ready(self, site: Site) -> bool:
        """Return whether the server is a primary or secondary, or is waiting for the replica set to be initiated."""
        state = _state(site)
        # A server `joins` after a membership fault has removed it. It is ready only once it is a member again.
        awaits_initiation = not site.joins and "setName" not in state
        return bool(state["isWritablePrimary"] or state.get("secondary") or awaits_initiation)

    def set_up(self, site: Site) -> None:
        servers = site.servers()
        if "setName" not in _state(site):
            members = [{"_id": each.number, "host": each.endpoint} for each in servers]
            with open_driver([site], directConnection=True) as driver:
                driver.admin.command("replSetInitiate", {"_id": NAME, "members": members, "settings": TIMEOUT_SETTINGS})
        _catch_up(servers)

    def role(self, site: Site) -> str:
        return "leader" if _state(site)["isWritablePrimary"] else "follower"

    def reads_by_quorum(self, site: Site) -> bool:
        return site.options.get("reads") == "linearizable"

    def connect(self, site: Site) -> Connection:
        return Client(site)

    def differences(self, sites: Sequence[Site]) -> str:
        """Compare the members once all have acknowledged a new write. If one lags, the result is unknown."""
        _catch_up(sites)
        return describe_divergence(sites, _documents)

    def remove_member(self, site: Site, member: Site) -> None:
        with open_driver(site.servers()) as driver:
            if driver.admin.command("hello")["me"] == member.endpoint:
                driver.admin.command("replSetStepDown", 10, secondaryCatchUpPeriodSecs=2)
                # The caller retries, and then reaches the new primary.
                raise Refused("it was the primary, and has stepped down")
            config = _config(driver)
            _reconfigure(driver, config, [each for each in config["members"] if each["host"] != member.endpoint])

    def add_member(self, site: Site, member: Site) -> None:
        with open_driver(site.servers()) as driver:
            config = _config(driver)
            members = config["members"]
            if all(each["host"] != member.endpoint for each in members):
                new = {"_id": 1 + max(each["_id"] for each in members), "host": member.endpoint}
                _reconfigure(driver, config, [*members, new])


def _state(site: Site) -> Document:
    return _observer(site.endpoint, site.timeout * DRIVER_TIMEOUT_FRACTION).admin.command("hello")


@cache
def _observer(endpoint: str, timeout: float) -> Link:
    """Return a driver for one server. It is cached, because roles are polled many times a second."""
    return MongoClient(endpoint, directConnection=True, timeoutMS=int(timeout * 1000))


def _catch_up(sites: Sequence[Site]) -> None:
    """Make a write that all these members acknowledge."""
    with open_driver(sites, w=len(sites), heartbeatFrequencyMS=500) as driver:
        collection(driver, sites[0]).update_one({"_id": 0}, {"$inc": {"version": 1}}, upsert=True)


def _config(driver: Link) -> Document:
    """Return the primary's replica set configuration. Raise Refused until a majority has committed it."""
    response = driver.admin.command("replSetGetConfig", commitmentStatus=True)
    if not response["commitmentStatus"]:
        raise Refused("the last change of members is not committed yet")
    config: Document = response["config"]
    return config


def _reconfigure(driver: Link, config: Document, members: list[Document]) -> None:
    if members != config["members"]:
        driver.admin.command("replSetReconfig", {**config, "members": members, "version": config["version"] + 1})


def _documents(site: Site) -> str:
    with direct_driver(site) as driver:
        return repr([sorted(each.items()) for each in collection(driver, site).find().sort("_id")])
