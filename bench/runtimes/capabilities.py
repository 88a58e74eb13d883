"""Describes the features of a runtime, and rejects tests that need unsupported ones."""

import sys
from collections.abc import Callable, Collection, Mapping, Set
from typing import Final

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.nemesis.cluster.primitives import Primitive
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.selection import describe_refusal, primitive_of

from ..definition.network_names import CAPTURING, FAULTS_BY_NETWORK, NETWORKS
from ..definition.test import Test

USE_LINUX_ADVICE: Final = "use Linux in a container, a virtual machine or WSL"
CONTAINER_COMMAND: Final = 'docker run -it -v "$PWD:/src" -w /src python:3.15 bash'
"""The manual's command for macOS (docs/install.md)."""

BASIC_PRIMITIVES: Final = frozenset({Primitive.SERVERS, Primitive.CLIENTS, Primitive.ADMIN})
MESSAGE_PRIMITIVES: Final = frozenset({Primitive.CUTS, Primitive.HOLDS, Primitive.MESSAGES})
"""The primitives of a mode that carries each message itself."""
NODE_PRIMITIVES: Final = frozenset(
    {*BASIC_PRIMITIVES, *MESSAGE_PRIMITIVES, Primitive.CLOCKS, Primitive.DISK_LOSS, Primitive.PARTIAL_WRITES}
)
"""The primitives of a mode that also provides the nodes' clocks and disks."""

NetworkAdvice = Callable[[Collection[str], bool], str]
"""Returns advice on selecting one of the networks. The flag is true for external servers (network_advice.py)."""


class Capabilities(Struct, frozen=True, kw_only=True):
    """The features that a runtime supports for one test."""

    name: str
    """The runtime's name in error messages, such as "simulated mode"."""
    networks: Collection[str] = ("loopback",)
    """The accepted values of `--network`."""
    packet_faults: Collection[Family] = ()
    """The fault types that the test's network implements at packet level."""
    needs_linux: bool = False
    is_local: bool = False
    """Whether the servers are processes of this machine."""
    has_adapter: bool = False
    """Whether the servers are external programs with an adapter."""
    has_directories: bool = False
    """Whether each server has a real directory."""
    is_traced: bool = False
    """Whether the servers and their network run under the tracer."""
    primitives: Set[Primitive]
    """Its own fault primitives. The network adds `packet_faults`."""
    refusals: Mapping[Primitive, str] = {}
    """Reasons and advice that replace the general ones of missing primitives."""

    def supports(self, name: str) -> bool:
        """Return whether it can inject a fault type or pattern."""
        return primitive_of(name) in self.primitives or name in self.packet_faults

    @property
    def can_reset(self) -> bool:
        """Whether it can refuse and reset the connections of external servers."""
        return self.has_adapter and "packets.reset" in self.packet_faults


def process_capabilities(test: Test, primitives: Set[Primitive]) -> Capabilities:
    """Return the capabilities of a runtime whose servers are local or remote processes."""
    if test.mode == "remote":
        networks = ("loopback", "nftables")
        return Capabilities(name="remote mode", networks=networks, primitives=primitives, needs_linux=True)
    return Capabilities(
        name=f"--network {test.network}",
        networks=NETWORKS,
        packet_faults=FAULTS_BY_NETWORK.get(test.network, ()),
        primitives=primitives | {Primitive.PROCESS_LIMITS},
        needs_linux=True,
        is_local=True,
    )


def networks_with(families: Collection[str]) -> list[str]:
    """Return the networks of real mode that support all these fault types."""
    return [name for name, carried in FAULTS_BY_NETWORK.items() if carried.issuperset(families)]


def require_options(
    runtime: Capabilities, test: Test, advise: NetworkAdvice, *, capture: bool, keep_data: bool
) -> None:
    """Raise UsageError unless the runtime supports this platform, the test's network and the requested options."""
    if keep_data and not runtime.has_directories:
        raise UsageError(
            f"--keep-data applies only to external programs: the servers of {test.system} have no data directories"
        )
    if keep_data and test.remote is not None:
        raise UsageError("--keep-data applies only to servers on this machine: remove the option")

    require_platform(runtime, test)
    if (test.mode == "remote") != (test.remote is not None):
        raise UsageError("--mode remote and --host (or --hosts) must be used together")
    if test.network not in NETWORKS:
        raise UsageError(f"unknown network {test.network!r}: choose from {', '.join(NETWORKS)}")
    if test.network not in runtime.networks:
        raise UsageError(f"--network {test.network} requires --mode real: {runtime.name} has its own network")
    if test.upgrade and not (runtime.has_adapter and runtime.is_local):
        raise UsageError(
            "--upgrade applies only to external servers that Splitbrain starts on this machine: remove the option"
        )
    if capture and not runtime.is_traced and not (runtime.is_local and test.network in CAPTURING):
        advice = advise(CAPTURING, runtime.has_adapter)
        raise UsageError(f"--pcap: {runtime.name} does not support packet capture: {advice}")


def require_platform(runtime: Capabilities, test: Test) -> None:
    """Raise UsageError if the runtime needs Linux and this is another platform."""
    if runtime.needs_linux and not sys.platform.startswith("linux"):
        advice = USE_LINUX_ADVICE
        if runtime.has_directories and sys.platform == "darwin":  # Only external servers have directories.
            advice = f"start a container with `{CONTAINER_COMMAND}`; the server must be built for Linux"
        raise UsageError(f"running servers as processes needs Linux, but this is {sys.platform}: {advice}")


def require_families(runtime: Capabilities, names: Collection[str], advise: NetworkAdvice) -> None:
    """Raise UsageError unless the runtime has the primitives for these fault types and patterns."""
    missing = {name: primitive_of(name) for name in names if not runtime.supports(name)}
    of_network = [name for name, primitive in missing.items() if primitive in (Primitive.PACKETS, Primitive.HOLDS)]
    if of_network:
        advice = advise(networks_with(of_network), runtime.has_adapter)
        raise UsageError(f"faults: {runtime.name} does not support {', '.join(of_network)}: {advice}")
    if missing:
        reasons = {name: runtime.refusals.get(primitive, primitive.value) for name, primitive in missing.items()}
        raise UsageError(f"faults: {describe_refusal(reasons)}")


def require_rejections(runtime: Capabilities, faults: Collection[Fault]) -> None:
    """Raise UsageError if a partition must reset connections (`reject`) and the runtime cannot do that."""
    if not runtime.can_reset and any(fault.reject for fault in faults):
        raise UsageError(
            "faults: `reject` needs external servers, in simulated mode or with --network namespaces or proxies: "
            "choose one of these, or remove it"
        )
