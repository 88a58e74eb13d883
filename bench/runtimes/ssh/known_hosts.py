"""Decides by known_hosts files whether the key of a host is trusted: keys, certificate authorities and revoked keys.

Paramiko is given no host keys, so it calls `missing_host_key` for every host.
"""

import time
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator
from contextlib import suppress
from hmac import digest
from typing import Any, Final

import paramiko
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from paramiko.pkey import PublicBlob

from .ssh_config import matches

AUTHORITY: Final = "@cert-authority"
REVOKED: Final = "@revoked"
CERTIFICATE: Final = "-cert-v01@openssh.com"


class UntrustedError(paramiko.SSHException):
    """The host has shown a key that the files do not vouch for. The message says why, and what to do."""


class KnownHost(paramiko.MissingHostKeyPolicy):
    """The keys that `lines` have for one host. Lines that cannot be read are passed over, as ssh does.

    `name` is the host as these files write it, `principal` as its certificate does. Errors name the `file`.
    The two flags stand for StrictHostKeyChecking. A new key that is accepted is added to the file, as ssh does.
    With `UserKnownHostsFile none`, `file` is None, and no key is stored.
    """

    def __init__(
        self,
        name: str,
        principal: str,
        lines: Iterable[str],
        file: str | None,
        accepts_new: bool = False,
        accepts_changed: bool = False,
    ) -> None:
        self._name = name
        self._accepts_new = accepts_new
        self._accepts_changed = accepts_changed
        self._principal = principal
        self._file = file
        self._keys: dict[str, dict[bytes, str]] = {"": {}, AUTHORITY: {}, REVOKED: {}}
        """The keys and their types, by the marker of their line. Ordinary host keys have the marker ""."""
        for marker, kind, key in _entries(name, lines):
            self._keys.setdefault(marker, {})[key] = kind

    def transport(self, *arguments: Any, **options: Any) -> paramiko.Transport:
        """A transport that asks first for the types of keys that can be verified."""
        kinds = set(self._keys[""].values())
        if "ssh-rsa" in kinds:  # The same RSA key also serves these signature algorithms.
            kinds |= {"rsa-sha2-512", "rsa-sha2-256"}
        certified = bool(self._keys[AUTHORITY])

        class Transport(paramiko.Transport):
            @property
            def preferred_keys(self) -> tuple[str, ...]:
                def rank(kind: str) -> tuple[bool, bool]:
                    return not (certified and kind.endswith(CERTIFICATE)), kind not in kinds  # False sorts first.

                return tuple(sorted(super().preferred_keys, key=rank))

        return Transport(*arguments, **options)

    def missing_host_key(self, client: paramiko.SSHClient, hostname: str, key: paramiko.PKey) -> None:
        """Raises UntrustedError unless the key is known, or has a valid certificate of a known authority."""
        source = self._file or "the GlobalKnownHostsFile"
        signer = None if key.public_blob is None else _signer(key.public_blob, self._principal)
        if self._keys[REVOKED].keys() & {key.asbytes(), signer}:
            raise UntrustedError(f"its key is revoked in {source}: give the host a new key")
        if key.asbytes() in self._keys[""] or signer in self._keys[AUTHORITY]:
            return
        if self._accepts_new and not self._keys[""]:
            self._store(key)
            return
        if self._accepts_changed:
            return
        if self._keys[""]:
            raise UntrustedError(f"its host key does not match {source}: if the change is expected, update that file")
        if self._keys[AUTHORITY]:
            raise UntrustedError(
                f"it has no valid certificate for {self._principal} from an authority in {source}: "
                "sign its key, or add the key there (ssh-keyscan)"
            )
        raise UntrustedError(f"its key is not in {source}: add it there (ssh-keyscan), or use --no-host-key-check")

    def _store(self, key: paramiko.PKey) -> None:
        if self._file is None:
            return
        with suppress(OSError), open(self._file, "a+", encoding="utf-8", errors="replace") as file:
            file.seek(0)
            separator = "" if file.read()[-1:] in ("", "\n") else "\n"
            file.write(f"{separator}{self._name} {key.get_name()} {key.get_base64()}\n")


def _entries(name: str, lines: Iterable[str]) -> Iterator[tuple[str, str, bytes]]:
    """The marker, the type and the key of each line for this host."""
    for line in lines:
        words = line.split()
        with suppress(ValueError):
            marker, hosts, kind, key, *_ = words if line.lstrip().startswith("@") else ("", *words)
            if not hosts.startswith("#") and _matches_host(hosts, name):
                yield marker, kind, b64decode(key, validate=True)


def _matches_host(hosts: str, name: str) -> bool:
    if not hosts.startswith("|1|"):
        return matches(name.lower(), hosts.lower().split(","))
    salt, hashed = map(b64decode, hosts.split("|")[2:])  # HashKnownHosts writes |1|salt|hash.
    return digest(salt, name.encode(), "sha1") == hashed


def _signer(blob: PublicBlob, principal: str) -> bytes | None:
    """The key that has signed a certificate; None unless the certificate is valid now, and for this host."""
    try:
        certificate = serialization.load_ssh_public_identity(f"{blob.key_type} ".encode() + b64encode(blob.key_blob))
        if not isinstance(certificate, serialization.SSHCertificate):
            return None
        certificate.verify_cert_signature()
    except ValueError, InvalidSignature, UnsupportedAlgorithm:
        return None

    principals = certificate.valid_principals
    if (
        certificate.type is not serialization.SSHCertificateType.HOST
        or certificate.critical_options
        or not certificate.valid_after <= time.time() < certificate.valid_before
        or (principals and principal.encode() not in principals)
    ):
        return None
    text = certificate.signature_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    return b64decode(text.split()[1])
