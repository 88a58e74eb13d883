"""The planner's input: the properties of a test and its system from which a plan is generated."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from splitbrain.systems.system import FaultModel

from ..fault import Fault


@dataclass(frozen=True, kw_only=True)
class Parameters:
    """Equal parameters give equal plans. See `Test` for the undocumented fields. Times are nanoseconds."""

    seed: int
    version: int
    """The version of the planner."""
    faults: str
    schedule: tuple[Fault, ...]
    beyond_tolerance: bool
    has_upgrade: bool

    servers: int
    operations: int
    rate: int | None
    has_requests: bool
    time: int
    timeout: int
    open_ended: bool
    expected_time: int
    """The length of the fault phase at the workload's usual pace."""

    model: FaultModel
    names: Sequence[str]
    """The names of the servers."""
    groups: Mapping[str, str]
    """The group of each server."""
    messages: Sequence[str]
    """The classes of messages that the nodes handle."""
    is_service: bool
    """Whether the servers are asyncio services."""
    reports_roles: bool
    """Whether the servers report their roles."""
    is_inspected: bool
    """Whether the nodes are objects in the simulator, so that a fault can wait for any of their steps."""
    can_reset: bool = False
    """Whether the servers are external programs whose network can reset connections."""
    suite: int | None = None
    """If the test is one long operation, such as a test suite: its fault-free duration, or 0 if it fails even then."""
    sudden_ends: float = 0
    """The share of an application's runs that may go from the faults straight to the checks."""
