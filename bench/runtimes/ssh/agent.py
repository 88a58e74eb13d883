"""The program that runs on each host. It starts, pauses and kills server processes, and forwards their frames.

    python agent.py

It runs in the directory that it was uploaded to, reads commands as JSON Lines from stdin, and replies on stdout. When
the connection ends, it kills all servers and removes the directory. It is a single file in Python 3.7 syntax, so that
it can report missing requirements even on an old host.

agent_connection.py is the other side. `{"do": "pause", "id": "a", "n": 7}` calls `do_pause(id="a")`, and gets the
response `{"n": 7, "value": null}`. A command without `n` gets none. `CODE` holds Splitbrain with its dependencies,
and `BUNDLE` the user's project.
"""

from __future__ import annotations

import base64
import contextlib
import fcntl
import glob
import hashlib
import importlib.util
import json
import os
import select
import selectors
import shutil
import signal
import socket
import subprocess
import sys
import time
import zipfile
from types import FrameType
from typing import Any

MIN_PYTHON = (3, 15)
IDLE_TIMEOUT_SECONDS = 30.0
"""The agent exits after this many seconds without input. Splitbrain sends a heartbeat every two seconds."""
STALE_AFTER_SECONDS = 600.0
"""The age in seconds at which a dead agent's directory is removed."""
MAX_READ_BYTES = 1 << 16
CODE, ARCHIVE, LOCK = "code", "code.zip", "lock"
LIBRARY_FOLDER = "site-packages"
"""The folder of the dependencies, in `CODE`."""
BUNDLE, BUNDLE_ARCHIVE = "bundle", "bundle.zip"
MAX_CACHED_BUNDLES = 4
TIMEOUT_SECONDS = 10.0
"""Seconds to wait for nft, which normally takes milliseconds, or for a child to clean up."""
EXIT_TIMEOUT_SECONDS = 2.0
"""Seconds that a child may take to exit after it has closed its socket. Heartbeats are not answered meanwhile."""


class Child:
    """A server's process and the socket to it. If it `tidies`, it kills its own children when the socket closes."""

    def __init__(self, process: subprocess.Popen[bytes], line: socket.socket, tidies: bool) -> None:
        self.tidies = tidies
        self.process = process
        self.line = line
        self.unsent = bytearray()


class Agent:
    """The agent whose directory is the current one."""

    def __init__(self) -> None:
        self.children: dict[str, Child] = {}
        self.selector = selectors.DefaultSelector()
        self.selector.register(0, selectors.EVENT_READ, None)
        self.buffer = bytearray()
        self.firewall: Firewall | None = None
        self.import_path = [os.path.abspath(CODE)]
        self.last_input_at = time.monotonic()

    def run(self) -> None:
        """Serve commands until stdin closes or stays silent for too long."""
        while time.monotonic() - self.last_input_at < IDLE_TIMEOUT_SECONDS:
            for key, events in self.selector.select(1.0):
                if key.data is None:  # stdin; a child's socket has its name here
                    data = os.read(0, MAX_READ_BYTES)
                    if not data:
                        return
                    self.handle_input(data)
                elif key.data in self.children:
                    self.serve(key.data, events)

    def close(self) -> None:
        """End all that was started."""
        for child in self.children.values():
            if child.tidies:
                child.line.close()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    child.process.wait(TIMEOUT_SECONDS)
            kill_group(child.process)
        if self.firewall is not None:
            self.firewall.close()

    def handle_input(self, data: bytes) -> None:
        self.last_input_at = time.monotonic()
        self.buffer += data
        *lines, rest = self.buffer.split(b"\n")
        self.buffer = bytearray(rest)
        for line in lines:
            command = json.loads(line.decode())
            verb, number = command.pop("do"), command.pop("n", None)
            try:
                value = getattr(self, "do_" + verb)(**command)
            except OSError as error:
                value = {"error": str(error)}
            if number is not None:
                send({"n": number, "value": value})

    def serve(self, name: str, events: int) -> None:
        """Send a server its queued input, and forward its output."""
        child = self.children[name]
        if events & selectors.EVENT_WRITE:
            self.flush(name, child)
        if events & selectors.EVENT_READ:
            try:
                data = child.line.recv(MAX_READ_BYTES)
            except OSError:
                data = b""
            if data:
                send({"id": name, "data": base64.b64encode(data).decode()})
            else:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    child.process.wait(EXIT_TIMEOUT_SECONDS)  # It may still be writing a traceback.
                self.end_child(name)

    def flush(self, name: str, child: Child) -> None:
        try:
            sent = child.line.send(child.unsent)
        except BlockingIOError:
            sent = 0
        except OSError:
            sent = len(child.unsent)  # The child is gone, so discard its input.
        del child.unsent[:sent]
        events = selectors.EVENT_READ | (selectors.EVENT_WRITE if child.unsent else 0)
        self.selector.modify(child.line, events, name)

    def end_child(self, name: str) -> None:
        """Close a server's socket, kill its process group, and report its exit code."""
        child = self.children.pop(name, None)
        if child is not None:
            self.selector.unregister(child.line)
            child.line.close()
            send({"id": name, "code": kill_group(child.process)})

    # Commands

    def do_clock(self) -> int:
        return time.monotonic_ns()

    def do_unpack(self, digest: str, directory: str, import_path: list[str]) -> bool:
        """Unpack the bundle with this hash, which was uploaded now or is cached. False if there is none."""
        cached = os.path.join(bundle_cache(), digest + ".zip")
        if os.path.exists(BUNDLE_ARCHIVE):
            # A move may be a copy. The rename after it is atomic, so other agents never see half a file.
            os.replace(shutil.move(BUNDLE_ARCHIVE, f"{cached}.{os.getpid()}"), cached)
        if not os.path.exists(cached):
            return False

        with open(cached, "rb") as file:
            if hashlib.file_digest(file, "sha256").hexdigest() != digest:
                return False
            with zipfile.ZipFile(file) as archive:
                for entry in archive.infolist():
                    # its Unix permissions
                    os.chmod(archive.extract(entry, BUNDLE), (entry.external_attr >> 16) & 0o777)

        with contextlib.suppress(OSError):  # Another agent may be removing them too.
            os.utime(cached)
            oldest_first = sorted(glob.glob(os.path.join(bundle_cache(), "*.zip")), key=os.path.getmtime)
            for old in oldest_first[:-MAX_CACHED_BUNDLES]:
                os.unlink(old)

        directory = os.path.abspath(os.path.join(BUNDLE, directory))
        os.makedirs(directory, exist_ok=True)
        self.import_path += [os.path.normpath(os.path.join(directory, path)) for path in import_path]
        return True

    def do_spawn(self, id: str, module: str, log: str, tidies: bool = False, directory: str = ".") -> None:
        parent_end, child_end = socket.socketpair()
        os.makedirs("logs", exist_ok=True)
        # The child adds the project's folders once it has imported Splitbrain (splitbrain/support/module_path.py).
        folders = os.pathsep.join([*self.import_path, os.path.abspath(directory)])
        environment = {
            **os.environ,
            "PYTHONPATH": os.path.abspath(CODE),
            "SPLITBRAIN_MODULE_PATH": folders,
            "SPLITBRAIN_LIBRARIES": os.path.abspath(os.path.join(CODE, LIBRARY_FOLDER)),
        }
        with child_end, open(os.path.join("logs", log), "ab") as output:
            process = subprocess.Popen(
                [sys.executable, "-P", "-m", module, str(child_end.fileno())],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                pass_fds=[child_end.fileno()],
                start_new_session=True,
                cwd=directory,
                env=environment,
            )
        parent_end.setblocking(False)
        self.children[id] = Child(process, parent_end, tidies)
        self.selector.register(parent_end, selectors.EVENT_READ, id)

    def do_data(self, id: str, data: str) -> None:
        child = self.children.get(id)
        if child is not None:
            child.unsent += base64.b64decode(data)
            self.flush(id, child)

    def do_kill(self, id: str) -> None:
        self.end_child(id)

    def do_pause(self, id: str) -> None:
        child = self.children.get(id)
        if child is not None:
            child.process.send_signal(signal.SIGSTOP)
            if child.process.returncode is not None:  # It had exited, and `send_signal` has reaped it.
                return
            # Wait until it has stopped. WNOWAIT leaves an exit status for `kill_group` to collect.
            os.waitid(os.P_PID, child.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def do_resume(self, id: str) -> None:
        child = self.children.get(id)
        if child is not None:
            child.process.send_signal(signal.SIGCONT)

    def do_firewall(self) -> None:
        _, port = ssh_endpoint()
        self.firewall = Firewall(port)

    def do_cut(self, cuts: list[list[str]]) -> None:
        assert self.firewall is not None
        self.firewall.cut(cuts)

    def do_counts(self) -> dict[str, int]:
        assert self.firewall is not None
        return self.firewall.counts()


class Firewall:
    """nftables rules that drop TCP traffic from selected hosts, except for SSH.

    The nft process owns their table, so the kernel removes them however that process exits.
    """

    def __init__(self, ssh_port: int) -> None:
        self.ssh_port = ssh_port
        self.table = f"inet splitbrain{os.getpid()}"
        self.buffer = bytearray()
        nft = shutil.which("nft", path=os.environ.get("PATH", "") + ":/usr/sbin:/sbin")
        if nft is None:
            raise OSError("nft is not installed (Debian: nftables)")

        sudo = [] if os.geteuid() == 0 else ["sudo", "-n"]
        if sudo and (not shutil.which("sudo") or subprocess.run([*sudo, nft, "-v"], capture_output=True).returncode):
            raise OSError(f"the user is not root, and `sudo -n {nft}` is refused: allow it with NOPASSWD in sudoers")
        self.nft = subprocess.Popen(
            [*sudo, nft, "-j", "-i"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=dict(os.environ, TERM="dumb"),  # sudo would set a type that nft complains about
        )
        self.send(f"add table {self.table} {{ flags owner; }}")
        self.send(f"add chain {self.table} cuts {{ type filter hook input priority -10; policy accept; }}")
        self.counts()  # waits for nft, and raises its errors

    def cut(self, cuts: list[list[str]]) -> None:
        """Replace the rules with one for each [fault id, source address] in `cuts`."""
        commands = [f"add counter {self.table} u{unit}" for unit, _ in cuts] + [f"flush chain {self.table} cuts"]
        # Two rules, because nft 1.0.6 merges `dport != 22 sport != 22` into one comparison, which SSH matches too.
        commands += [f"add rule {self.table} cuts tcp {end} {self.ssh_port} accept" for end in ("dport", "sport")]
        for unit, address in cuts:
            match = f"ip saddr {address} meta l4proto tcp"
            commands.append(f"add rule {self.table} cuts {match} counter name u{unit} drop")
        self.send("; ".join(commands))
        self.counts()

    def counts(self) -> dict[str, int]:
        """Return the dropped packets per fault id. Raises OSError if this or an earlier nft command failed."""
        self.send(f"list counters table {self.table}")
        assert self.nft.stdout is not None
        errors: list[str] = []
        while True:
            while b"\n" not in self.buffer:
                if not select.select([self.nft.stdout], [], [], TIMEOUT_SECONDS)[0]:
                    raise OSError("nft is not responding")
                data = os.read(self.nft.stdout.fileno(), MAX_READ_BYTES)
                if not data:
                    raise OSError(f"nft exited: {' '.join(errors)}")
                self.buffer += data
            line, _, self.buffer = self.buffer.partition(b"\n")
            if line.startswith(b"{"):
                break
            errors.append(line.decode(errors="replace").strip())
        if errors:
            raise OSError(f"nft: {errors[0]}")
        counters = [entry["counter"] for entry in json.loads(line.decode())["nftables"] if "counter" in entry]
        return {entry["name"][1:]: entry["packets"] for entry in counters}  # Counter "u3" belongs to fault 3.

    def send(self, command: str) -> None:
        assert self.nft.stdin is not None
        self.nft.stdin.write(command.encode() + b"\n")
        self.nft.stdin.flush()

    def close(self) -> None:
        """Remove the rules."""
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            self.nft.communicate(timeout=TIMEOUT_SECONDS)  # it ends with its input; under sudo it cannot be killed


def kill_group(process: subprocess.Popen[bytes]) -> int:
    """Kill a process with all that it started, and wait for it; returns its code."""
    with contextlib.suppress(OSError):
        os.killpg(process.pid, signal.SIGKILL)
    return process.wait()


def send(message: dict[str, Any]) -> None:
    """Send a line to the bench."""
    data = memoryview(json.dumps(message).encode() + b"\n")
    while data:
        data = data[os.write(1, data) :]


def missing_requirement() -> str:
    """Describe a missing requirement of this host and its fix, or return "". The code must have been unpacked."""
    if sys.version_info < MIN_PYTHON:
        version, oldest = ".".join(map(str, sys.version_info[:3])), ".".join(map(str, MIN_PYTHON))
        return f"{sys.executable} is Python {version}: select {oldest} or later with --remote-python"
    return "" if select_msgspec() else missing_msgspec()


def select_msgspec() -> bool:
    """Use the uploaded msgspec if it loads, and otherwise the host's own. Return False if there is none."""
    libraries = os.path.abspath(os.path.join(CODE, LIBRARY_FOLDER))
    sys.path.insert(0, libraries)
    try:
        importlib.import_module("msgspec")
    except ImportError:
        shutil.rmtree(os.path.join(libraries, "msgspec"))
        importlib.invalidate_caches()
        return importlib.util.find_spec("msgspec") is not None
    return True


def missing_msgspec() -> str:
    """Explain why the uploaded msgspec does not load. Debian and Ubuntu allow `pip install` only in a venv."""
    venv = "~/splitbrain-venv"
    install = (
        f"run `{sys.executable} -m venv {venv} && {venv}/bin/pip install msgspec` on that host "
        f"(Debian and Ubuntu need python3-venv), and pass --remote-python '{venv}/bin/python'"
    )
    if os.statvfs(CODE).f_flag & os.ST_NOEXEC:
        folder = os.path.dirname(os.getcwd())
        return f"{folder} is mounted noexec, so the uploaded msgspec cannot load: remount it with exec, or {install}"
    python = f"its Python {sys.version_info.major}.{sys.version_info.minor}"
    return f"{python} cannot load the uploaded msgspec, which is compiled for your Python and platform: {install}"


def ssh_endpoint() -> tuple[str, int]:
    """Return the address and port at which this host accepted the connection."""
    # SSH_CONNECTION is "client-address client-port server-address server-port".
    fields = os.environ.get("SSH_CONNECTION", "").split()
    if len(fields) < 4 or fields[2] == "UNKNOWN":  # A ProxyCommand may run `sshd -i` without a network.
        return "", 0
    return fields[2], int(fields[3])


def bundle_cache() -> str:
    """Return a private cache folder that outlives the agent. If it is not private, return the agent's directory."""
    path = os.path.join(os.path.dirname(os.getcwd()), f"splitbrain-bundles-{os.getuid()}")
    with contextlib.suppress(FileExistsError):
        os.mkdir(path, 0o700)
    status = os.lstat(path)
    return path if status.st_uid == os.getuid() and not status.st_mode & 0o077 else os.getcwd()


def remove_stale_directories(own_directory: str) -> None:
    """Remove the directories of killed agents."""
    for other in glob.glob(os.path.join(os.path.dirname(own_directory), "splitbrain-agent-*")):
        try:
            status = os.lstat(other)
            if (
                other == own_directory
                or status.st_uid != os.getuid()
                or time.time() - status.st_mtime < STALE_AFTER_SECONDS
            ):
                continue
            with open(os.path.join(other, LOCK), "a") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                shutil.rmtree(other, ignore_errors=True)
        except OSError:
            continue  # Its agent is alive, or it belongs to another user.


def stop(number: int, frame: FrameType | None) -> None:
    raise SystemExit


def main() -> None:
    """Run the agent in this file's directory."""
    directory = os.path.dirname(os.path.abspath(__file__))
    os.chdir(directory)
    for number in (signal.SIGHUP, signal.SIGTERM, signal.SIGINT):
        signal.signal(number, stop)

    agent = Agent()
    lock = os.open(LOCK, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tells other agents that this directory is in use
        remove_stale_directories(directory)
        with zipfile.ZipFile(ARCHIVE) as archive:
            archive.extractall(CODE)
        os.unlink(ARCHIVE)
        reason = missing_requirement()
        if reason:
            send({"lacks": reason})
            return
        address, port = ssh_endpoint()
        send({"pid": os.getpid(), "address": address, "port": port})
        agent.run()
    except BrokenPipeError:
        pass  # the bench is gone
    finally:
        agent.close()
        shutil.rmtree(directory, ignore_errors=True)


if __name__ == "__main__":
    main()
