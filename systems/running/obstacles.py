"""Finds the network faults that cannot be injected into a cluster's containers."""

from collections.abc import Iterator, Mapping

from .engine import Container


def refusals_of(servers: Mapping[str, Container]) -> dict[str, str]:
    """Return the reason for each unavailable fault, keyed by "cut" or "delay"."""
    cut = next((f"{name} {reason}" for name, each in servers.items() for reason in _against_cut(each)), "")
    if not cut and len(servers) < 2:
        cut = "there is only one server"
    with_ipv6 = [name for name, each in servers.items() if any(":" in address for address in each.addresses)]
    # Anything that prevents a cut (a partition) also prevents a delay.
    delay = cut or next((f"{name} has an IPv6 address, and only IPv4 can be delayed" for name in with_ipv6), "")
    return {verb: reason for verb, reason in (("cut", cut), ("delay", delay)) if reason}


def _against_cut(server: Container) -> Iterator[str]:
    if server.on_host:
        yield "uses the host network, and Splitbrain does not change the host's firewall"
    if server.network_owner:
        yield "uses the network of another container"
