"""Carries out operations on a server of Redis."""

import json
from collections.abc import Callable

from ....histories.event import Invocation
from ....histories.operation import Value
from ...database import Refused, Site, Unknown
from .wire import ErrorReply, Link, Reply

PORT, SENTINEL = 6379, 26379
NAME = "splitbrain"
"""How the sentinels name the primary that they watch."""
ELEMENTS = "elements"
"""The key of the set."""
COMPARE_AND_SET = """
local old = redis.call('GET', KEYS[1]) or ''
if old ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2])
return 1
"""


class Client:
    """A connection to the primary that the server's sentinel names, until something goes wrong with it.

    `find` is another way to the primary's name and a link to it. `replicas` is how many replicas must acknowledge a
    write with `guarantee=wait`, by default enough for a majority.
    """

    def __init__(self, site: Site, find: Callable[[Site], tuple[str, Link]] | None = None, replicas: int = 0) -> None:
        self._find = find or _primary
        self._site = site
        self._replicas = (replicas or majority(site) - 1) if site.options.get("guarantee") == "wait" else 0
        self._link: Link | None
        self.answered_by, self._link = self._find(site)

    def close(self) -> None:
        if self._link is not None:
            self._link.close()

    def invoke(self, op: Invocation) -> Value:
        key = key_of(self._site, ELEMENTS if op.key is None else str(op.key))
        match op.f, op.input:
            case "read", _ if op.key is None:
                return tuple(sorted(int(each) for each in texts(self._ask("SMEMBERS", key))))
            case "read", _:
                value = self._ask("GET", key)
                return None if value is None else json.loads(str(value))
            case "write", value:
                self._change("SET", key, json.dumps(value))
                return None
            case "cas", (old, new):
                expected = "" if old is None else json.dumps(old)
                return self._change("EVAL", COMPARE_AND_SET, 1, key, expected, json.dumps(new)) == 1
            case "add", element:
                self._change("SADD", key, str(element))
                return None
        raise Refused(f"Redis is not asked for {op.f}")

    def _change(self, *words: str | int) -> Reply:
        """A command that writes, which replicas must acknowledge if that was chosen."""
        answer = self._ask(*words)
        if self._replicas and self._link is not None:
            try:
                acknowledged = self._link.ask("WAIT", self._replicas, int(self._site.timeout * 500))
            except ErrorReply as error:
                raise Unknown(str(error)) from None
            if not isinstance(acknowledged, int) or acknowledged < self._replicas:
                raise Unknown(f"{acknowledged} of {self._replicas} replicas acknowledged the write")
        return answer

    def _ask(self, *words: str | int) -> Reply:
        """Ask the primary. What it answers with an error it has not done; then another primary is looked for."""
        if self._link is None:
            try:
                self.answered_by, self._link = self._find(self._site)
            except OSError as error:
                raise Refused(f"no connection: {error}") from None
        try:
            return self._link.ask(*words)
        except ErrorReply as error:
            self._link.close()
            self._link = None
            raise Refused(str(error)) from None


def key_of(site: Site, name: str) -> str:
    """The key under which the run stores a register or the set."""
    return f"{site.prefix}:{name}" if site.prefix else name


def _primary(site: Site) -> tuple[str, Link]:
    match ask_once(site, SENTINEL, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME):
        case [str() as address, str() as port]:
            name = next((name for name, its in site.addresses.items() if its == address), address)
            return name, Link(site.dial(address, int(port), site.timeout))
    raise ConnectionError(f"the sentinel of {site.name} knows no primary")


def ask_once(site: Site, port: int, *words: str | int) -> Reply:
    """One question on a connection of its own."""
    link = Link(site.connect(port))
    try:
        return link.ask(*words)
    finally:
        link.close()


def texts(reply: Reply) -> list[str]:
    return [str(each) for each in reply] if isinstance(reply, list) else []


def pairs(reply: Reply) -> dict[str, str]:
    """A list of names and values in turn."""
    flat = texts(reply)
    return dict(zip(flat[::2], flat[1::2], strict=True))


def majority(site: Site) -> int:
    return len(site.addresses) // 2 + 1
