"""Builds and parses nftables rules for a container's network namespace. Each fault has one table.

For a delay, the rules drop the original packets, and delay_line.py later resends copies through the loopback interface.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from splitbrain.nemesis.fault import Unit

LIST_ARGUMENTS: Final = ("--stateless", "list", "ruleset")
"""The arguments with which nft prints all rules."""
NAME_SERVER: Final = "127.0.0.11"
"""Docker has rules for its name server, whose ports change with each start of a container."""


def drop_table(
    table: str, sources: Collection[str], destinations: Collection[str] = (), *, delayed: bool = False
) -> str:
    """Return a table that drops packets from and to these addresses. `delayed` admits copies resent on loopback."""
    condition = 'iifname != "lo" ' if delayed else ""
    inbound_rules = "".join(_drop_rules(condition, "saddr", sources))
    outbound_rules = "".join(_drop_rules("", "daddr", destinations))
    # The priority precedes connection tracking, which would otherwise see a delayed packet twice.
    inbound = f"chain arriving {{ type filter hook prerouting priority -450; {inbound_rules}}};"
    outbound = f"chain leaving {{ type filter hook output priority 0; {outbound_rules}}};" if destinations else ""
    return f"table inet {table} {{ {inbound} {outbound} }}"


def removal(table: str) -> str:
    """Return nft commands that delete the table, and succeed even if it does not exist."""
    return f"add table inet {table}; delete table inet {table}"


def parse_rules(listing: str) -> tuple[str, ...]:
    """The rules in a listing of nft, each with its table, as in "`ip saddr 10.0.0.2 drop` in the table inet mine"."""
    rules = []
    table = ""
    in_chain = False
    for line in listing.splitlines():
        depth = len(line) - len(line.lstrip("\t"))  # nft indents chains by one tab, and their rules by two.
        text = line.strip()
        if text.startswith("table ") and depth == 0:
            table = text.removesuffix(" {")
        elif text and depth == 1:
            in_chain = text.startswith("chain ")
        elif in_chain and text and not text.startswith("type ") and NAME_SERVER not in text:
            rules.append(f"`{text}` in the {table}")
    return tuple(rules)


def minority_nodes(unit: Unit, nodes: Sequence[str]) -> list[str]:
    """Return the nodes that cannot receive from a majority in a partition. In a tie, return the fault's targets."""
    # `grudge` holds the cut links as (source, destination). Each node counts itself as a sender.
    sender_counts = {node: sum((other, node) not in unit.grudge for other in nodes) for node in nodes}
    half = len(nodes) / 2
    return [node for node, count in sender_counts.items() if count < half or (count == half and node in unit.chosen)]


def _drop_rules(condition: str, field: str, addresses: Collection[str]) -> Iterator[str]:
    for family in ("ip", "ip6"):
        if matching := sorted(address for address in addresses if (":" in address) == (family == "ip6")):
            yield f"{condition}{family} {field} {{ {', '.join(matching)} }} drop; "
