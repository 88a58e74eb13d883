"""The cluster file of docs/how-to/your-cluster.md: real etcd on loopback, and stand-ins for systemd and kubectl."""

import os
import re
import select
import shlex
import signal
import socket
import socketserver
import subprocess
import threading
import time
import tomllib
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import yaml

PAGE = (Path(__file__).resolve().parents[2] / "docs/how-to/your-cluster.md").read_text()
STAND_IN = Path(__file__).with_name("stand_in.sh")
NAMES = ("etcd1", "etcd2", "etcd3")


@dataclass(frozen=True)
class Project:
    """`directory` has the user's files, and `services` those of the stand-ins."""

    directory: Path
    services: Path
    environment: dict[str, str]

    def faults(self) -> set[str]:
        """The families of the faults in force, as the kernel and the relays have them."""
        found = {"partition"} if any(self.services.glob("*.cut")) else set()
        for name in NAMES:
            try:
                stat = Path(f"/proc/{int((self.services / f'{name}.pid').read_text())}/stat").read_text()
            except OSError, ValueError:
                stat = ") Z "
            found |= {family for state, family in (("Z", "kill"), ("T", "pause")) if f") {state} " in stat}
        return found


def example(language: str) -> str:
    """The first block of the page in that language."""
    return str(re.findall(rf"```{language}\n(.*?)```", PAGE, re.DOTALL)[0])


def until(done: Callable[[], object], seconds: float = 0.02) -> None:
    """Wait for a condition, which is tried every so many seconds. The test's timeout ends a wait in vain."""
    while not done():
        time.sleep(seconds)


def own_address(number: int) -> str:
    """A loopback address that no other process of the tests uses."""
    high, low = divmod(os.getpid() % 0x4000, 256)
    return f"127.{128 + high}.{low}.{number}"


@contextmanager
def project(directory: Path, etcd: str) -> Iterator[Project]:
    """The example's files in `directory`, with its services running."""
    services = directory / "services"
    services.mkdir()
    for tool in ("kubectl", "systemctl", "journalctl", "../cut.sh", "../mend.sh"):
        (services / tool).write_bytes(STAND_IN.read_bytes())
        (services / tool).chmod(0o755)
    description = example("toml").replace("127.0.0.1", own_address(9))
    (directory / "cluster.toml").write_text(description)
    for_clients = tomllib.loads(description)["nodes"]
    addresses = {name: own_address(number) for number, name in enumerate(NAMES, 1)}
    environment = {**os.environ, "SERVICES": str(services), "PATH": f"{services}:{os.environ['PATH']}"}
    with ExitStack() as stack:
        for name, service in yaml.safe_load(example("yaml"))["services"].items():
            variables = shlex.join(f"{key}={value}" for key, value in service["environment"].items())
            line = f"exec env {variables} {service['command'].replace('etcd', shlex.quote(etcd), 1)}"
            line = re.sub(r"(0\.0\.0\.0|etcd\d):2379", for_clients[name], line)
            line = line.replace("0.0.0.0:2380", f"{addresses[name]}:12380")
            line = re.sub(r"(?<=//)etcd\d", lambda found: addresses[found[0]], line)
            (services / f"{name}.run").write_text(f'exec 9<"$0"; flock 9; {line}\n')  # locked until it has ended
            relay = stack.enter_context(_Relay(name, addresses, services))
            threading.Thread(target=relay.serve_forever, daemon=True).start()
            stack.callback(relay.shutdown)
        stack.callback(_kill_services, services)
        subprocess.run([services / "systemctl", "up"], env=environment, check=True)
        yield Project(directory, services, environment)


def _kill_services(services: Path) -> None:
    for file in services.glob("*.pid"):
        with suppress(ProcessLookupError):
            os.kill(int(file.read_text()), signal.SIGKILL)


class _Relay(socketserver.ThreadingTCPServer):
    """Passes the traffic of other members to one member. A cut ends a connection, whose sender is in its headers."""

    allow_reuse_address = daemon_threads = True

    def __init__(self, name: str, addresses: dict[str, str], services: Path) -> None:
        super().__init__((addresses[name], 2380), socketserver.BaseRequestHandler)
        self._name, self._addresses, self._services = name, addresses, services

    def finish_request(self, request: object, client_address: object) -> None:
        assert isinstance(request, socket.socket)
        with suppress(OSError), socket.create_connection((self._addresses[self._name], 12380)) as member:
            sender = ""
            while True:
                source = select.select([request, member], [], [])[0][0]
                data = source.recv(1 << 16)
                sender = sender or next((n for n, at in self._addresses.items() if f"//{at}:".encode() in data), "")
                link = f"{sender}-{self._name}" if source is request else f"{self._name}-{sender}"
                if not data or (self._services / f"{link}.cut").exists():
                    return
                target = member if source is request else request
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                target.sendall(data)
