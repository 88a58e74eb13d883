"""The rules of nftables that a fault puts into the network namespace of a container: one table for each fault."""

from collections.abc import Collection, Iterator, Sequence

from splitbrain.nemesis.fault import Unit


def dropping(table: str, sources: Collection[str], goals: Collection[str] = (), *, delayed: bool = False) -> str:
    """Drop the packets from and to these addresses. Packets that were `delayed` come again through loopback."""
    before = 'iifname != "lo" ' if delayed else ""
    # Before the tracking of connections, which would otherwise see a delayed packet twice.
    arriving = (
        f"chain arriving {{ type filter hook prerouting priority -450; {''.join(_drops(before, 'saddr', sources))}}};"
    )
    leaving = f"chain leaving {{ type filter hook output priority 0; {''.join(_drops('', 'daddr', goals))}}};"
    return f"table inet {table} {{ {arriving} {leaving if goals else ''} }}"


def removal(table: str) -> str:
    """Remove the table, if there is one."""
    return f"add table inet {table}; delete table inet {table}"


def outnumbered(unit: Unit, nodes: Sequence[str]) -> list[str]:
    """The nodes that hear no majority during a partition. In a tie these are the nodes that the fault was aimed at."""
    heard = {node: sum((other, node) not in unit.grudge for other in nodes) for node in nodes}
    return [node for node in nodes if 2 * heard[node] < len(nodes) + (node in unit.chosen)]


def _drops(before: str, field: str, addresses: Collection[str]) -> Iterator[str]:
    for family in ("ip", "ip6"):
        if own := sorted(address for address in addresses if (":" in address) == (family == "ip6")):
            yield f"{before}{family} {field} {{ {', '.join(own)} }} drop; "
