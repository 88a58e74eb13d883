"""A host is trusted exactly when ssh trusts it. The server is sshd, which a ProxyCommand runs on its own pipes."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from sshd import SSHD

from splitbrain import UsageError
from splitbrain.bench.definition.hosts import Remote, parse_host
from splitbrain.bench.runtimes.ssh.ssh import connect

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0 or not shutil.which(SSHD), reason="only root can start sshd"),
    pytest.mark.real_time,
]
OTHERS = "@cert-authority *.example {ca}\n@revoked * {other}\ndb9 ssh-ed25519 AAAAC3Nz\n@cert-authority\n|1|x y z\n"
CASES = {
    "a key among lines for others": (OTHERS + "db1 {host}", (), ""),
    "a pattern": ("db?,!db2 {host}", (), ""),
    "a key of another type": ("db1 {rsa}", (), ""),
    "a hashed name": ("HASH db1 {host}", (), ""),
    "no key": (OTHERS + "#db1 {host}\n*,!db1 {host}", (), "its key is not in"),
    "another key": ("db1 {other}", (), "its host key does not match"),
    "a revoked key": ("db1 {host}\n@revoked * {host}", (), "its key is revoked"),
    "a certificate": ("@cert-authority db* {ca}", ("-h", "-n", "db1"), ""),
    "a revoked authority": ("@cert-authority db* {ca}\n@revoked * {ca}", ("-h", "-n", "db1"), "revoked"),
    "another authority": ("@cert-authority db* {other}", ("-h", "-n", "db1"), "no valid certificate"),
    "another host's certificate": ("@cert-authority db* {ca}", ("-h", "-n", "db2"), "no valid certificate"),
    "a user's certificate": ("@cert-authority db* {ca}", ("-n", "db1"), "no valid certificate"),
    "an old certificate": ("@cert-authority db* {ca}", ("-h", "-n", "db1", "-V", "20000101:20010101"), "no valid"),
    "a key beside an authority": ("@cert-authority db* {other}\ndb1 {host}", ("-h", "-n", "db1"), ""),
}


def keygen(*arguments: object) -> None:
    subprocess.run(["ssh-keygen", "-q", *map(str, arguments)], check=True, capture_output=True)


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("keys")
    for name in ("id", "host", "ca", "other", "rsa"):
        keygen("-t", *(("rsa", "-b", 2048) if name == "rsa" else ("ed25519",)), "-N", "", "-f", folder / name)
    return folder


@pytest.mark.parametrize("case", CASES)
def test_host_key_verification(case: str, keys: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lines, signing, refusal = CASES[case]
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    Path("/run/sshd").mkdir(exist_ok=True)
    known, server, config = tmp_path / "known", tmp_path / "sshd.conf", tmp_path / ".ssh" / "config"
    public = {path.stem: path.read_text().strip() for path in keys.glob("*.pub")}
    known.write_text(lines.removeprefix("HASH ").format(**public) + "\n")
    if lines.startswith("HASH"):
        keygen("-H", "-f", known)
    settings = f"HostKey {keys}/host\nHostKey {keys}/rsa\nAuthorizedKeysFile {keys}/id.pub\n"
    if signing:
        keygen("-s", keys / "ca", "-I", "test", *signing, shutil.copy(keys / "host.pub", tmp_path))
        settings += f"HostCertificate {tmp_path}/host-cert.pub\n"
    server.write_text(f"{settings}UsePAM no\nStrictModes no\nPermitUserRC no\nSetEnv SHLVL=1\n")
    config.parent.mkdir()
    config.write_text(
        f"ProxyCommand {SSHD} -i -e -f {server} 2>{tmp_path}/log\nIdentityFile {keys}/id\nUserKnownHostsFile {known}\n"
    )
    ssh = ["ssh", "-F", config, "-o", "BatchMode=yes", "-o", "UpdateHostKeys=no", "db1", "true"]
    assert (subprocess.run(ssh, capture_output=True).returncode != 0) == bool(refusal)
    if refusal:
        with pytest.raises(UsageError, match=refusal):
            connect(parse_host("db1"), Remote(hosts=("db1",)))
    else:
        with connect(parse_host("db1"), Remote(hosts=("db1",))) as client:
            assert client.get_transport().is_authenticated()
