"""Looks up the addresses at which this machine reaches containers. They may change with each start."""

import socket
from collections.abc import Mapping
from functools import cached_property

import msgspec

from splitbrain.errors import UsageError
from splitbrain.systems.cluster import Address, Member, Placement, RunningCluster
from splitbrain.systems.running.engine import Container, Engine

from .tunnel import Tunnel


class Locator:
    """Prefers a published port, then the container's own address, then a tunnel. Methods raise UsageError.

    Containers are looked up by name, because names survive when Compose recreates them.
    """

    def __init__(self, cluster: RunningCluster, environment: Mapping[str, str] | None = None) -> None:
        self._cluster = cluster
        self._engine = Engine(cluster.containers.engine if cluster.containers else (), environment)
        servers = cluster.containers.servers if cluster.containers else {}
        # A member without `ports` has its address in the cluster file: see `_configured_addresses`.
        self._servers = {node: member for node, member in servers.items() if member.ports}
        self._tunnels: dict[str, Tunnel] = {}
        self._closed_port: socket.socket | None = None

    def located(self) -> RunningCluster:
        """The cluster with the addresses that its servers have now."""
        return msgspec.structs.replace(self._cluster, nodes=self._cluster.nodes | self.addresses({}))

    def addresses(self, extra_members: Mapping[str, Member]) -> dict[str, Address]:
        """The present addresses of the servers, and of the first ports of further containers."""
        members = {**self._servers, **extra_members}
        found = {
            container.name: container
            for container in self._engine.inspect({member.name for member in members.values()})
        }
        # A container that shares another's network (`network_mode: container:…`) is reached at that owner's address.
        owners = self._engine.inspect({container.network_owner for container in found.values()} - {""})
        for name, container in found.items():
            if container.runs and container.network_owner:
                found[name] = next((owner for owner in owners if owner.is_called(container.network_owner)), container)
        located = {name: self._address(found.get(member.name), member.ports[0]) for name, member in members.items()}
        return located | self._configured_addresses()

    def close(self) -> None:
        for tunnel in self._tunnels.values():
            tunnel.close()
        if self._closed_port:
            self._closed_port.close()

    @cached_property
    def _is_local(self) -> bool:
        return self._engine.is_local()

    def _configured_addresses(self) -> dict[str, Address]:
        """Return the addresses from the cluster file, updated for containers that have restarted."""
        placements = self._cluster.placements if self._cluster.containers else {}
        node_by_container = {
            placement.name: node for node, placement in placements.items() if node not in self._servers
        }
        return {
            node: _moved(self._cluster.nodes[node], placements[node], container)
            for container in self._engine.inspect(node_by_container)
            if (node := node_by_container.get(container.name)) and container.runs
        }

    def _address(self, container: Container | None, port: int) -> Address:
        if container is None or not container.runs:
            return self._refusing_address()
        networks = {name: settings for name, settings in container.networks.items() if settings.get("IPAddress")}
        if self._is_local:  # The container engine runs on this machine.
            if container.on_host or port in container.published:
                return container.published.get(port) or Address("127.0.0.1", port)
            # Without the network's bridge, its addresses would lead to other machines, as with Docker Desktop.
            bridges = {name for _, name in socket.if_nameindex()}
            for settings in networks.values():
                if f"br-{settings['NetworkID'][:12]}" in bridges:
                    return Address(settings["IPAddress"], port)
        if not networks and not container.on_host:
            raise UsageError(f"{container.name} has no IPv4 address: publish its port {port}")

        first_network = next(iter(networks), "host")
        network = next((name for name in networks if name in self._tunnels), first_network)  # Reuse a tunnel.
        if network not in self._tunnels:
            self._tunnels[network] = Tunnel(self._engine, network)
        target = Address(networks[network]["IPAddress"] if networks else "127.0.0.1", port)
        return self._tunnels[network].local_address((container.name, port), target)

    def _refusing_address(self) -> Address:
        """Return an address that refuses connections. A stopped container's old address may have been reassigned."""
        if self._closed_port is None:
            self._closed_port = socket.socket()
            self._closed_port.bind(("127.0.0.1", 0))  # Reserves the port, but never listens.
        return Address(*self._closed_port.getsockname())


def _moved(address: Address, before: Placement, now: Container) -> Address:
    """Return the current equivalent of an initial container address or published port."""
    for name, host in before.networks.items():
        if host == address.host:
            return Address(now.networks.get(name, {}).get("IPAddress") or host, address.port)
    for port, published in before.published.items():
        if published == address.port and port in now.published:
            return Address(address.host, now.published[port].port)
    return address
