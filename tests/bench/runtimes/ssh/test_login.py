"""Logins succeed exactly when ssh's do, and a host gets the user's program. The server is a real sshd."""

import os
import shutil
import socket
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pytest
from dask_cluster import wait_until
from installations import python_with
from kv_project import build, create, needs_compiler, splitbrain
from sshd import SSHD, missing_requirement

from splitbrain import UsageError
from splitbrain.bench.definition.hosts import Remote, parse_host
from splitbrain.bench.runtimes.ssh.ssh import connect

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0 or not shutil.which(SSHD), reason="only root can start sshd"),
    pytest.mark.real_time,
]
AGENT, KEY = "IdentityAgent {0}/agent\n", "IdentityFile {0}/id\n"
CASES = {
    "a certificate": ("IdentityFile {0}/signed\nCertificateFile {0}/certificate", True),
    "no certificate": ("IdentityFile {0}/signed", False),
    "a certificate of a key in the agent": (AGENT + "CertificateFile {0}/certificate", True),
    "the last of many keys in the agent": (AGENT + "IdentitiesOnly yes\nIdentityFile {0}/id.pub", True),
    "a key in the agent with only its .pub file": (AGENT + "IdentitiesOnly yes\nIdentityFile {0}/public", True),
    "only another key": (AGENT + "IdentitiesOnly yes\nIdentityFile {0}/other0.pub", False),
    "no host key check": (KEY + "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null", True),
    "a new host": (KEY + "StrictHostKeyChecking accept-new\nUserKnownHostsFile {0}/new", True),
    "a changed host": (KEY + "StrictHostKeyChecking accept-new\nUserKnownHostsFile {0}/changed", False),
}


@contextmanager
def running(*command, **options):
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    folder = tmp_path_factory.mktemp("keys")
    in_agent = [*(f"other{number}" for number in range(7)), "signed", "id"]
    for name in (*in_agent, "host", "ca"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / name], check=True)
    subprocess.run(["ssh-keygen", "-q", "-s", "ca", "-I", "test", "-n", "root", "signed.pub"], cwd=folder, check=True)
    (folder / "signed-cert.pub").rename(folder / "certificate")
    shutil.copy(folder / "id.pub", folder / "public.pub")
    for file, key in (("known", "host"), ("changed", "ca")):
        (folder / file).write_text(f"* {(folder / f'{key}.pub').read_text()}")
    (folder / "sshd.conf").write_text(
        f"HostKey {folder}/host\nAuthorizedKeysFile {folder}/id.pub\nTrustedUserCAKeys {folder}/ca.pub\nPidFile none\n"
        "UsePAM no\nStrictModes no\nPermitUserRC no\nSetEnv SHLVL=1\nSubsystem sftp internal-sftp\n"
    )
    Path("/run/sshd").mkdir(exist_ok=True)
    with running("ssh-agent", "-D", "-a", folder / "agent") as agent:
        wait_until((folder / "agent").exists, agent)
        variables = os.environ | {"SSH_AUTH_SOCK": str(folder / "agent")}
        subprocess.run(["ssh-add", "-q", *in_agent], cwd=folder, env=variables, check=True)
        yield folder


@pytest.fixture
def config(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    (tmp_path / ".ssh").mkdir()
    return tmp_path / ".ssh" / "config"


@pytest.mark.parametrize("case", CASES)
def test_login_agrees_with_openssh(case, keys, config):
    settings, succeeds = CASES[case]
    proxy = f"ProxyCommand {SSHD} -i -e -f {keys}/sshd.conf"
    config.write_text(f"{settings.format(keys)}\n{proxy}\nUserKnownHostsFile {keys}/known\nIdentityFile none\n")
    if succeeds:
        connect(parse_host("db1"), Remote(hosts=("db1",))).close()
    else:
        with pytest.raises(UsageError):
            connect(parse_host("db1"), Remote(hosts=("db1",)))
    ssh = ["ssh", "-F", config, "-o", "BatchMode=yes", "-o", "UpdateHostKeys=no", "db1", "true"]
    assert (subprocess.run(ssh, capture_output=True).returncode == 0) == succeeds


@pytest.mark.parametrize(
    ("command", "problem"),
    [
        ("ssh-keygen -q -t ed25519 -N secret -f key", "has a passphrase: add it to ssh-agent"),
        ("ssh-keygen -q -t ecdsa -N '' -m PKCS8 -f key", "is not a private key in a supported format: add"),
        ("mkdir key", "cannot be read (Is a directory): "),
    ],
    ids=["passphrase", "PKCS8", "unreadable"],
)
def test_a_key_that_cannot_be_read_is_named(command, problem, keys, config, tmp_path):
    subprocess.run(command, shell=True, cwd=tmp_path, check=True)
    config.write_text(f"ProxyCommand {SSHD} -i -e -f {keys}/sshd.conf\nUserKnownHostsFile {keys}/known\n")
    with pytest.raises(UsageError) as raised:
        connect(parse_host("db1"), Remote(hosts=("db1",), identity=str(tmp_path / "key")))
    assert str(raised.value).startswith(f"db1: no key was accepted for root, and {tmp_path}/key {problem}")


@pytest.mark.long
@needs_compiler
def test_a_host_gets_each_build_once(keys, config, tmp_path):
    if reason := missing_requirement():
        pytest.skip(reason)
    project, cache, log = create(tmp_path / "project"), tmp_path / "cache", tmp_path / "sshd.log"
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        port, kv_port = first.getsockname()[1], second.getsockname()[1]
    (project / "kv.py").write_text((project / "kv.py").read_text().replace("7000", str(kv_port)))
    config.write_text(f"HostName 127.0.0.1\nPort {port}\nIdentityFile {keys}/id\nUserKnownHostsFile {keys}/known\n")
    cache.mkdir(0o700)
    log.touch()
    sshd = (
        f"mount -t tmpfs none {project} && mkdir -p -m 700 /tmp/splitbrain-bundles-0 && "
        f"mount --bind {cache} /tmp/splitbrain-bundles-0 && "
        f"exec {SSHD} -D -E {log} -f {keys}/sshd.conf -o ListenAddress=127.0.0.1:{port}"
    )

    def cached_after_a_run():
        remote = ("--host", "db1", "--remote-python", str(python_with(tmp_path / "python")), "--network", "loopback")
        done = splitbrain(project, "run", "kv.py", *remote, "--faults", "none")
        assert done.returncode == 0, done.stdout + done.stderr
        return {(path.name, path.stat().st_ino) for path in cache.iterdir()}

    with running("unshare", "--mount", "sh", "-c", sshd) as server:
        wait_until(lambda: "listening" in log.read_text(), server)
        before = cached_after_a_run()
        assert len(before) == 1
        assert cached_after_a_run() == before
        build(project / "kvd", fixed=True)
        assert cached_after_a_run() > before
