"""Finds the real name, user, port and keys of a host, and the way to it.

`ssh -G` prints them as ssh understands its configuration. Without ssh, only plain `Host` sections are read.
"""

import getpass
import hashlib
import os
import pwd
import re
import shlex
import shutil
import socket
import subprocess
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import UsageError

from ...definition.hosts import SSH_PORT, Host, parse_host

CONFIG: Final = "~/.ssh/config"
TIMEOUT_SECONDS: Final = 30.0
"""Seconds that `ssh -G` may take. It runs the commands of `Match exec`."""
SSH_ONLY_KEYWORDS: Final = ("include", "match", "canonicalizehostname")
"""The keywords that only ssh can follow."""
PROXY_KEYWORDS: Final = {"proxycommand", "proxyjump"}
"""The first of them that applies to a host counts, even if it is `none`."""

Settings = dict[str, list[str]]
"""The values of each keyword in lower case."""


@dataclass(frozen=True)
class Route:
    """How a host is reached: directly, through the hosts `jumps` in turn, or through a proxy `command`."""

    name: str
    port: int
    user: str
    identities: list[str]
    known_hosts: list[str]
    """The user's files with the keys of hosts. New keys are added to the first, if there is one."""
    global_known_hosts: list[str]
    key_alias: str | None
    jumps: list[Host]
    command: str | None
    certificates: list[str]
    agent: str | None
    """The path of ssh-agent's socket."""
    identities_only: bool
    accepts_new_keys: bool
    accepts_changed_keys: bool


def route_to(host: Host) -> Route:
    """The host's entry in the configuration. A user or a port in `host` comes first. Raises UsageError."""
    settings = _from_ssh(host) if shutil.which("ssh") else _from_file(host)
    # As in ssh, a keyword's first value wins, and "none" turns it off.
    first = {keyword: values[0] for keyword, values in settings.items() if values[0] != "none"}
    name = first.get("hostname", "%h").replace("%h", host.name).lower()
    port = first.get("port", str(SSH_PORT))
    user = first.get("user") or getpass.getuser()
    if not port.isdecimal():
        raise UsageError(f"{CONFIG} cannot be used: the port of {host.name} is {port!r}, not a number")

    # The values of %h, %p and so on (TOKENS in ssh_config(5)).
    tokens = {"h": name, "p": port, "r": user, "n": host.name, "k": first.get("hostkeyalias", host.name)}
    tokens |= _local_tokens(tokens)
    jumps = _expanded(first.get("proxyjump", ""), tokens).split(",")
    identities = _paths((entry for entry in settings.get("identityfile", ()) if entry != "none"), tokens)
    is_unchecked = first.get("stricthostkeychecking", "").lower() in ("no", "off", "false")
    return Route(
        name=name,
        port=int(port),
        user=user,
        identities=[path for path in identities if os.path.isfile(path) or os.path.isfile(f"{path}.pub")],
        known_hosts=_path_list(settings.get("userknownhostsfile", ["~/.ssh/known_hosts"])[0], tokens),
        global_known_hosts=_path_list(first.get("globalknownhostsfile", "none"), tokens),
        key_alias=first.get("hostkeyalias"),
        jumps=[_jump_host(entry.strip().removeprefix("ssh://")) for entry in jumps if entry],
        certificates=_paths(settings.get("certificatefile", ()), tokens),
        agent=_agent(settings.get("identityagent", ["SSH_AUTH_SOCK"])[0], tokens),
        identities_only=first.get("identitiesonly", "").lower() in ("yes", "true"),
        accepts_new_keys=is_unchecked or first.get("stricthostkeychecking") == "accept-new",
        accepts_changed_keys=is_unchecked,
        command=_expanded(first.get("proxycommand", ""), tokens) or None,
    )


def matches(name: str, patterns: Iterable[str]) -> bool:
    """Whether a name fits one of ssh's patterns with `*` and `?`, and none of the patterns that begin with `!`."""
    fitting = [
        pattern
        for pattern in patterns
        if re.fullmatch(re.escape(pattern.removeprefix("!")).replace(r"\*", ".*").replace(r"\?", "."), name)
    ]
    return bool(fitting) and not any(pattern.startswith("!") for pattern in fitting)


def _agent(setting: str, tokens: Mapping[str, str]) -> str | None:
    if setting == "SSH_AUTH_SOCK":
        return os.environ.get(setting)
    return None if setting == "none" else _paths([setting], tokens)[0]


def _jump_host(text: str) -> Host:
    """Parse a `ProxyJump` host, whose address may be in brackets, as in `me@[::1]:2222`."""
    found = re.search(r"\[(.+)\]", text)
    return replace(parse_host(text.replace(found[0], "host")), name=found[1]) if found else parse_host(text)


def _local_tokens(tokens: Mapping[str, str]) -> dict[str, str]:
    """The tokens of ssh_config(5) that name this machine and the whole connection."""
    machine = socket.gethostname()
    connection = "".join((machine, tokens["h"], tokens["p"], tokens["r"])).encode()
    return {"l": machine, "L": machine.partition(".")[0], "C": hashlib.sha1(connection).hexdigest()}


def _from_ssh(host: Host) -> Settings:
    """The settings that ssh would use. It connects to nothing."""
    command = ["ssh", "-G", "-T", "-o", "IdentityFile=none"]  # so that it lists no default keys
    if host.has_port:
        command += ["-p", str(host.port)]
    if host.user:
        command += ["-l", host.user]

    home = os.path.expanduser("~")
    registered = _registered_home()
    if home != registered:  # ssh does not look at HOME
        config = os.path.expanduser(CONFIG)
        command += ["-F", config if os.path.exists(config) else os.devnull]

    try:
        done = subprocess.run(
            [*command, "--", host.name], stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_SECONDS
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise UsageError(f"{CONFIG} cannot be used: {error}") from None
    if done.returncode:
        reason = os.fsdecode(done.stderr).strip().splitlines() or [f"ssh -G exited with code {done.returncode}"]
        raise UsageError(f"{CONFIG} cannot be used for {host}: {reason[0]}")

    settings: Settings = {}
    for line in os.fsdecode(done.stdout).splitlines():
        keyword, _, value = line.partition(" ")
        if keyword == "userknownhostsfile" and home != registered:
            # ssh has expanded `~` to the home directory in /etc/passwd. Undo that, so that HOME applies.
            value = re.sub(rf"(^| )(?!{re.escape(home)}/){re.escape(registered.rstrip('/'))}/", r"\1~/", value)
        settings.setdefault(keyword, []).append(value)
    return settings


def _registered_home() -> str:
    try:
        return pwd.getpwuid(os.getuid()).pw_dir
    except KeyError:
        return ""


def _from_file(host: Host) -> Settings:
    """The settings in the sections of the file that apply to the host."""
    explicit = {"port": host.port if host.has_port else None, "user": host.user}
    settings = {keyword: [str(value)] for keyword, value in explicit.items() if value}
    applies = True
    for keyword, words in _lines():
        if keyword == "host":
            applies = matches(host.name, words)
        elif applies and not (keyword in PROXY_KEYWORDS and PROXY_KEYWORDS & settings.keys()):
            settings.setdefault(keyword, []).append(" ".join(words))
    return settings


def _lines() -> Iterator[tuple[str, list[str]]]:
    """The keyword and the words of each line in the file."""
    path = Path(CONFIG).expanduser()
    try:
        text = os.fsdecode(path.read_bytes()) if path.exists() else ""
    except OSError as error:
        raise UsageError(f"{CONFIG} cannot be read: {error.strerror}") from None
    for number, line in enumerate(text.split("\n"), 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        # The groups are the keyword, the rest of the line, and that rest without its comment.
        parts = re.fullmatch(r"""(\w+)(?:\s*=\s*|\s+)(((?:[^"'\\]|"[^"\\]*"|'[^'\\]*')+?)(?:\s+#.*)?)""", line.strip())
        keyword = parts[1].lower() if parts else ""
        if parts is None or keyword in SSH_ONLY_KEYWORDS:
            raise UsageError(f"{CONFIG}:{number}: only ssh can read this line: install it (Debian: openssh-client)")
        yield keyword, [parts[2]] if keyword == "proxycommand" else shlex.split(parts[3])


def _path_list(setting: str, tokens: Mapping[str, str]) -> list[str]:
    """The paths in a setting. They may contain spaces, so it is split only where a new path seems to begin."""
    return [] if setting.lower() == "none" else _paths(re.split(r" (?=[/~%$])", setting), tokens)


def _paths(names: Iterable[str], tokens: Mapping[str, str]) -> list[str]:
    local = {"d": os.path.expanduser("~"), "u": getpass.getuser(), "i": str(os.getuid())}
    return [os.path.expanduser(os.path.expandvars(_expanded(name, {**tokens, **local}))) for name in names]


def _expanded(text: str, tokens: Mapping[str, str]) -> str:
    """The text with the values of tokens such as `%h`."""
    return re.sub("%(.)", lambda found: {**tokens, "%": "%"}.get(found[1], found[0]), text)
