"""Opens connections to Redis through redis-py."""

from dataclasses import replace
from socket import socket
from typing import Any, TypeAlias

from redis import Redis, RedisError, Sentinel
from redis.backoff import NoBackoff
from redis.retry import Retry

from ...database import Site, closed_on_error
from ..drivers import os_errors, server_at

Link: TypeAlias = Any
"""A `redis.Redis`. Its own types say of each answer that it may have to be awaited."""


def link(site: Site, port: int = 0, *, strict: bool = True, **login: Any) -> Link:
    """One connection, made at once: so a server that is down refuses, and WAIT follows its write. Raises OSError.

    Unless it is `strict`, redis-py sends a command up to ten more times after a timeout or a broken connection.
    """
    timeouts = {"socket_timeout": site.timeout, "socket_connect_timeout": site.timeout}
    given: Any = {"retry": Retry(NoBackoff(), 0), "protocol": 2, "driver_info": None, **timeouts} if strict else {}
    driver = _through(site, Redis(site.address, port or site.port, decode_responses=True, **given, **login))
    with closed_on_error(driver), os_errors(RedisError):
        driver.connection = driver.connection_pool.get_connection()
    return driver


def following(sentinels: list[Site], name: str, sentinel_login: dict[str, Any], **login: Any) -> Link:
    """redis-py's client for the primary of this name, with its defaults. It asks the sentinels when it connects."""
    site = sentinels[0]
    asked: Any = Sentinel([(each.address, each.port) for each in sentinels], sentinel_kwargs=sentinel_login)
    for each in asked.sentinels:
        _through(site, each)
    return _through(site, asked.master_for(name, decode_responses=True, **login))


def _through(site: Site, driver: Link) -> Link:
    """The driver, with its sockets from the site, which knows the user's TLS and the way to remote hosts.

    Its pool counts `commands_sent`, which shows whether the driver has repeated one.
    """

    def connect(self: Any) -> socket:
        end = replace(server_at(site, self.host, self.port), timeout=self.socket_connect_timeout).connect()
        end.settimeout(self.socket_timeout)
        return end

    def send_command(self: Any, *words: object, **named: object) -> None:
        pool.commands_sent += 1
        usual.send_command(self, *words, **named)

    pool = driver.connection_pool
    usual, pool.commands_sent = pool.connection_class, 0
    pool.connection_class = type("Connection", (usual,), {"_connect": connect, "send_command": send_command})
    return driver
