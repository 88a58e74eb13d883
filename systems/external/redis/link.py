"""Opens connections to Redis through redis-py."""

from dataclasses import replace
from socket import socket
from typing import Any

from redis import Redis, RedisError, Sentinel
from redis.backoff import NoBackoff
from redis.retry import Retry

from ...database import Site, closed_on_error
from ..drivers import os_errors, server_at

type Link = Any
"""A `redis.Redis`. Its own annotations are unusable here, because they declare every result as possibly awaitable."""


def open_driver(site: Site, port: int = 0, *, strict: bool = True, **login: Any) -> Link:
    """Return a driver with a single open connection. Raise OSError on failure.

    Connecting eagerly detects a server that is down, and a single connection makes WAIT apply to the preceding write.
    Unless `strict`, redis-py retries a command up to ten times after a timeout or a broken connection.
    """
    timeouts = {"socket_timeout": site.timeout, "socket_connect_timeout": site.timeout}
    # RESP2 and no `driver_info` avoid the HELLO and CLIENT SETINFO commands on each new connection.
    options: Any = {"retry": Retry(NoBackoff(), 0), "protocol": 2, "driver_info": None, **timeouts} if strict else {}
    driver = _route_through_site(
        site, Redis(site.address, port or site.port, decode_responses=True, **options, **login)
    )
    with closed_on_error(driver), os_errors(RedisError):
        driver.connection = driver.connection_pool.get_connection()
    return driver


def sentinel_driver(sentinels: list[Site], name: str, sentinel_login: dict[str, Any], **login: Any) -> Link:
    """Return redis-py's default Sentinel client for the primary `name`. It queries the sentinels when it connects."""
    site = sentinels[0]
    manager: Any = Sentinel(
        [(sentinel.address, sentinel.port) for sentinel in sentinels], sentinel_kwargs=sentinel_login
    )
    for sentinel in manager.sentinels:
        _route_through_site(site, sentinel)
    return _route_through_site(site, manager.master_for(name, decode_responses=True, **login))


def _route_through_site(site: Site, driver: Link) -> Link:
    """Make the driver connect through the site, which handles TLS and the route to remote hosts.

    The driver's pool also gets a `commands_sent` counter, which reveals retries.
    """

    def connect(self: Any) -> socket:
        sock = replace(server_at(site, self.host, self.port), timeout=self.socket_connect_timeout).connect()
        sock.settimeout(self.socket_timeout)
        return sock

    def send_command(self: Any, *words: object, **named: object) -> None:
        pool.commands_sent += 1
        base_class.send_command(self, *words, **named)

    pool = driver.connection_pool
    pool.commands_sent = 0
    base_class = pool.connection_class
    pool.connection_class = type("Connection", (base_class,), {"_connect": connect, "send_command": send_command})
    return driver
