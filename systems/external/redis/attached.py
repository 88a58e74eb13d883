"""The client for Redis or Valkey servers that already run, with or without sentinels."""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from typing import Final

from ...database import Connection, Site, closed_on_error
from ..cluster_client import LEADER, ClusterClient, Status, Statuses
from ..declare import writable
from . import unwatched
from .connection import ELEMENTS, PORT, Client, key_of, pairs
from .wire import ErrorReply, Link

SENTINEL: Final = "sentinel"


class RedisClient(ClusterClient):
    system = replace(unwatched, options={"guarantee": ("default", "wait")})
    options = ("guarantee",)
    port = PORT
    scheme_ports = {SENTINEL: 26379}
    tls_schemes = ("rediss", "valkeys")
    data = "keys {prefix}:*"
    settings = {
        "database": "number of the database [default: 0]",
        "master": "name under which the sentinels watch the primary [default: the only one]",
        "sentinel_password": "password of the sentinels, if they have another one",
        "prefix": "text before the run's own prefix, for a user who may write only certain keys",
    }
    variables = {"password": "REDISCLI_AUTH"}
    images = "(redis|valkey)(-sentinel|-stack|-stack-server)?"
    image_logins = {
        "password": "--requirepass REDIS_PASSWORD VALKEY_PASSWORD REDIS_MASTER_PASSWORD",
        "sentinel_password": "REDIS_SENTINEL_PASSWORD VALKEY_SENTINEL_PASSWORD",
    }
    image_ports = "--port REDIS_SENTINEL_PORT_NUMBER VALKEY_SENTINEL_PORT_NUMBER REDIS_PORT_NUMBER VALKEY_PORT_NUMBER"

    def watch(self, site: Site) -> Statuses:
        with closing(_link(site)) as link:
            while True:
                info = _info(link)
                if _mode(info) == "cluster":
                    raise ConnectionRefusedError("it is in cluster mode, which this client does not support")
                if _mode(info) == SENTINEL:
                    down = "down" in _watched(site, link)["flags"]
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
        with closing(_link(site)) as link:
            if _mode(_info(link)) != SENTINEL:
                return ()
            primary = _watched(site, link)
            return [f"{each['ip']}:{each['port']}" for each in (primary, *_table(link, "SLAVES", primary["name"]))]

    def set_up(self, site: Site) -> None:
        with closing(_primary(site)[1]) as link:
            link.ask("DEL", key_of(site, ELEMENTS))  # the key is new, so this only checks the permission

    def connect(self, site: Site) -> Connection:
        return Client(site, _primary, replicas=1)

    def remove(self, site: Site) -> None:
        """Delete the keys at every primary, because there are two for a while after a failover."""
        keys = [key_of(site, key) for key in (ELEMENTS, *site.keys)]
        with closing(_primary(site)[1]) as link:
            link.ask("DEL", *keys)
        for each in (site, *site.others):
            with suppress(OSError), closing(_link(each)) as link:
                if _info(link).get("role") == "master":
                    _select(site, link).ask("DEL", *keys)


def _primary(site: Site) -> tuple[str, Link]:
    """The name of the primary and a link to it, found through a sentinel or by asking the servers in turn."""
    watched = None
    with suppress(OSError), closing(_link(site)) as link:
        if _mode(_info(link)) == SENTINEL:
            watched = _watched(site, link)
    found = _announced(site, watched) if watched else writable(site, lambda each: _field(each, "role") == "master")
    link = _link(found)
    with closed_on_error(link):
        return found.name, _select(site, link)


def _announced(site: Site, primary: Mapping[str, str]) -> Site:
    """The server that a sentinel names. In a container network it has another address than here, but the same id."""
    host, port = primary["ip"], int(primary["port"])
    for each in site.others:
        if each.name == host or (each.address, each.ports[each.name]) == (host, port):
            return each
    with suppress(OSError):
        return writable(site, lambda each: _field(each, "run_id") == primary["runid"])
    name = f"{host}:{port}"
    return replace(site, name=name, addresses={name: host}, ports={name: port})


def _link(site: Site) -> Link:
    """A link that has logged in. A sentinel may have the servers' password, its own, or none."""
    link = Link(site.connect())
    settings = site.settings
    with closed_on_error(link):
        try:
            if "password" in settings:
                link.ask("AUTH", *(settings[name] for name in ("user", "password") if name in settings))
            else:
                link.ask("PING")
        except ErrorReply:
            with suppress(ErrorReply):
                if "sentinel_password" in settings:
                    link.ask("AUTH", settings["sentinel_password"])
                if _mode(_info(link)) == SENTINEL:
                    return link
            raise
    return link


def _select(site: Site, link: Link) -> Link:
    if "database" in site.settings:
        link.ask("SELECT", site.settings["database"])
    return link


def _watched(site: Site, sentinel: Link) -> Mapping[str, str]:
    """The sentinel's record of the primary."""
    primaries = {each["name"]: each for each in _table(sentinel, "MASTERS")}
    name = site.settings.get("master", next(iter(primaries)) if len(primaries) == 1 else "")
    if name not in primaries:
        raise ConnectionRefusedError(f"the sentinel watches {', '.join(primaries) or 'nothing'}: set master=NAME")
    return primaries[name]


def _table(sentinel: Link, *words: str) -> list[dict[str, str]]:
    rows = sentinel.ask("SENTINEL", *words)
    return [pairs(row) for row in rows] if isinstance(rows, list) else []


def _field(site: Site, name: str) -> str | None:
    with closing(_link(site)) as link:
        return _info(link).get(name)


def _info(link: Link) -> dict[str, str]:
    return dict(line.split(":", 1) for line in str(link.ask("INFO")).splitlines() if ":" in line)


def _mode(info: Mapping[str, str]) -> str | None:
    return info.get("redis_mode") or info.get("server_mode")


CLIENT = RedisClient()
