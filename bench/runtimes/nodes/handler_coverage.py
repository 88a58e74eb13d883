"""Finds the message handlers that a simulation never ran, from the message classes that its links already record.

In doubt, a handler counts as reached: if its message was sent but lost, or if another method may call it directly.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import lru_cache
from inspect import isfunction, unwrap
from types import CodeType

from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.systems.codec import handlers_of
from splitbrain.systems.node import Message, Node

from .host import Host


def handler_coverage(hosts: Collection[Host]) -> HandlerCoverage:
    """Return the coverage of a simulation so far. Pass all its hosts, including clients and servers that are down."""
    sent_to: defaultdict[str, set[type[Message]]] = defaultdict(set)
    for host in hosts:
        for link in host.links.values():
            sent_to[link.dst].update(link.keys)
    messages_by_class: defaultdict[type, set[type[Message]]] = defaultdict(set)
    node_class: type  # mypy does not consider `type[Node]` hashable.
    for host in hosts:
        for node_class in host.node_classes:
            messages_by_class[node_class] |= sent_to[host.name]
    called = {name for node_class in messages_by_class for name in _called_handlers(node_class)}

    handlers: set[str] = set()
    reached: set[str] = set()
    for node_class, messages in messages_by_class.items():
        for message, method in handlers_of(node_class).items():
            definitions = _definitions(node_class, method)
            handlers.update(definitions[:1])
            if message in messages or method in called:
                reached.update(definitions)  # An override may call `super()`.
    return HandlerCoverage.of(handlers, reached)


@lru_cache(1024)
def _definitions(node_class: type[Node], method: str) -> tuple[str, ...]:
    """Return the qualified name of a method, followed by the names of those that it overrides."""
    return tuple(f"{base.__name__}.{method}" for base in node_class.__mro__ if method in vars(base))


@lru_cache(256)
def _called_handlers(node_class: type[Node]) -> frozenset[str]:
    """Return the handlers to which the class's other methods refer, as in `self.on_Vote(ctx, ctx.id, vote)`."""
    members = (item for base in node_class.__mro__ for item in vars(base).items())
    return frozenset(
        name
        for method, member in members
        if isfunction(member) and isfunction(function := unwrap(member))
        for name in _names_in(function.__code__)
        if name.startswith("on_") and name != method
    )


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)
