"""Executes operations on a Redis Cluster. redis-py's cluster client routes each key to its shard.

`Refused` means that an operation definitely had no effect. After `Unknown` or OSError, it may have had one.
"""

import json
from collections.abc import Callable
from dataclasses import replace
from socket import socket
from typing import Any, Final

from redis import Connection, RedisError, ResponseError
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException
from redis.retry import Retry

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, Unknown
from ..drivers import is_strict, os_errors, server_at
from ..redis.connection import COMPARE_AND_SET, ELEMENTS, error_text, had_no_effect, key_of
from ..stored_data import decoded, elements_of, flag_of

ERRORS: Final = (RedisError, RedisClusterException)
COMMANDS: Final = ("GET", "SMEMBERS", "SET", "EVAL", "SADD")
"""The commands that operations use. The driver sends others to log in and to discover the slot map."""


class Client:
    """A client for the whole cluster. It follows redirections, and with `driver=defaults` it also retries commands."""

    reconnects = True  # Tells the runner to keep this client after an error.

    def __init__(self, site: Site) -> None:
        self._site = site
        self._asked: list[tuple[str, int]] = []
        """The (host, port) of each server to which the current operation was sent."""
        timeouts = {"socket_timeout": site.timeout / 2, "socket_connect_timeout": site.timeout / 8}
        strict = {"retry": Retry(NoBackoff(), 0), "protocol": 2, **timeouts} if is_strict(site) else {}
        options: Any = {**strict, **login(site), "connection_class": _connection_class(site, self._asked.append)}
        nodes = [ClusterNode(each.address, each.port) for each in site.servers()]  # type: ignore[no-untyped-call]
        with os_errors(*ERRORS):
            self._link: Any = RedisCluster(startup_nodes=nodes, decode_responses=True, **options)

    @property
    def answered_by(self) -> object:
        """The server that handled the last operation, for reports."""
        return self._asked[-1] if self._asked else None

    def close(self) -> None:
        self._link.close()

    def invoke(self, op: Invocation) -> Value:
        self._asked.clear()
        try:
            return self._carry_out(op, key_of(self._site, ELEMENTS if op.key is None else str(op.key)))
        except ERRORS as error:
            # An error response covers only the last attempt. A strict driver resends only after a redirection, which
            # has no effect. With `driver=defaults`, an earlier attempt may have been applied.
            is_only_attempt = is_strict(self._site) or len(self._asked) == 1
            rejected = is_only_attempt and isinstance(error, ResponseError) and had_no_effect(error)
            raise (Refused if rejected or not self._asked else Unknown)(error_text(error)) from None

    def remove(self) -> None:
        """Delete the run's keys. Raises OSError."""
        with os_errors(*ERRORS):
            for name in (ELEMENTS, *self._site.keys):
                self._link.delete(key_of(self._site, name))

    def _carry_out(self, op: Invocation, key: str) -> Value:
        match op.f, op.input:
            case "read", _ if op.key is None:  # The `set` workload reads its whole set.
                return elements_of(self._link.smembers(key))
            case "read", _:
                return decoded(self._link.get(key))
            case "write", value:
                self._link.set(key, json.dumps(value))
                return None
            case "cas", (old, new):
                expected = "" if old is None else json.dumps(old)  # The script reads a missing key as "".
                return flag_of(self._link.eval(COMPARE_AND_SET, 1, key, expected, json.dumps(new)))
            case "add", element:
                self._link.sadd(key, str(element))
                return None
        raise Refused(f"Redis is not asked for {op.f}")


def login(site: Site) -> dict[str, Any]:
    settings = site.settings
    return {"username": settings.get("user"), "password": settings["password"]} if "password" in settings else {}


def _connection_class(site: Site, on_send: Callable[[tuple[str, int]], None]) -> type[Connection]:
    """Return a connection class that connects through the site, and reports each operation's destination."""

    class Noting(Connection):
        def _connect(self) -> socket:
            timeout = self.socket_connect_timeout or site.timeout
            sock = replace(server_at(site, self.host, self.port), timeout=timeout).connect()
            sock.settimeout(self.socket_timeout)
            return sock

        def send_command(self, *args: Any, **kwargs: Any) -> None:
            if args[0] in COMMANDS:
                on_send((self.host, self.port))
            super().send_command(*args, **kwargs)  # type: ignore[no-untyped-call]

    return Noting
