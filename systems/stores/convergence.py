"""Waits until the parts of the `status` response that a store declares in `converge` agree within each group."""

import re
import time
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..database import Difference, Refused, Site, Unknown
from .protocol import StoreProtocol
from .responses import Extractor, Response, matches, part_of, quoted

POLL_INTERVAL_SECONDS: Final = 0.25


def await_convergence(
    protocol: StoreProtocol, sites: Sequence[Site], status: Callable[[Site], Response], optional: Collection[str]
) -> str:
    """Poll the running servers until `Site.timeout`. Return "", or a sentence on a server that still differs.

    The `optional` servers may speak another protocol. Raises UsageError for a part that no response has, and Unknown if
    a server cannot be compared.
    """
    clock, timeout = sites[0]._clock or time, sites[0].timeout
    deadline = clock.monotonic_ns() + timeout * SECOND
    groups = {site.group: [each for each in sites if each.group == site.group] for site in sites}
    pending = parts = [_Part(*declared, group) for group in groups.values() for declared in protocol.converge.items()]
    while True:
        is_late = clock.monotonic_ns() > deadline
        responses: dict[str, Response] = {}
        for site in sites:
            with suppress(Refused, Unknown):
                responses[site.name] = status(site)
        leaders = [name for name, response in responses.items() if matches(protocol.leader, response)]
        for part in pending:
            part.update(responses)
        found = {part.name for part in parts if part.was_found}
        has_responded = {*responses, *optional}.issuperset
        pending = [
            part
            for part in pending
            if not part.has_converged
            and not (part.name in found and not part.was_found and has_responded(part.servers))  # Another group has it.
            and not (is_late and part.lacks_servers and {*leaders}.isdisjoint(part.servers))  # It may lack a quorum.
        ]
        if not pending:
            return ""
        if is_late:
            break
        clock.sleep(POLL_INTERVAL_SECONDS)

    if differing := next((part for part in pending if part.differs), None):
        return differing.difference(leaders, timeout)
    part = pending[0]
    if part.name not in found and leaders:  # Without a leader, the responses may all be errors.
        raise UsageError(f"converge: `{part.name}` is not in the response to `status`: {responses[leaders[0]]}")
    server = next(name for name in part.servers if name not in part.values)
    raise Unknown(f"{server} has not reported `{part.name}`: {responses.get(server, 'no response')}")


class _Part:
    """One declared part in one group. `values` are those of the latest poll, by server."""

    def __init__(self, name: str, extractor: Extractor, sites: Sequence[Site]) -> None:
        self.name = name
        self.servers = [site.name for site in sites]
        self.lacks_servers = len(sites) < len(sites[0].servers(sites[0].group))
        self.values: dict[str, str] = {}
        self.was_found = False
        self._extractor = extractor
        self._target: int | None = None
        """The highest value of the first complete poll, if the values are whole numbers."""

    def update(self, responses: Mapping[str, Response]) -> None:
        found = {server: part_of(self._extractor, responses[server]) for server in self.servers if server in responses}
        self.values = {server: _sorted_text(value) for server, value in found.items() if value is not None}
        self.was_found |= bool(self.values)
        if self._target is None and len(self.values) == len(self.servers):
            with suppress(ValueError):
                self._target = max(map(int, self.values.values()))

    @property
    def differs(self) -> bool:
        return len({*self.values.values()}) > 1

    @property
    def has_converged(self) -> bool:
        """An index that keeps growing may never be equal, so it is enough that all servers pass the target."""
        is_equal = len(self.values) == len(self.servers) and not self.differs
        return is_equal or all(map(self._has_passed_target, self.servers))

    def difference(self, leaders: Collection[str], seconds: float) -> str:
        """Name a server that has fallen behind, or else one with the rarest value, preferably a follower."""
        values, counts = self.values, Counter(self.values.values())
        odd = min(values, key=lambda name: (self._has_passed_target(name), counts[values[name]], name in leaders))
        others = ", ".join(f"{name} has {quoted(value)}" for name, value in values.items() if name != odd)
        summary = f"`{self.name}` still differs on {odd} after {seconds:g} s"
        difference = Difference(f"{summary}: it has {quoted(values[odd])} ({others})")
        difference.server = odd
        return difference

    def _has_passed_target(self, server: str) -> bool:
        value = self.values.get(server, "")
        return self._target is not None and value.isdecimal() and int(value) > self._target


def _sorted_text(value: object, *, is_nested: bool = False) -> str:
    """Return the same text for `["n2", "n1"]` and for `"n1 n2"`."""
    match value:
        case str():
            items = re.findall(r"""[^\s,;()\[\]{}"']+""", value)
        case Mapping():
            items = [f"{name}={_sorted_text(item, is_nested=True)}" for name, item in value.items()]
        case list() | tuple() | set() | frozenset():
            items = [_sorted_text(item, is_nested=True) for item in value]
        case _:
            return str(value)
    text = ", ".join(sorted(items))
    return f"({text})" if is_nested and len(items) != 1 else text
