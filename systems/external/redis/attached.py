"""The client for existing Redis or Valkey servers, with or without sentinels.

`watch` polls one server's status. All data of a run is named after the unique `site.prefix`. The `image…` attributes
recognize the database's containers, and list the flags and variables from which their settings are read.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from typing import Any, Final

from redis import RedisError

from ...cluster import Risk
from ...database import Connection, Site
from ..cluster_client import LEADER, ClusterClient, Status, Statuses
from ..declare import find_writable
from ..drivers import DRIVER_OPTION, is_strict, os_errors
from . import unwatched
from .connection import ELEMENTS, PORT, Client, key_of
from .link import Link, open_driver, sentinel_driver
from .persistence import kill_risk

SENTINEL: Final = "sentinel"


class RedisClient(ClusterClient):
    # `unwatched` is the bundled system without its change stream workload.
    system = replace(unwatched, options={"guarantee": ("default", "wait"), **DRIVER_OPTION})
    options = ("guarantee", "driver")
    port = PORT
    scheme_ports = {SENTINEL: 26379}
    tls_schemes = ("rediss", "valkeys")
    data = "keys {prefix}:*"
    settings = {
        "database": "database number [default: 0]",
        "master": "name under which the sentinels monitor the primary [default: the only one]",
        "sentinel_password": "Sentinel password, if it differs from the servers'",
        "prefix": "prepended to the run's key prefix, for users restricted to certain keys",
    }
    variables = {"password": "REDISCLI_AUTH"}
    images = "(redis|valkey)(-sentinel|-stack|-stack-server)?"
    image_logins = {
        "password": "--requirepass REDIS_PASSWORD VALKEY_PASSWORD REDIS_MASTER_PASSWORD",
        "sentinel_password": "REDIS_SENTINEL_PASSWORD VALKEY_SENTINEL_PASSWORD",
    }
    image_ports = "--port REDIS_SENTINEL_PORT_NUMBER VALKEY_SENTINEL_PORT_NUMBER REDIS_PORT_NUMBER VALKEY_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        with _opened(site) as (driver, _):
            while True:
                info = driver.info()
                if _mode(info) == "cluster":
                    raise ConnectionRefusedError("it is in cluster mode, so use the client redis_cluster")
                if _mode(info) == SENTINEL:
                    down = "down" in _monitored_primary(site, driver)["flags"]
                    yield Status(SENTINEL, trouble="reported the primary as down" if down else "")
                elif info["role"] == "master":
                    yield Status(LEADER)
                else:
                    trouble = "" if info.get("master_link_status") == "up" else "had no link to its primary"
                    yield Status("replica", info.get("slave_repl_offset"), trouble)

    def contacts(self, statuses: Mapping[str, Status]) -> Sequence[str]:
        """Return the servers to which clients connect first: the sentinels, if there are any."""
        return [name for name, status in statuses.items() if status.role == SENTINEL] or list(statuses)

    def needs_announced(self, statuses: Mapping[str, Status]) -> bool:
        """Sentinels hold no data, so with only those listed, clients need the advertised addresses."""
        return all(status.role == SENTINEL for status in statuses.values())

    def announced(self, site: Site) -> Sequence[str]:
        """Return the addresses that this server advertises to clients."""
        with _opened(site) as (driver, _):
            if _mode(driver.info()) != SENTINEL:
                return ()
            primary = _monitored_primary(site, driver)
            return [f"{each['ip']}:{each['port']}" for each in (primary, *driver.sentinel_slaves(primary["name"]))]

    def kill_risk(self, site: Site) -> Risk | None:
        with _opened(site) as (driver, _):
            return kill_risk(driver)

    def set_up(self, site: Site) -> None:
        _delete(_primary(site), [ELEMENTS])  # the key is new, so this only checks the permission

    def connect(self, site: Site) -> Connection:
        return Client(site, _connect_for_operations, replicas=1)  # `guarantee=wait` waits for one replica.

    def remove(self, site: Site) -> None:
        """Delete the keys at every primary, because there are two for a while after a failover."""
        _delete(_primary(site), [ELEMENTS, *site.keys])
        for server in (site, *site.others):
            with suppress(OSError):
                if _info_field(server, "role") == "master":
                    _delete(server, [ELEMENTS, *site.keys])


def _connect_for_operations(site: Site) -> Link:
    """Connect to the primary. With `driver=defaults` and a sentinel as `site`, redis-py follows failovers."""
    if not is_strict(site):
        with suppress(OSError), _opened(site) as (driver, login):
            if _mode(driver.info()) == SENTINEL:
                return sentinel_driver(
                    [site, *site.others], _monitored_primary(site, driver)["name"], login, **_data_login(site)
                )
    return open_driver(_primary(site), strict=is_strict(site), **_data_login(site))


def _primary(site: Site) -> Site:
    """Find the primary through a sentinel, or by querying each server."""
    watched = None
    with suppress(OSError), _opened(site) as (driver, _):
        if _mode(driver.info()) == SENTINEL:
            watched = _monitored_primary(site, driver)
    return (
        _announced_server(site, watched)
        if watched
        else find_writable(site, lambda each: _info_field(each, "role") == "master")
    )


def _announced_server(site: Site, primary: Mapping[str, Any]) -> Site:
    """Find the server that a sentinel reports. Its address differs in a container network, so also try its run id."""
    host, port = primary["ip"], primary["port"]
    for server in site.others:
        if server.name == host or (server.address, server.port) == (host, port):
            return server
    with suppress(OSError):
        # `find_writable` returns the first server that passes the test, which here is not about writes.
        return find_writable(site, lambda server: _info_field(server, "run_id") == primary["runid"])
    name = f"{host}:{port}"
    return replace(site, name=name, addresses={name: host}, ports={name: port})


@contextmanager
def _opened(site: Site) -> Iterator[tuple[Link, dict[str, Any]]]:
    """Yield a driver and the credentials that worked. A sentinel may have the servers' password, another, or none."""
    login = _login(site)
    try:
        driver = open_driver(site, **login)
    except ConnectionAbortedError as refusal:
        sentinel_password = site.settings.get("sentinel_password")
        login, driver = _log_in_to_sentinel(
            site, [{"password": sentinel_password}, {}] if sentinel_password else [{}], refusal
        )
    with closing(driver), os_errors(RedisError):
        yield driver, login


def _log_in_to_sentinel(site: Site, logins: Sequence[dict[str, Any]], refusal: OSError) -> tuple[dict[str, Any], Link]:
    for login in logins:
        with suppress(OSError, RedisError), closing(open_driver(site, **login)) as driver:
            if _mode(driver.info()) == SENTINEL:
                return login, open_driver(site, **login)
    raise refusal


def _login(site: Site) -> dict[str, Any]:
    settings = site.settings
    return {"username": settings.get("user"), "password": settings["password"]} if "password" in settings else {}


def _data_login(site: Site) -> dict[str, Any]:
    return {**_login(site), "db": site.settings.get("database", 0)}


def _delete(site: Site, names: Sequence[str]) -> None:
    with closing(open_driver(site, **_data_login(site))) as driver, os_errors(RedisError):
        driver.delete(*(key_of(site, name) for name in names))


def _monitored_primary(site: Site, sentinel: Link) -> Mapping[str, Any]:
    """Return the sentinel's record of the primary."""
    primaries: dict[str, Mapping[str, Any]] = sentinel.sentinel_masters()
    name = site.settings.get("master", next(iter(primaries)) if len(primaries) == 1 else "")
    if name not in primaries:
        raise ConnectionRefusedError(f"the sentinel watches {', '.join(primaries) or 'nothing'}: set master=NAME")
    return primaries[name]


def _info_field(site: Site, name: str) -> object:
    with _opened(site) as (driver, _):
        return driver.info().get(name)


def _mode(info: Mapping[str, str]) -> str | None:
    """Return "standalone", "sentinel" or "cluster". Valkey calls the field `server_mode`."""
    return info.get("redis_mode") or info.get("server_mode")


CLIENT = RedisClient()
