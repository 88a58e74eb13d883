"""Executes operations on a Redis server.

`Refused` means that an operation definitely had no effect. After `Unknown` or OSError, it may have had one.
"""

import json
from collections.abc import Callable
from contextlib import closing
from typing import Any

from redis import BusyLoadingError, RedisError, ResponseError

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, Unknown
from ...redis_errors import is_definite
from ..drivers import error_summary, is_strict, os_errors, server_at
from ..stored_data import decoded, elements_of, flag_of
from .link import Link, open_driver, sentinel_driver

PORT = 6379
SENTINEL_PORT = 26379
NAME = "splitbrain"
"""The name under which the sentinels monitor the primary."""
ELEMENTS = "elements"
"""The key of the set."""
COMPARE_AND_SET = """
local old = redis.call('GET', KEYS[1]) or ''
if old ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2])
return 1
"""


class Client:
    """A connection to the primary that the server's sentinel reports. After an error, it looks up the primary again.

    With `driver=defaults`, it uses redis-py's Sentinel client, or its plain client for a single server.

    `find` replaces the function that connects to the primary. `replicas` is the number of replicas that must
    acknowledge a write with `guarantee=wait`; by default, enough for a majority.
    """

    def __init__(self, site: Site, find: Callable[[Site], Link] | None = None, replicas: int = 0) -> None:
        self._find = find or _primary
        self._site = site
        self._replicas = (replicas or majority(site) - 1) if site.options.get("guarantee") == "wait" else 0
        self._link = self._find(site)
        self._deposed = False
        """Whether to look up the primary again before the next command."""
        self._follows = hasattr(self._link.connection_pool, "master_address")
        """Whether the driver is a Sentinel client, which follows failovers."""
        # Tells the runner to keep this client after an error. That holds with `driver=defaults` (not strict), if the
        # driver follows failovers or there is only one server.
        self.reconnects = self._follows or not (is_strict(site) or site.others)

    @property
    def answered_by(self) -> object:
        """The server that handled the last operation, for reports."""
        pool = self._link.connection_pool
        return pool.master_address if self._follows else tuple(pool.connection_kwargs[key] for key in ("host", "port"))

    def close(self) -> None:
        self._link.close()

    def invoke(self, op: Invocation) -> Value:
        key = key_of(self._site, ELEMENTS if op.key is None else str(op.key))
        match op.f, op.input:
            case "read", _ if op.key is None:  # The `set` workload reads its whole set.
                return elements_of(self._ask("smembers", key))
            case "read", _:
                return decoded(self._ask("get", key))
            case "write", value:
                self._change("set", key, json.dumps(value))
                return None
            case "cas", (old, new):
                expected = "" if old is None else json.dumps(old)  # The script reads a missing key as "".
                return flag_of(self._change("eval", COMPARE_AND_SET, 1, key, expected, json.dumps(new)))
            case "add", element:
                self._change("sadd", key, str(element))
                return None
        raise Refused(f"Redis is not asked for {op.f}")

    def _change(self, command: str, *arguments: object) -> Any:
        """Run a write command. With `guarantee=wait`, also wait for the replicas to acknowledge it."""
        response = self._ask(command, *arguments)
        if self._replicas:
            try:
                half_timeout_ms = int(self._site.timeout * 500)
                acknowledged = self._link.wait(self._replicas, half_timeout_ms)
            except RedisError as error:
                raise Unknown(error_text(error)) from None
            if acknowledged < self._replicas:
                raise Unknown(f"{acknowledged} of {self._replicas} replicas acknowledged the write")
        return response

    def _ask(self, command: str, *arguments: object, **named: object) -> Any:
        """Run a command on the primary. After an error response, the primary may have changed.

        If the driver retried the command, the error covers only the last attempt, so the outcome is unknown.
        """
        if self._deposed:
            try:
                self._link = self._find(self._site)
                self._deposed = False
            except OSError as error:
                raise Refused(f"no connection: {error}") from None
        pool = self._link.connection_pool
        pool.commands_sent = 0  # Not part of redis-py: link.py adds this counter, which includes retries.
        try:
            return getattr(self._link, command)(*arguments, **named)
        # redis-py classifies BusyLoadingError as a connection error.
        except (ResponseError, BusyLoadingError) as error:
            if not self.reconnects:
                self._link.close()
                self._deposed = True
            if pool.commands_sent > 1:
                raise Unknown(f"{error_text(error)} (after a retry)") from None
            raise (Refused if had_no_effect(error) else Unknown)(error_text(error)) from None
        except RedisError as error:
            raise Unknown(error_text(error)) from None


def had_no_effect(error: RedisError) -> bool:
    """Return whether the error is definite."""
    return is_definite(error_text(error))


def error_text(error: Exception) -> str:
    """Return the error with its code. redis-py moves the codes that it knows from the text to `status_code`."""
    code = error.status_code if isinstance(error, RedisError) else None
    text = error_summary(error)
    return f"{code} {text}" if code and text.partition(" ")[0] != code else text


def key_of(site: Site, name: str) -> str:
    """Return the Redis key of a register or of the set."""
    return f"{site.prefix}:{name}" if site.prefix else name


def call_on_new_connection(site: Site, port: int, command: str, *arguments: object) -> Any:
    """Call the redis-py method named `command` on a new connection. Raise OSError on failure."""
    with closing(open_driver(site, port)) as driver, os_errors(RedisError):
        return getattr(driver, command)(*arguments)


def majority(site: Site) -> int:
    return len(site.addresses) // 2 + 1


def _primary(site: Site) -> Link:
    if is_strict(site):
        primary = call_on_new_connection(site, SENTINEL_PORT, "sentinel_master", NAME)
        return open_driver(server_at(site, primary["ip"], primary["port"]))
    if site.others:
        return sentinel_driver(
            [server_at(each, each.address, SENTINEL_PORT) for each in (site, *site.others)], NAME, {}
        )
    return open_driver(site, PORT, strict=False)
