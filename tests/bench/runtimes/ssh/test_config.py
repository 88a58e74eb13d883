"""A host is reached where ssh would reach it. Nothing here connects to anything."""

import getpass
import shutil
import socket
from pathlib import Path

import paramiko
import pytest

from splitbrain import UsageError
from splitbrain.bench.definition.hosts import Host, Remote, parse_host
from splitbrain.bench.runtimes.ssh.known_hosts import UntrustedError
from splitbrain.bench.runtimes.ssh.ssh import _host_key_policy
from splitbrain.bench.runtimes.ssh.ssh_config import route_to

WRONG, RIGHT = "Host db1\n HostName 127.0.0.9\n", "Host db1\n HostName 127.0.0.2\n"
OF_MACHINE = f"key_{socket.gethostname()}"
PLAIN = {
    "": {"name": "db1", "port": 22, "user": getpass.getuser(), "identities": [], "command": None},
    "Host db1\n HostName 127.0.0.2 # staging\n User me # me\n Port 2222 # why": {
        "name": "127.0.0.2",
        "user": "me",
        "port": 2222,
    },
    f"Host prod # like db1\n HostName 127.0.0.9\n{RIGHT}": {"name": "127.0.0.2"},
    'Host db? !db1\n Port 1\nhost=d*\n port = 2\n HOSTNAME "%h.Invalid"\r\n': {"name": "db1.invalid", "port": 2},
    "Host db1\n ProxyCommand nc %h %p\nHost *\n ProxyJump jump": {"command": "nc db1 22", "jumps": []},
    "Host db1\n ProxyCommand none\nHost *\n ProxyJump jump": {"command": None, "jumps": []},
    "Host db1\n User me\n ProxyJump %r@jump:23": {"jumps": [parse_host("me@jump:23")]},
    "Host db1\n ProxyJump me@[::1]:2222": {"jumps": [Host("me", "::1", 2222)]},
    "IdentityFile ~/.ssh/key_%l": {"identities": [f"HOME/.ssh/{OF_MACHINE}"]},
    "IdentityAgent /agent.sock\nCertificateFile /%r\nUser me": {"agent": "/agent.sock", "certificates": ["/me"]},
    "IdentityAgent none\nIdentitiesOnly yes": {"agent": None, "identities_only": True},
    "StrictHostKeyChecking no": {"accepts_new_keys": True, "accepts_changed_keys": True},
    "StrictHostKeyChecking accept-new": {"accepts_new_keys": True, "accepts_changed_keys": False},
    "IdentityFile ${HOME}/.ssh/%h.key\nIdentityFile ~/absent": {"identities": ["HOME/.ssh/db1.key"]},
}
ADVANCED = {
    "Include=HOME/.ssh/right": {"name": "127.0.0.2"},
    'Include "HOME/.ssh/a b"': {"name": "127.0.0.2"},
    f"Host other\n Include HOME/.ssh/wrong\n{RIGHT}": {"name": "127.0.0.2"},
    "Match final all\n User me": {"user": "me"},
    'Match exec "false"\n User wrong': {"user": getpass.getuser()},
}
needs_ssh = pytest.mark.skipif(not shutil.which("ssh"), reason="there is no ssh")


@pytest.fixture
def configure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("HOME", str(tmp_path))

    def write(config: str, *, ssh: bool) -> None:
        (tmp_path / ".ssh").mkdir()
        for name, text in {"config": config, "right": RIGHT, "a b": RIGHT, "wrong": WRONG, "db1.key": ""}.items():
            (tmp_path / ".ssh" / name).write_text(text.replace("HOME/", f"{tmp_path}/"))
        (tmp_path / ".ssh" / OF_MACHINE).touch()
        if not ssh:
            monkeypatch.setenv("PATH", str(tmp_path))

    return write


def settings(names, home: Path) -> dict[str, object]:
    route = vars(route_to(parse_host("db1")))
    route |= {"identities": [path.replace(str(home), "HOME") for path in route["identities"]]}
    return {name: route[name] for name in names}


@pytest.mark.parametrize("ssh", [pytest.param(True, marks=needs_ssh), False])
@pytest.mark.parametrize("config", PLAIN)
def test_plain_sections_are_read_alike_with_and_without_ssh(config: str, ssh: bool, configure, tmp_path: Path) -> None:
    configure(config, ssh=ssh)
    assert settings(PLAIN[config], tmp_path) == PLAIN[config]
    assert route_to(parse_host("db1")).known_hosts[0] == f"{tmp_path}/.ssh/known_hosts"
    given = route_to(parse_host("you@db1:22"))
    assert (given.user, given.port) == ("you", 22)


def present_key(key: paramiko.PKey) -> None:
    policy = _host_key_policy(Remote(hosts=("db1",)), route_to(parse_host("db1")))
    policy.missing_host_key(paramiko.SSHClient(), "db1", key)


@pytest.mark.parametrize("ssh", [pytest.param(True, marks=needs_ssh), False])
@pytest.mark.parametrize("global_file", ["none", "HOME/global"])
def test_no_key_is_stored_without_a_user_file(global_file: str, ssh: bool, configure, tmp_path: Path) -> None:
    configure(f"UserKnownHostsFile none\nGlobalKnownHostsFile {global_file}\nStrictHostKeyChecking no", ssh=ssh)
    before = set(tmp_path.rglob("*"))
    assert route_to(parse_host("db1")).known_hosts == []
    present_key(paramiko.ECDSAKey.generate())
    assert set(tmp_path.rglob("*")) == before


@pytest.mark.parametrize("ssh", [pytest.param(True, marks=needs_ssh), False])
def test_only_global_keys_are_trusted_without_a_user_file(ssh: bool, configure, tmp_path: Path) -> None:
    configure("UserKnownHostsFile none\nGlobalKnownHostsFile HOME/global", ssh=ssh)
    key = paramiko.ECDSAKey.generate()
    default_file = tmp_path / ".ssh" / "known_hosts"
    default_file.write_text(f"db1 {key.get_name()} {key.get_base64()}\n")
    with pytest.raises(UntrustedError, match="its key is not in the GlobalKnownHostsFile"):
        present_key(key)
    default_file.rename(tmp_path / "global")
    present_key(key)


@needs_ssh
@pytest.mark.parametrize("config", ADVANCED)
def test_ssh_follows_include_and_match(config: str, configure, tmp_path: Path) -> None:
    configure(config, ssh=True)
    assert settings(ADVANCED[config], tmp_path) == ADVANCED[config]


@pytest.mark.parametrize("config", ADVANCED)
def test_include_and_match_are_rejected_without_ssh(config: str, configure) -> None:
    configure(config, ssh=False)
    with pytest.raises(UsageError, match=r"config:\d: only ssh can read this line"):
        route_to(parse_host("db1"))


@needs_ssh
def test_invalid_ssh_config_is_reported(configure) -> None:
    configure("Host db1\n Prot 22", ssh=True)
    with pytest.raises(UsageError, match="line 2: Bad configuration option: prot"):
        route_to(parse_host("db1"))
