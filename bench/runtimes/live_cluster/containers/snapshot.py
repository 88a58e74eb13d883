"""Compares a cluster's containers before and after a run, to verify that the run left no fault behind.

`Inspector.snapshot` records each container's status, addresses, health and firewall rules. After the run,
`Inspector.differences` reports changes such as "db1 is paused, but was running". Neither changes these containers.

An `Engine` is the command that reaches a container daemon, such as `docker` or `ssh db1 docker`.
"""

import time
from collections import defaultdict
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.running.engine import Container, Engine, output_of

from .differences import ContainerState, Difference, differences_of, is_less_healthy
from .helper_image import helper_image, system_program
from .namespaces import helper_options, nsenter
from .rules import LIST_ARGUMENTS, parse_rules

GONE: Final = ContainerState(id="", status="gone")
SWITCH_ENGINE_ADVICE: Final = "switch back to the run's engine (see `docker context ls`)"


class Snapshot(msgspec.Struct, frozen=True):
    """The state of each container. `image` is that of the helper that has listed rules, if one was needed."""

    states: dict[str, ContainerState] = {}
    image: str = ""

    def health(self, name: str) -> str:
        """The container's health; "" if it has no health check."""
        return self.states.get(name, GONE).health


class Inspector:
    """Queries the cluster's container engines, if any. Methods raise UsageError if an engine does not respond."""

    def __init__(self, cluster: RunningCluster, environment: Mapping[str, str] | None = None) -> None:
        self._cluster = cluster
        # `cluster.containers` is set if the whole cluster runs on one engine. Helper containers run there.
        self._engine = Engine(cluster.containers.engine, environment) if cluster.containers else None
        self._names: dict[Engine, dict[str, str]] = defaultdict(dict)
        """For each engine, the container name of each node, as in `{"db1": "shop-db1-1"}`."""
        self._identities: dict[Engine, str] = {}  # The daemon that each command reached at the start.

        # A placement gives a server's container and engine, which can differ between servers.
        for node, placement in cluster.placements.items():
            engine = Engine((cluster.unmasked(placement.engine),), environment, shell_in=cluster.directory)
            if self._engine and self._engine.line == placement.engine:
                engine = self._engine  # The same command, but it works even if `cluster.directory` is deleted.
            self._names[engine][node] = placement.name
            self._identities[engine] = placement.identity

        # Add the containers that are not servers, and the servers too if they have no placements.
        if cluster.containers and self._engine:
            members = cluster.containers.others | ({} if cluster.placements else cluster.containers.servers)
            self._names[self._engine] |= {name: member.name for name, member in members.items()}

    def snapshot(self, *, may_use_helpers: bool) -> Snapshot:
        """The containers as they are now. Only root sees their rules without a helper container."""
        image = ""
        containers = self._containers()
        if (
            may_use_helpers
            and self._engine
            and not all(nsenter(server) for server in self._servers(containers).values())
        ):
            with suppress(UsageError):  # the first fault that needs the image says what is missing
                image = helper_image(self._engine, with_nft=True)
        return Snapshot(self._states(containers, image), image)

    def differences(self, before: Snapshot, timeout_seconds: float) -> tuple[Difference, ...]:
        """Return the differences from a snapshot. Wait up to the timeout for health checks to pass again."""

        def awaits_check(containers: Mapping[str, Container]) -> bool:
            return any(
                is_less_healthy(before.states.get(name, GONE), _state(container))
                for name, container in containers.items()
            )

        deadline = time.monotonic() + timeout_seconds
        while awaits_check(containers := self._containers()) and time.monotonic() < deadline:
            time.sleep(0.5)
        after = self._states(containers, before.image)
        return tuple(
            difference
            for name, state in before.states.items()
            for difference in differences_of(name, state, after.get(name, GONE), is_server=name in self._cluster.nodes)
        )

    def may_be_stopped(self, node: str) -> bool:
        """Whether the node has a container, and the engine does not confirm that it runs unpaused."""
        if node not in self._cluster.placements:
            return False
        with suppress(UsageError):
            container = self._containers().get(node)
            return container is None or _state(container).status != "running"
        return True

    def engine_mismatch(self) -> str:
        """Return a warning if an engine command now reaches a different engine than at the start, and otherwise "".

        If no identity is available, as in the records of earlier releases, the engine must know one of the containers.
        """
        for engine, names in self._names.items():
            current_identity = ""
            with suppress(UsageError):
                current_identity = self._identities.get(engine, "") and engine.identity()
            if current_identity and current_identity != self._identities[engine]:
                return (
                    f"`{engine.line}` points to a different engine than at the start of the run: {SWITCH_ENGINE_ADVICE}"
                )
            with suppress(UsageError):  # An unresponsive engine is reported when later commands fail.
                if names and not current_identity and not engine.inspect(names.values()):
                    return f"`{engine.line}` finds none of the run's containers: {SWITCH_ENGINE_ADVICE}"
        return ""

    def _containers(self) -> dict[str, Container]:
        """Inspect the containers, and return those that exist, by node name."""
        found: dict[str, Container] = {}
        for engine, names in self._names.items():
            by_name = {container.name: container for container in engine.inspect(names.values())}
            found |= {
                name: by_name[container_name] for name, container_name in names.items() if container_name in by_name
            }
        return found

    def _servers(self, containers: Mapping[str, Container]) -> dict[str, Container]:
        """Return the running servers that are not on the host network, and so have separate firewall rules."""
        return {
            name: container
            for name, container in containers.items()
            if name in self._cluster.nodes and container.runs and not container.on_host
        }

    def _states(self, containers: Mapping[str, Container], image: str) -> dict[str, ContainerState]:
        servers = self._servers(containers)
        with ThreadPoolExecutor(8) as pool:
            rules = dict(
                zip(servers, pool.map(lambda container: self._rules(container, image), servers.values()), strict=True)
            )
        return {name: _state(container, rules.get(name)) for name, container in containers.items()}

    def _rules(self, server: Container, image: str) -> tuple[str, ...] | None:
        """Return the server's firewall rules, read with `nsenter` or in a helper container, or None if unreadable."""
        with suppress(UsageError):  # the kernel may lack nftables
            if enter := nsenter(server):
                return parse_rules(output_of((*enter, system_program("nft"), *LIST_ARGUMENTS)).decode())
            if image and self._engine:
                helper = ("run", "--rm", *helper_options(server), "--entrypoint=nft", image)
                return parse_rules(self._engine.ask(*helper, *LIST_ARGUMENTS).decode())
        return None


def _state(container: Container, rules: tuple[str, ...] | None = None) -> ContainerState:
    return ContainerState(
        id=container.id,
        status=container.described["State"].get("Status", ""),
        addresses=(*container.addresses, *map(str, container.published.values())),
        health=container.health.get("Status", ""),
        fails=bool(container.health.get("FailingStreak")),
        rules=rules,
    )
