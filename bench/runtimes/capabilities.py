"""Describes the features of a runtime, and rejects tests that need unsupported ones."""

import sys
from collections.abc import Callable, Collection, Mapping
from typing import Final

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.nemesis.family import FILE_ERRORS, PACKETS, RESOURCE_FAULTS, Family
from splitbrain.nemesis.fault import Fault

from ..definition.network_names import CAPTURING, FAULTS_BY_NETWORK, NETWORKS
from ..definition.test import Test

USE_LINUX_ADVICE: Final = "use Linux in a container, a virtual machine or WSL"
CONTAINER_COMMAND: Final = 'docker run -it -v "$PWD:/src" -w /src python:3.12 bash'
"""The manual's command for macOS (docs/install.md)."""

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
    unsupported_faults: Mapping[str, str] = {}
    """Other unsupported fault types and patterns, each with a reason and advice."""

    @property
    def can_reset(self) -> bool:
        """Whether it can refuse and reset the connections of external servers."""
        return self.has_adapter and "packets.reset" in self.packet_faults


def process_capabilities(test: Test) -> Capabilities:
    """Return the capabilities of a runtime whose servers are local or remote processes."""
    if test.world == "remote":
        return Capabilities(name="remote mode", networks=("loopback", "nftables"), needs_linux=True)
    carried = FAULTS_BY_NETWORK.get(test.network, ())
    return Capabilities(
        name=f"--network {test.network}", networks=NETWORKS, packet_faults=carried, needs_linux=True, is_local=True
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
    if (test.world == "remote") != (test.remote is not None):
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


def require_families(runtime: Capabilities, test: Test, families: Collection[str], advise: NetworkAdvice) -> None:
    """Raise UsageError unless the runtime has the packets, processes or programs that these fault types act on."""
    packets = [family for family in PACKETS if family in families and family not in runtime.packet_faults]
    if packets:
        advice = advise(networks_with(packets), runtime.has_adapter)
        raise UsageError(f"faults: {runtime.name} does not support {', '.join(packets)}: {advice}")

    processes = [family for family in RESOURCE_FAULTS if family in families]
    if processes and not runtime.is_local:
        raise UsageError(f"faults: {runtime.name} has no local processes: use --mode real for {', '.join(processes)}")
    # Python nodes can hold back their own messages. For external servers, the network must hold the data.
    if runtime.has_adapter and "links.hold" in families and "links.hold" not in runtime.packet_faults:
        advice = advise(networks_with(["links.hold"]), runtime.has_adapter)
        raise UsageError(f"faults: {runtime.name} does not support links.hold: {advice}")
    if "members" in families and not (runtime.has_adapter and runtime.is_local):
        raise UsageError(
            "faults: members applies only to external servers that Splitbrain starts on this machine: remove it"
        )
    if "upgrade" in families and not test.upgrade:
        raise UsageError("faults: upgrade needs two versions: pass --upgrade OLD:NEW")
    disks = [family for family in (*FILE_ERRORS, "power", "corruption") if family in families]
    if disks and not runtime.has_adapter:
        raise UsageError(f"faults: {', '.join(disks)} applies only to external servers: use the disk.* faults instead")


def require_rejections(runtime: Capabilities, faults: Collection[Fault]) -> None:
    """Raise UsageError if a partition must reset connections (`reject`) and the runtime cannot do that."""
    if not runtime.can_reset and any(fault.reject for fault in faults):
        raise UsageError(
            "faults: `reject` needs external servers, in simulated mode or with --network namespaces or proxies: "
            "choose one of these, or remove it"
        )


def reject_unsupported_faults(runtime: Capabilities, names: Collection[str]) -> None:
    """Raise UsageError for an unsupported fault type or pattern, listing all that share the first one's reason."""
    lacking = [name for name in runtime.unsupported_faults if name in names]
    if lacking:
        reason = runtime.unsupported_faults[lacking[0]]
        raise UsageError(
            f"faults: {', '.join(name for name in lacking if runtime.unsupported_faults[name] == reason)}: {reason}"
        )
