"""A snapshot of the cluster, from which a fault's targets are selected."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from random import Random

from splitbrain.histories.operation import Value

from .primitives import ServerAdmin

PRIMARY_ROLES = frozenset({"primary", "leader"})
"""The roles that the selector `primaries` looks for."""


@dataclass(slots=True)  # Not frozen: every fault builds one, and that would take four times as long.
class ClusterState:
    """The state of the nodes when a fault fires.

    Attributes:
        groups: The group of every server, including servers that are down.
        clients: All client nodes.
        up: The running servers, except those that are losing power or, with generated faults, retrying their start.
        paused: The servers in `up` that are paused.
        roles: The role that each live server reports.
        trigger: The node at which the fault's trigger fired, or None for a timed fault.
        spare: `spare(up, node)` returns whether the system survives losing the memory of `node`, one of `up`.
        spare_disk: Like `spare`, for the node's disk.
        crashed: The servers that have failed permanently.
        lost: The servers whose disk was lost or corrupted in this run.
        hit: The targets of each earlier fault, by id.
        affected: By fault type, the servers that now have this fault or one that excludes it.
        administer: Generates an administrative operation's input, or returns None if there is nothing to do. It is None
            if the admin client is busy or does not exist.
        server_admin: Knows which external servers take each administrative operation.
        starting: The servers in `up` that do not serve yet.
        shutting_down: The servers that a deploy has stopped, but that can still be killed or lose power.
        degraded: The servers with tolerated disk errors. They count as down until they restart on a healthy disk.
    """

    groups: Mapping[str, str]
    clients: tuple[str, ...]
    up: frozenset[str]
    paused: frozenset[str] = frozenset()
    roles: Mapping[str, str] = field(default_factory=dict)
    trigger: str | None = None
    spare: Callable[[frozenset[str], str], bool] | None = None
    spare_disk: Callable[[frozenset[str], str], bool] | None = None
    crashed: frozenset[str] = frozenset()
    lost: frozenset[str] = frozenset()
    hit: Mapping[int, tuple[str, ...]] = field(default_factory=dict)
    affected: Mapping[str, frozenset[str]] = field(default_factory=dict)
    administer: Callable[[str, Random], Value] | None = None
    server_admin: ServerAdmin | None = None
    starting: frozenset[str] = frozenset()
    shutting_down: frozenset[str] = frozenset()
    degraded: frozenset[str] = frozenset()
    sent: Callable[[], Mapping[str, int]] = dict
    """Returns the number of messages sent so far, by class, if the mode can observe them."""
    leaders: tuple[str, ...] = ()
    """Every leader observed so far, with the most recently elected one last."""
