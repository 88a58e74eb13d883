"""The networks that connect local processes: the loopback interface, proxies, or namespaces.

With proxies, Python nodes are told the proxy's port (`route`). *External* servers are other programs: their `connect`
calls are intercepted and redirected (`relay`).
"""

import shutil
import socket
import subprocess
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final, Protocol

from splitbrain.errors import UsageError
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Fault

from ....definition.network_names import FAULTS_BY_NETWORK
from ...permission_hints import namespace_remedy, proxy_remedy
from .framing import LOOPBACK, SocketAddress, new_socket
from .helper_client import NetworkHelper
from .link import FaultyNetwork
from .nft import PROBE_RULESET
from .proxy_probe import proxy_obstacle


@dataclass(frozen=True)
class NetworkKind:
    """A kind of namespace network, with its requirements.

    `tools` are the required programs, `probe` is a shell command that must succeed in a new namespace, and `module` is
    run by the helper process.
    """

    name: str
    tools: Sequence[str]
    packages: str  # The Debian packages that provide `tools`.
    probe: str
    module: str


SWITCHED: Final = NetworkKind(
    name="namespaces",
    tools=("ip", "unshare", "nsenter"),
    packages="iproute2, util-linux",
    probe="ip link add one type veth peer name two",
    module=f"{__package__}.switch",
)
BRIDGED: Final = NetworkKind(
    name="nftables",
    tools=("ip", "unshare", "nsenter", "nft"),
    packages="iproute2, util-linux, nftables",
    probe=f"{SWITCHED.probe} && ip link add three type bridge && nft '{PROBE_RULESET}'",
    module=f"{__package__}.bridge",
)
KINDS: Final = {kind.name: kind for kind in (SWITCHED, BRIDGED)}
PREFERRED: Final = ("namespaces", "nftables", "loopback")
"""The candidates for `auto`, which selects the first one that works on this machine."""
PREFERRED_FOR_EXTERNAL: Final = ("namespaces", "nftables", "proxies", "loopback")
"""The same for external servers, which cannot be partitioned on the loopback interface."""
UNSHARE_PREFIXES: Sequence[Sequence[str]] = (("unshare", "--net"), ("unshare", "--user", "--map-root-user", "--net"))
"""Command prefixes that create a network namespace: as root, or unprivileged through a user namespace."""


class Network(FaultyNetwork, Protocol):
    """A network of nodes, on this machine or on remote hosts.

    The network applies the families in `packet_faults` to packets. The nodes apply other link faults to messages.
    """

    packet_faults: frozenset[Family]

    def prefix(self, node: str) -> Sequence[str]:
        """Return the command prefix that runs a program in the node's network."""
        ...

    def address(self, node: str) -> str:
        """The address of a node."""
        ...

    def route(self, src: str, dst: str, endpoint: SocketAddress) -> SocketAddress:
        """The address and port at which `src` reaches `dst`, which listens at `endpoint`."""
        ...

    def new_socket(self, node: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        """Create a TCP or UDP socket in the network of a node that runs in Splitbrain's own process."""
        ...

    def carries(self, src: str, dst: str) -> bool:
        """Return whether the network applies its `packet_faults` between these two nodes."""
        ...


class Loopback:
    """This machine's loopback interface, which supports no faults."""

    packet_faults = FAULTS_BY_NETWORK["loopback"]

    def prefix(self, node: str) -> Sequence[str]:
        return ()

    def address(self, node: str) -> str:
        return LOOPBACK

    def route(self, src: str, dst: str, endpoint: SocketAddress) -> SocketAddress:
        return endpoint

    def new_socket(self, node: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        return new_socket(kind)

    def carries(self, src: str, dst: str) -> bool:
        return False

    def cut(self, src: str, dst: str, unit: int) -> None:
        raise NotImplementedError("the loopback interface cannot be cut")

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        raise NotImplementedError("the loopback interface cannot be disturbed")

    def restore(self, src: str, dst: str, unit: int) -> None:
        pass

    def take_counts(self) -> Mapping[int, int]:
        return {}

    def close(self) -> None:
        pass


class _HelperNetwork:
    """A network whose faults are applied by a helper process (helper_process.py)."""

    def __init__(self, helper: NetworkHelper) -> None:
        self._helper = helper

    def carries(self, src: str, dst: str) -> bool:
        return True

    def cut(self, src: str, dst: str, unit: int) -> None:
        self._helper.request("cut", src, dst, unit)

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        self._helper.request("disturb", src, dst, fault)

    def restore(self, src: str, dst: str, unit: int) -> None:
        self._helper.request("restore", src, dst, unit)

    def take_counts(self) -> Mapping[int, int]:
        counts: dict[int, int] = self._helper.request("take_counts")
        return counts

    def close(self) -> None:
        self._helper.close()


class Namespaces(_HelperNetwork):
    """A namespace for each node, connected by a helper process of one of the `KINDS`.

    Needs root or unprivileged user namespaces. `own` is called with the helper's pid. If the kind supports it, `seed`
    determines the packet faults, and delivered packets are written to `capture`. Raises UsageError if this machine
    cannot create the network.
    """

    def __init__(
        self,
        nodes: Sequence[str],
        own: Callable[[int], None],
        seed: int = 0,
        capture: Path | None = None,
        kind: NetworkKind = SWITCHED,
    ) -> None:
        self.packet_faults = FAULTS_BY_NETWORK[kind.name]
        self._unshare_prefix, reason = _find_unshare_prefix(kind)
        if reason:
            raise _unavailable(kind.name, reason, external=False)
        file = None if capture is None else str(capture.absolute())
        super().__init__(NetworkHelper(kind.name, self._unshare_prefix, kind.module, own, tuple(nodes), seed, file))
        self._locations: dict[str, tuple[str, str]] = self._helper.locations
        """Each node's address, and the path of its network namespace."""

    def prefix(self, node: str) -> Sequence[str]:
        users = ["--preserve-credentials", f"--user=/proc/{self._helper.process.pid}/ns/user"]
        users = users if "--user" in self._unshare_prefix else []
        return ("nsenter", *users, f"--net={self._locations[node][1]}", "--")

    def files(self, node: str) -> Sequence[str]:
        """The files of the namespaces that a process enters, in this order, to be where the node is."""
        users = [f"/proc/{self._helper.process.pid}/ns/user"] if "--user" in self._unshare_prefix else []
        return (*users, self._locations[node][1])

    def address(self, node: str) -> str:
        return self._locations[node][0]

    def route(self, src: str, dst: str, endpoint: SocketAddress) -> SocketAddress:
        return endpoint

    def new_socket(self, node: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        return self._helper.new_socket(node, kind)


class Proxies(_HelperNetwork):
    """The loopback interface, with a proxy for each direction between two nodes (proxies.py). Needs no privileges.

    `own` is called with the pid of the proxy process. `seed` seeds the faults.
    """

    packet_faults = FAULTS_BY_NETWORK["proxies"]

    def __init__(self, nodes: Sequence[str], own: Callable[[int], None], seed: int = 0) -> None:
        super().__init__(NetworkHelper("proxies", (), f"{__package__}.proxies", own, tuple(nodes), seed))
        self._ports: dict[tuple[str, str], int] = self._helper.locations
        self._targets: dict[str, SocketAddress] = {}
        self._relays: dict[tuple[str, SocketAddress], SocketAddress] = {}

    def relay(self, src: str, addresses: Mapping[str, str], endpoint: SocketAddress) -> SocketAddress:
        """Return the address that `src` must use to reach `endpoint`: a proxy if that is on another server."""
        dst = next((name for name, address in addresses.items() if address == endpoint[0]), src)
        if dst == src or not src:
            return endpoint
        if (src, endpoint) not in self._relays:
            self._relays[src, endpoint] = self._helper.request("relay", src, dst, endpoint)
        return self._relays[src, endpoint]

    def prefix(self, node: str) -> Sequence[str]:
        return ()

    def address(self, node: str) -> str:
        return LOOPBACK

    def route(self, src: str, dst: str, endpoint: SocketAddress) -> SocketAddress:
        if src == dst or not endpoint[1]:  # Port 0 means that `dst` is not listening.
            return endpoint
        if self._targets.get(dst) != endpoint:  # A restarted node may listen at a new port.
            self._targets[dst] = endpoint
            self._helper.request("target", dst, endpoint)
        return LOOPBACK, self._ports[src, dst]

    def new_socket(self, node: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        return new_socket(kind)


def missing(name: str = SWITCHED.name, *, external: bool = False) -> str:
    """Return why the named network is unavailable on this machine, or "" if it is available.

    Python nodes connect to their proxies directly, but the connections of `external` servers must be redirected.
    """
    if name == "proxies" and external:
        return proxy_obstacle()
    return _find_unshare_prefix(KINDS[name])[1] if name in KINDS else ""


def best(*, external: bool = False) -> str:
    """Probe this machine, and return the name of its best available network."""
    candidates = PREFERRED_FOR_EXTERNAL if external else PREFERRED
    return next(name for name in candidates if not missing(name, external=external))


def enabling_step(name: str) -> str:
    """Return the step that makes a `missing` network available, as a clause."""
    if name == "proxies":
        return proxy_remedy()
    kind = KINDS[name]
    if not all(map(shutil.which, kind.tools)):
        return f"install {kind.packages}"
    has_namespaces = any(_probe(*prefix, "true").returncode == 0 for prefix in UNSHARE_PREFIXES)
    return "use a kernel with veth, bridge and nftables support" if has_namespaces else namespace_remedy()


def require_for_external_servers(name: str) -> None:
    """Raises UsageError if this machine cannot connect external servers with this network."""
    if reason := missing(name, external=True):
        raise _unavailable(name, reason, external=True)


def network_of(
    name: str, nodes: Sequence[str], own: Callable[[int], None], seed: int = 0, capture: Path | None = None
) -> Network:
    """The network of that name, one of NETWORKS, ready for these nodes. See `Namespaces` for the rest."""
    if name in KINDS:
        return Namespaces(nodes, own, seed, capture, KINDS[name])
    return Proxies(nodes, own, seed) if name == "proxies" else Loopback()


def _unavailable(name: str, reason: str, *, external: bool) -> UsageError:
    other = best(external=external)
    limit = ", which has no partitions" if external and other == "loopback" else ""
    advice = f"{enabling_step(name)}; or use --network {other}{limit}"
    return UsageError(f"--network {name} is unavailable: {reason}: {advice}")


def _find_unshare_prefix(kind: NetworkKind) -> tuple[Sequence[str], str]:
    """Return (the first working one of `UNSHARE_PREFIXES`, ""), or ((), the reason why none works)."""
    absent = [tool for tool in kind.tools if shutil.which(tool) is None]
    if absent:
        return (), f"{', '.join(absent)} not found (Debian: {kind.packages})"
    reason = ""
    for prefix in UNSHARE_PREFIXES:
        result = _probe(*prefix, "sh", "-c", kind.probe)
        if result.returncode == 0:
            return prefix, ""
        reason = result.stderr.strip().partition("\n")[0] or f"{prefix[0]} failed"
    return (), reason


@cache
def _probe(*command: str) -> subprocess.CompletedProcess[str]:
    """Run a probe once per process. It creates a namespace, and each `Test` of an external system needs its result."""
    return subprocess.run(command, capture_output=True, text=True)
