"""SSH hosts with only the documented requirements, which only a ProxyCommand reaches. They need no root.

One sshd serves all hosts, each at its own loopback address in a private network namespace. Its user is unprivileged,
has a Python without packages, and sees neither the repository nor this machine's /tmp.
"""

import shlex
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from dask_cluster import wait_until
from installations import ROOT, python_with
from sshd import SFTP_SERVER, SSHD, SYSTEM_PATH, generate_key

NAMES = ("db1", "db2", "db3")
HOME = "/mnt"
"""The user's home on the hosts."""
AS_USER = "unshare --user --map-user=1000 --map-group=1000"
LOGIN = f"{SSHD} -e -f {HOME}/sshd.conf"


@dataclass(frozen=True)
class ProxiedHosts:
    """`home` is the hosts' home as this machine sees it. `client_home` has the key and `.ssh/config` for them."""

    home: Path
    client_home: Path
    pid: int

    def inside(self, command: str) -> str:
        """Return a shell command that runs `command` as the hosts' administrator."""
        processes = f"--pid=/proc/{self.pid}/ns/pid_for_children"
        return f"nsenter --target {self.pid} --user --mount --net {processes} --preserve-credentials {command}"

    def administer(self, command: str) -> str:
        return subprocess.check_output(shlex.split(self.inside(command)), text=True)


@contextmanager
def proxied_hosts(folder: Path) -> Iterator[ProxiedHosts]:
    home, client_home, log = folder / "host", folder / "client", folder / "sshd.log"
    python_with(home / "python")
    (client_home / ".ssh").mkdir(parents=True)
    generate_key(home / "host_key")
    generate_key(client_home / "id")
    (home / "authorized_keys").write_text((client_home / "id.pub").read_text())
    (client_home / "known_hosts").write_text(f"* {(home / 'host_key.pub').read_text()}")
    (home / "passwd").write_text(f"tester:x:1000:1000::{HOME}:/bin/bash\n")
    (home / "sshd.conf").write_text(
        f"HostKey {HOME}/host_key\nAuthorizedKeysFile {HOME}/authorized_keys\nListenAddress 0.0.0.0:2222\n"
        f"PidFile none\nUsePAM no\nStrictModes no\nSubsystem sftp {SFTP_SERVER}\n"
        f"SetEnv PATH={HOME}/python/bin:{SYSTEM_PATH}\n"
    )
    start = (
        f"ip link set lo up && mount --bind {home} {HOME} && mount --bind {HOME}/passwd /etc/passwd && "
        f"mount -t tmpfs none {ROOT} && mount -t tmpfs none /tmp && exec {AS_USER} {LOGIN} -D"
    )
    # The PID namespace ends all of the hosts' processes with `unshare`, which stays outside the inner user namespace.
    namespaces = ["unshare", "--map-root-user", "--mount", "--net", "--pid", "--mount-proc", "--kill-child"]
    with (
        log.open("w") as output,
        subprocess.Popen([*namespaces, "sh", "-c", start], cwd="/", stderr=output, env={"PATH": SYSTEM_PATH}) as sshd,
    ):
        try:
            wait_until(lambda: "listening" in log.read_text() or sshd.poll() is not None, sshd)
            assert sshd.poll() is None, log.read_text()
            hosts = ProxiedHosts(home, client_home, sshd.pid)
            _write_client_config(hosts)
            yield hosts
        finally:
            sshd.kill()


def _write_client_config(hosts: ProxiedHosts) -> None:
    """The bastion is an sshd on pipes, in the hosts' network."""
    config = hosts.client_home / ".ssh" / "config"
    addresses = "".join(f"Host {name}\n HostName 127.0.0.{number}\n" for number, name in enumerate(NAMES, 11))
    config.write_text(
        f"{addresses}Host bastion\n ProxyCommand {hosts.inside(f'{AS_USER} {LOGIN} -i')}\n"
        f"Host *\n ProxyCommand ssh -F {config} -W %h:%p bastion\n Port 2222\n User tester\n BatchMode yes\n"
        f" IdentityFile {hosts.client_home}/id\n UserKnownHostsFile {hosts.client_home}/known_hosts\n"
    )
