"""Opens an SSH connection to a host, and reports each failure in one line."""

import logging
import os
import socket
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import paramiko

from splitbrain.errors import UsageError
from splitbrain.systems.database import dial

from ...definition.hosts import SSH_PORT, Host, Remote
from .known_hosts import KnownHost, UntrustedError
from .login import Login, UnreadableKeyError
from .ssh_config import Route, route_to

MAX_JUMPS: Final = 8
CONNECT_TIMEOUT_SECONDS: Final = 10.0
"""Seconds that each step of a connection may take."""

logging.getLogger("paramiko").addHandler(logging.NullHandler())
logging.getLogger("paramiko").propagate = False


class Connection(paramiko.SSHClient):
    """An SSH connection. Closing it also closes its jump host connection, or kills its ProxyCommand."""

    jump: Connection | None = None
    proxy: subprocess.Popen[bytes] | None = None

    def close(self) -> None:
        with suppress(OSError, EOFError):  # the connection to the jump host has ended already
            super().close()
        if self.jump is not None:
            self.jump.close()
        if self.proxy is not None:
            self.proxy.kill()
            self.proxy.wait()


def connect(host: Host, remote: Remote, jumps: Sequence[Host] = (), depth: int = 0) -> Connection:
    """A connection to a host, through `jumps` or as `~/.ssh/config` says. Raises UsageError.

    The last jump host is connected recursively, through the ones before it. `depth` is 0 for the final destination.
    """
    route = route_to(host)
    client = Connection()
    known = _host_key_policy(remote, route) if remote.check else None
    client.set_missing_host_key_policy(known or _AcceptAnyKey())
    try:
        if jumps := jumps or route.jumps:
            if depth > MAX_JUMPS or jumps[-1] == host:
                raise UsageError("ProxyJump in ~/.ssh/config forms a cycle")
            client.jump = connect(jumps[-1], remote, jumps[:-1], depth + 1)
        end = _open(route, client)
    except (OSError, EOFError, UsageError, paramiko.SSHException) as error:
        client.close()
        reason = getattr(error, "strerror", None) or getattr(error, "text", None) or error
        through = f" through {jumps[-1]}" if jumps else ""
        raise UsageError(f"{host}: cannot be reached{through}: {reason}") from None

    # With --identity, the destination is not offered the other keys of ssh-agent. Jump hosts still are.
    login: Any = Login(route, remote.identity, only_identities=remote.identity is not None and depth == 0)
    try:
        client.connect(
            route.name,
            route.port,
            route.user,
            sock=end,
            transport_factory=None if known is None else known.transport,
            auth_strategy=login,
            timeout=CONNECT_TIMEOUT_SECONDS,
            banner_timeout=CONNECT_TIMEOUT_SECONDS,
            auth_timeout=CONNECT_TIMEOUT_SECONDS,
            channel_timeout=CONNECT_TIMEOUT_SECONDS,
        )
    except Exception as error:  # paramiko raises many exception types for bad keys, files and hosts.
        transport = client.get_transport()
        reason = _reason(error, remote, route, logging_in=transport is not None and transport.initial_kex_done)
        with suppress(OSError, EOFError):
            end.close()
        client.close()
        raise UsageError(f"{host}: {reason}") from None
    return client


def _open(route: Route, client: Connection) -> socket.socket | paramiko.Channel:
    """Open the byte stream that SSH runs over: a jump host's channel, a TCP connection, or a ProxyCommand."""
    if client.jump is not None and (transport := client.jump.get_transport()):
        return transport.open_channel(
            "direct-tcpip", (route.name, route.port), ("127.0.0.1", 0), timeout=CONNECT_TIMEOUT_SECONDS
        )
    if not route.command:
        return dial(route.name, route.port, CONNECT_TIMEOUT_SECONDS)
    parent_end, child_end = socket.socketpair()
    with child_end:  # as ssh does, by the user's shell
        command = [os.environ.get("SHELL") or "/bin/sh", "-c", f"exec {route.command}"]
        client.proxy = subprocess.Popen(
            command, stdin=child_end.fileno(), stdout=child_end.fileno(), stderr=subprocess.DEVNULL
        )
    return parent_end


def _host_key_policy(remote: Remote, route: Route) -> KnownHost:
    """The keys that the files of known hosts have for a host."""
    files = [*route.known_hosts, *route.global_known_hosts] if remote.known_hosts is None else [remote.known_hosts]
    lines = []
    for file in files:
        try:
            lines += Path(file).expanduser().read_text(encoding="utf-8", errors="replace").splitlines()
        except OSError as error:
            if remote.known_hosts is not None:
                raise UsageError(f"--known-hosts {file}: cannot be read: {error.strerror or error}") from None
    principal = route.key_alias or route.name
    name = principal if route.key_alias or route.port == SSH_PORT else f"[{route.name}]:{route.port}"
    if remote.known_hosts is not None:
        return KnownHost(name, principal, lines, files[0])
    own_file = route.known_hosts[0] if route.known_hosts else None
    return KnownHost(name, principal, lines, own_file, route.accepts_new_keys, route.accepts_changed_keys)


class _AcceptAnyKey(paramiko.MissingHostKeyPolicy):
    """Accepts any host key."""

    def missing_host_key(self, client: paramiko.SSHClient, hostname: str, key: paramiko.PKey) -> None:
        pass


def _reason(error: Exception, remote: Remote, route: Route, logging_in: bool) -> str:
    match error:
        case UntrustedError():
            return str(error)
        case UnreadableKeyError():
            return f"no key was accepted for {route.user}, and {error}"
        case FileNotFoundError():
            return f"--identity {remote.identity}: no such file"
        case TimeoutError() | EOFError() if not route.command:
            return f"no SSH response within {CONNECT_TIMEOUT_SECONDS:g} s"
        case _ if logging_in or isinstance(error, paramiko.AuthenticationException):
            return f"all keys were rejected for {route.user}: use ssh-add, --identity, or another user"
        case _ if route.command:
            return f"cannot be reached by its ProxyCommand: try `{route.command}`"
        case _:
            return f"SSH failed: {str(error).strip() or type(error).__name__}"
