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
        # The discovered servers. The others have no `ports`, because the cluster file gives their addresses.
        self._servers = {node: member for node, member in servers.items() if member.ports}
        self._tunnels: dict[str, Tunnel] = {}
        self._closed_port: socket.socket | None = None

    def located(self) -> RunningCluster:
        """The cluster with the addresses that its servers have now."""
        return msgspec.structs.replace(self._cluster, nodes=self._cluster.nodes | self.addresses({}))

    def addresses(self, extra_members: Mapping[str, Member]) -> dict[str, Address]:
        """Return the current address of each server, and of `extra_members` such as proxies, by name."""
        members = {**self._servers, **extra_members}
        containers = {
            container.name: container
            for container in self._engine.inspect({member.name for member in members.values()})
        }
        # A container that shares another's network (`network_mode: container:…`) is reached at that owner's address.
        owners = self._engine.inspect({container.network_owner for container in containers.values()} - {""})
        for name, container in containers.items():
            if container.runs and container.network_owner:
                containers[name] = next(
                    (owner for owner in owners if owner.is_called(container.network_owner)), container
                )
        located = {
            name: self._address(containers.get(member.name), member.ports[0]) for name, member in members.items()
        }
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
        """Return the address at which this machine reaches the container's port."""
        if container is None or not container.runs:
            return self._refusing_address()
        networks = {name: settings for name, settings in container.networks.items() if settings.get("IPAddress")}
        if self._is_local:  # The container engine runs on this machine.
            if container.on_host or port in container.published:  # `on_host`: it uses the host's network.
                return container.published.get(port) or Address("127.0.0.1", port)
            # The container's own address works only if its network's bridge is an interface of this machine. With
            # Docker Desktop it is not, and the address could belong to an unrelated host.
            interfaces = {name for _, name in socket.if_nameindex()}
            for settings in networks.values():
                if f"br-{settings['NetworkID'][:12]}" in interfaces:
                    return Address(settings["IPAddress"], port)

        # There is no direct route, so tunnel through a helper container in one of its networks.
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


def _moved(address: Address, initial: Placement, current: Container) -> Address:
    """Update a configured address after the container's restart.

    For example, if its port 5432 was published as 32768 and is now 32771, `localhost:32768` becomes `localhost:32771`.
    """
    for name, host in initial.networks.items():
        if host == address.host:
            return Address(current.networks.get(name, {}).get("IPAddress") or host, address.port)
    for port, published in initial.published.items():
        if published == address.port and port in current.published:
            return Address(address.host, current.published[port].port)
    return address
