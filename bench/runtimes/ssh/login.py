"""Chooses the keys for a login as ssh does, following IdentityFile, CertificateFile, IdentityAgent and IdentitiesOnly.

The order matters, because a server disconnects after six rejected keys by default.
"""

import os
import socket
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from typing import Any, Final

import paramiko
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from paramiko.agent import AgentSSH
from paramiko.pkey import PublicBlob, UnknownKeyType

from .ssh_config import Route

DEFAULT_IDENTITIES: Final = ("~/.ssh/id_rsa", "~/.ssh/id_ecdsa", "~/.ssh/id_ed25519")


class UnreadableKeyError(paramiko.AuthenticationException):
    """No key was accepted, and a key file could not be offered. The message names it, with the cause and a remedy."""


class Login:
    """An authentication strategy for paramiko. The key in the file `identity` is offered first."""

    def __init__(self, route: Route, identity: str | None, *, only_identities: bool) -> None:
        self._route = route
        self._identity = identity
        self._only_identities = only_identities or route.identities_only
        self._key_problems: list[str] = []

    def authenticate(self, transport: paramiko.Transport) -> None:
        """Raises AuthenticationException if no key is accepted, and FileNotFoundError if `identity` is missing."""
        if self._identity is not None:
            with suppress(PermissionError):  # `_key_in` reports it.
                os.stat(self._identity)
        with ExitStack() as stack:
            for key in self._candidates(_agent_keys(self._route.agent, stack)):
                with suppress(paramiko.SSHException):
                    transport.auth_publickey(self._route.user, key)
                if transport.is_authenticated():
                    return
        if self._key_problems:
            raise UnreadableKeyError("; ".join(dict.fromkeys(self._key_problems)))
        raise paramiko.AuthenticationException

    def _candidates(self, in_agent: Sequence[paramiko.PKey]) -> Iterator[paramiko.PKey]:
        """Yield the keys with their certificates first, and then the plain keys."""
        files = [*filter(None, [self._identity]), *self._route.identities]
        files = files or [os.path.expanduser(path) for path in DEFAULT_IDENTITIES]
        keys = [key for file in files if (key := self._key_in(file, in_agent)) is not None]
        if not self._only_identities:
            keys += [key for key in in_agent if not any(key is listed for listed in keys)]

        default_certificates = (f"{_private_file(file)}-cert.pub" for file in files)
        for certificate in (*self._route.certificates, *default_certificates):
            if owner := _matching_key(certificate, [*keys, *in_agent]):
                original_blob = owner.public_blob
                owner.public_blob = PublicBlob.from_file(certificate)  # Attached for this attempt only.
                yield owner
                owner.public_blob = original_blob
        yield from keys

    def _key_in(self, file: str, in_agent: Sequence[paramiko.PKey]) -> paramiko.PKey | None:
        """The file may hold only the public half of a key in the agent."""
        if key := _matching_key(file, in_agent) or _matching_key(f"{file}.pub", in_agent):
            return key
        path = _private_file(file)
        try:
            key = paramiko.PKey.from_path(path)
        except FileNotFoundError:
            return None  # Most of the default files do not exist.
        except TypeError, paramiko.PasswordRequiredException:  # cryptography raises TypeError without a passphrase.
            problem = "has a passphrase: add it to ssh-agent"
        except OSError as error:
            problem = f"cannot be read ({error.strerror}): check its owner and permissions"
        except ValueError, UnsupportedAlgorithm, UnknownKeyType, paramiko.SSHException:
            problem = "is not a private key in a supported format: add the private key to ssh-agent with ssh-add"
        else:
            key.public_blob = None  # Its certificate is offered separately.
            return key
        self._key_problems.append(f"{path} {problem}")
        return None


def _agent_keys(path: str | None, stack: ExitStack) -> Sequence[paramiko.PKey]:
    if not path:
        return ()
    agent: Any = AgentSSH()  # paramiko's own Agent connects only to SSH_AUTH_SOCK.
    with suppress(OSError, paramiko.SSHException):
        connection = stack.enter_context(socket.socket(socket.AF_UNIX))
        connection.connect(path)
        agent._connect(connection)
    return tuple(agent.get_keys())


def _matching_key(file: str, keys: Sequence[paramiko.PKey]) -> paramiko.PKey | None:
    """The key that belongs to the public key or the certificate in a file."""
    try:
        with open(file, "rb") as opened:
            identity = serialization.load_ssh_public_identity(opened.read().strip())
    except OSError, ValueError, UnsupportedAlgorithm:
        return None
    public = identity.public_key() if isinstance(identity, serialization.SSHCertificate) else identity
    line = public.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    return next((key for key in keys if key.get_base64() == line.decode().split()[1]), None)


def _private_file(file: str) -> str:
    return file.removesuffix("-cert.pub")
