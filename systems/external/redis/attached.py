"""The client for Redis or Valkey servers that already run, with or without sentinels."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from typing import Any, Final

from redis import RedisError

from ...cluster import Risk
from ...database import Connection, Site
from ..cluster_client import LEADER, ClusterClient, Status, Statuses
from ..declare import writable
from ..drivers import DRIVER, is_strict, os_errors
from . import unwatched
from .connection import ELEMENTS, PORT, Client, key_of
from .link import Link, following, link
from .persistence import kill_risk

SENTINEL: Final = "sentinel"


class RedisClient(ClusterClient):
    system = replace(unwatched, options={"guarantee": ("default", "wait"), **DRIVER})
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
        with _opened(site) as (opened, _):
            while True:
                info = opened.info()
                if _mode(info) == "cluster":
                    raise ConnectionRefusedError("it is in cluster mode, so use the client redis_cluster")
                if _mode(info) == SENTINEL:
                    down = "down" in _watched(site, opened)["flags"]
                    yield Status(SENTINEL, trouble="reported the primary as down" if down else "")
                elif info["role"] == "master":
                    yield Status(LEADER)
                else:
                    trouble = "" if info.get("master_link_status") == "up" else "had no link to its primary"
                    yield Status("replica", info.get("slave_repl_offset"), trouble)

    def contacts(self, statuses: Mapping[str, Status]) -> Sequence[str]:
        return [name for name, status in statuses.items() if status.role == SENTINEL] or list(statuses)

    def needs_announced(self, statuses: Mapping[str, Status]) -> bool:
        return all(status.role == SENTINEL for status in statuses.values())

    def announced(self, site: Site) -> Sequence[str]:
        with _opened(site) as (opened, _):
            if _mode(opened.info()) != SENTINEL:
                return ()
            primary = _watched(site, opened)
            return [f"{each['ip']}:{each['port']}" for each in (primary, *opened.sentinel_slaves(primary["name"]))]

    def kill_risk(self, site: Site) -> Risk | None:
        with _opened(site) as (opened, _):
            return kill_risk(opened)

    def set_up(self, site: Site) -> None:
        _delete(_primary(site), [ELEMENTS])  # the key is new, so this only checks the permission

    def connect(self, site: Site) -> Connection:
        return Client(site, _for_operations, replicas=1)

    def remove(self, site: Site) -> None:
        """Delete the keys at every primary, because there are two for a while after a failover."""
        _delete(_primary(site), [ELEMENTS, *site.keys])
        for each in (site, *site.others):
            with suppress(OSError):
                if _field(each, "role") == "master":
                    _delete(each, [ELEMENTS, *site.keys])


def _for_operations(site: Site) -> Link:
    """A link to the primary. With `driver=defaults`, and if this server is a sentinel, redis-py follows the primary."""
    if not is_strict(site):
        with suppress(OSError), _opened(site) as (opened, login):
            if _mode(opened.info()) == SENTINEL:
                return following([site, *site.others], _watched(site, opened)["name"], login, **_data_login(site))
    return link(_primary(site), strict=is_strict(site), **_data_login(site))


def _primary(site: Site) -> Site:
    """The primary, found through a sentinel or by asking the servers in turn."""
    watched = None
    with suppress(OSError), _opened(site) as (opened, _):
        if _mode(opened.info()) == SENTINEL:
            watched = _watched(site, opened)
    return _announced(site, watched) if watched else writable(site, lambda each: _field(each, "role") == "master")


def _announced(site: Site, primary: Mapping[str, Any]) -> Site:
    """The server that a sentinel names. In a container network it has another address than here, but the same id."""
    host, port = primary["ip"], primary["port"]
    for each in site.others:
        if each.name == host or (each.address, each.port) == (host, port):
            return each
    with suppress(OSError):
        return writable(site, lambda each: _field(each, "run_id") == primary["runid"])
    name = f"{host}:{port}"
    return replace(site, name=name, addresses={name: host}, ports={name: port})


@contextmanager
def _opened(site: Site) -> Iterator[tuple[Link, dict[str, Any]]]:
    """A link, and the login that the server took. A sentinel may have the servers' password, its own, or none."""
    login = _login(site)
    try:
        opened = link(site, **login)
    except ConnectionAbortedError as refusal:
        own = site.settings.get("sentinel_password")
        login, opened = _sentinel(site, [{"password": own}, {}] if own else [{}], refusal)
    with closing(opened), os_errors(RedisError):
        yield opened, login


def _sentinel(site: Site, logins: Sequence[dict[str, Any]], refusal: OSError) -> tuple[dict[str, Any], Link]:
    for login in logins:
        with suppress(OSError, RedisError), closing(link(site, **login)) as opened:
            if _mode(opened.info()) == SENTINEL:
                return login, link(site, **login)
    raise refusal


def _login(site: Site) -> dict[str, Any]:
    settings = site.settings
    return {"username": settings.get("user"), "password": settings["password"]} if "password" in settings else {}


def _data_login(site: Site) -> dict[str, Any]:
    return {**_login(site), "db": site.settings.get("database", 0)}


def _delete(site: Site, names: Sequence[str]) -> None:
    with closing(link(site, **_data_login(site))) as opened, os_errors(RedisError):
        opened.delete(*(key_of(site, name) for name in names))


def _watched(site: Site, sentinel: Link) -> Mapping[str, Any]:
    """The sentinel's record of the primary."""
    primaries: dict[str, Mapping[str, Any]] = sentinel.sentinel_masters()
    name = site.settings.get("master", next(iter(primaries)) if len(primaries) == 1 else "")
    if name not in primaries:
        raise ConnectionRefusedError(f"the sentinel watches {', '.join(primaries) or 'nothing'}: set master=NAME")
    return primaries[name]


def _field(site: Site, name: str) -> object:
    with _opened(site) as (opened, _):
        return opened.info().get(name)


def _mode(info: Mapping[str, str]) -> str | None:
    return info.get("redis_mode") or info.get("server_mode")


CLIENT = RedisClient()
