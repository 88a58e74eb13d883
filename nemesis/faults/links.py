"""Faults that block links, and the base class of all network faults.

A network fault's `Unit` has the selected nodes (`chosen`), and the directed links (`grudge`) to act on. If s1 leads s2
and s3, a partition with `on="leader"` and the shape `deaf` chooses s1, and cuts (s2, s1) and (s3, s1).
"""

from collections.abc import Callable, Iterator, Mapping
from functools import lru_cache
from itertools import permutations
from random import Random
from typing import Final

from splitbrain.systems.system import FaultModel, Tolerance

from ..cluster.primitives import Primitive
from ..cluster.target_selection import select
from ..fault import REJECTING_SUFFIX, Effect, Fault, Unit
from ..partitions import SHAPES, Nodes
from ..topology import Grudge, sides
from .fault_type import SWARM, FaultType, Injection, Targeting, format_milliseconds

MESSAGE_SHAPES: Final[Mapping[str, Callable[[bool, bool], bool]]] = {
    "": lambda src, dst: not (src and dst),
    "requests": lambda src, dst: src and not dst,
    "replies": lambda src, dst: dst and not src,
    "servers": lambda src, dst: not src and not dst,
}
"""For each message fault shape, a filter on (sender is a client, receiver is a client). Two clients never talk."""
CANNOT_HOLD: Final = "this network cannot hold data: use --mode real with --network namespaces or proxies"

_ONE_WAY_SHAPES: Final = ("", "mute", "deaf", "deaf-clients", "deaf-fully")


class LinkFault(FaultType):
    enabled_by = (("cut", True),)
    resembles_network = True

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return tolerance.cut and not self.refusal(model)

    def errors(self, fault: Fault) -> Iterator[str]:
        if len(fault.ends) == 1:
            yield from super().errors(fault)
        elif fault.shape:
            yield "`on` already selects the links; remove `shape`"

    def shape_error(self, shape: str) -> str:
        if shape in MESSAGE_SHAPES:
            return ""
        return f"unknown message shape {shape!r}; use one of {', '.join(filter(None, MESSAGE_SHAPES))}, or omit it"

    def resolve(self, fault: Fault, targeting: Targeting) -> Unit:
        cluster, random = targeting.cluster, targeting.random
        servers, clients = tuple(sorted(cluster.groups)), tuple(sorted(cluster.clients))
        targets_client = cluster.trigger in clients and fault.on == "trigger"
        candidates = [cluster.trigger] if targets_client and cluster.trigger else sorted(cluster.up) or list(servers)
        chosen = select(fault.ends[0], candidates, cluster, random)  # `ends` is `on`, split at ">".
        nodes = Nodes(servers, clients, tuple(sorted(name for name in chosen if name in (*servers, *clients))))

        if len(fault.ends) > 1:
            receivers = select(fault.ends[1], servers, cluster, random)
            pairs = ((src, dst) for src in nodes.chosen for dst in sorted(receivers) if dst in (*servers, *clients))
            grudge = tuple((src, dst) for src, dst in pairs if src != dst and (src in servers or dst in servers))
        else:
            grudge = self.links(nodes, fault.shape, random)

        # Leave out the links of servers that do not tolerate network faults.
        protected = {name for name in servers if not (targeting.beyond_tolerance or targeting.tolerance_of(name).cut)}
        spared = [name for name in sorted(protected) if any(name in link for link in grudge)]
        allowed = tuple(filter(protected.isdisjoint, grudge)) if spared else grudge
        downgraded = f"excluding the links of {' '.join(spared)}, which the system relies on" if spared else ""
        return Unit(fault=fault, grudge=allowed, chosen=nodes.chosen, downgraded=downgraded)

    def links(self, nodes: Nodes, shape: str, random: Random) -> Grudge:
        """Return the links that a fault with this shape affects."""
        return _links_of(nodes, shape)

    def describe(self, unit: Unit) -> str:
        return self.describe_links(unit) if unit.grudge and not unit.nodes else super().describe(unit)

    def describe_links(self, unit: Unit) -> str:
        fault = unit.fault
        links = f"on {_link_names(unit)}"
        shape = "messages between servers" if fault.shape == "servers" else fault.shape
        message_filter = f" of {' '.join(filter(None, (fault.type, shape)))}" if fault.type or shape else ""
        if fault.bandwidth:
            return f"{fault.bandwidth / 1000:,.1f} kB/s{message_filter} {links}"
        if fault.jitter:
            return f"{format_milliseconds(fault.delay)} ± {format_milliseconds(fault.jitter)}{message_filter} {links}"
        rate = f"{fault.rate:.1%}" if fault.rate else "all"
        max_delay = f" by up to {format_milliseconds(fault.delay)}" if fault.delay else ""
        return f"{rate}{message_filter}{max_delay} {links}"

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        for src, dst in unit.grudge:
            run.primitives.links.disturb(src, dst, unit.fault, effect)

    def end(self, unit: Unit, effect: Effect, run: Injection) -> None:
        for src, dst in unit.grudge:
            run.primitives.links.restore(src, dst, effect.unit)


class Partition(LinkFault):
    name = "partition"
    summary = "links between nodes drop all messages, in one or both directions"
    count_labels = ("message dropped", "messages dropped")
    predicate = "was isolated"
    primitive = Primitive.CUTS
    groups = (SWARM,)
    optional_fields = ("outage", "reject")
    extra_events = ("served",)
    blocks_node = blocks_links = True

    def shape_error(self, shape: str) -> str:
        if shape in SHAPES:
            return ""
        problem = f"no partition shape {shape!r}" if shape else "a partition needs a `shape`"
        return f"{problem}; use one of {', '.join(SHAPES)}"

    def links(self, nodes: Nodes, shape: str, random: Random) -> Grudge:
        return SHAPES[shape].generate(nodes, random)

    def describe_links(self, unit: Unit) -> str:
        suffix = REJECTING_SUFFIX if unit.fault.reject else ""
        if sides(unit.grudge):
            return describe_cut(unit.grudge) + suffix
        shape = "one way" if unit.fault.shape in _ONE_WAY_SHAPES else unit.fault.shape
        return f"{describe_cut(unit.grudge)} ({shape}){suffix}"

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        if unit.fault.reject:  # The network needs the whole fault for this.
            super().start(unit, effect, run)
            return
        for src, dst in unit.grudge:
            run.primitives.links.cut(src, dst, effect)


class LinkHold(LinkFault):
    name = "links.hold"
    summary = "traffic on a link is buffered, then released gradually or in a burst"
    count_labels = ("message held", "messages held")
    primitive = Primitive.HOLDS
    groups = ("links",)
    optional_fields = ("rate", "bandwidth")
    blocks_node = blocks_links = True

    def refusal(self, model: FaultModel) -> str:
        return "" if model.holds else CANNOT_HOLD

    def describe_links(self, unit: Unit) -> str:
        fault = unit.fault
        share = f", {fault.rate:.0%} of the connections" if fault.rate else ""
        pace = f", released at {fault.bandwidth / 1000:,.1f} kB/s" if fault.bandwidth else ""
        return describe_cut(unit.grudge) + share + pace


TYPES: Final = (Partition(), LinkHold())


@lru_cache(64)
def describe_cut(links: Grudge) -> str:
    """Summarize cut links: `{s1} / {s2, s3}` for a partition, `s2 s3 → s1` for a one-way cut, or else as pairs."""
    components = sides(links)
    if components:
        return " / ".join(f"{{{', '.join(side)}}}" for side in components)
    senders = sorted({src for src, _ in links})
    receivers = sorted({dst for _, dst in links})
    if len(links) == len(senders) * len(receivers):  # Every sender is cut off from every receiver.
        return f"{' '.join(senders)} → {' '.join(receivers)}"
    bidirectional = [f"{src}–{dst}" for src, dst in links if src < dst and (dst, src) in links]
    unidirectional = [f"{src} → {dst}" for src, dst in links if (dst, src) not in links]
    return ", ".join((*bidirectional, *unidirectional))


def _link_names(unit: Unit) -> str:
    """Name the links of a packet or message fault, as in `n1 → n2` or `the links of n1`."""
    if unit.fault.on == "all":
        return "all links"
    return describe_cut(unit.grudge) if len(unit.fault.ends) > 1 else f"the links of {' '.join(unit.chosen)}"


@lru_cache(64)
def _links_of(nodes: Nodes, shape: str) -> Grudge:
    """Return every link (src, dst) from or to a chosen node that carries messages of this shape."""
    all_nodes = sorted((*nodes.servers, *nodes.clients))
    matches = MESSAGE_SHAPES[shape]
    chosen = set(nodes.chosen)
    clients = set(nodes.clients)
    links = (link for link in permutations(all_nodes, 2) if not chosen.isdisjoint(link))
    return tuple((src, dst) for src, dst in links if matches(src in clients, dst in clients))
