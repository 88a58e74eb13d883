"""Finds the faults that cannot be injected into the networks of containers."""

from collections.abc import Iterator, Mapping

from .engine import Container


def refusals_of(servers: Mapping[str, Container]) -> dict[str, str]:
    """For each verb whose fault is refused, the reason."""
    cut = next((f"{name} {why}" for name, each in servers.items() for why in _against_cut(each)), "")
    if not cut and len(servers) < 2:
        cut = "there is only one server"
    has_six = [name for name, each in servers.items() if any(":" in address for address in each.addresses)]
    delay = cut or next((f"{name} has an IPv6 address, and only IPv4 can be delayed" for name in has_six), "")
    return {verb: why for verb, why in (("cut", cut), ("delay", delay)) if why}


def _against_cut(server: Container) -> Iterator[str]:
    if server.on_host:
        yield "uses the host network, and Splitbrain does not change the host's firewall"
    if server.network_owner:
        yield "uses the network of another container"
