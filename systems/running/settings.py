"""The settings of connections, such as passwords and TLS, from a URL, a file or the environment."""

import os
import ssl
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError

from ..external.cluster_client import ClusterClient

COMMON: Final = {
    "user": "user name",
    "password": "password; never stored or shown",
    "password_file": "file that contains the password",
    "tls": "off; on; ca (the host name is not verified); unverified; prefer (PostgreSQL and MariaDB, their default)",
    "ca": "CA certificate file to trust instead of the system's certificates; implies tls=on",
    "cert": "client certificate file; implies tls=on",
    "key": "private key file for the client certificate",
}
SYNONYMS: Final = {"sslmode": "tls", "sslrootcert": "ca", "sslcert": "cert", "sslkey": "key", "dbname": "database"}
TLS_MODES: Final = {
    **{mode: mode for mode in ("off", "on", "ca", "unverified", "prefer")},
    "false": "off",
    "true": "on",
    "disable": "off",
    "allow": "prefer",
    "require": "unverified",
    "verify-ca": "ca",
    "verify-full": "on",
}
FILES: Final = ("password_file", "ca", "cert", "key")


def settings_of(
    client: ClusterClient, given: Mapping[str, str], directory: Path, others: Sequence[str] = ()
) -> dict[str, str]:
    """The given settings, completed from the environment. Their paths begin at `directory`.

    Raises UsageError for an unknown name, and suggests a similar one among the settings and `others`.
    """
    known = (*COMMON, *client.settings)
    chosen = {SYNONYMS.get(name, name): value for name, value in given.items() if value}
    if unknown := sorted(chosen.keys() - known):
        close = get_close_matches(unknown[0], (*known, *others), 1)
        hint = f"did you mean {close[0]}?" if close else f"choose from {', '.join(known)}"
        raise UsageError(f"unknown setting {unknown[0]!r}: {hint}")
    settings = _from_environment(client) | chosen
    for name in settings.keys() & FILES:
        settings[name] = str((directory if name in chosen else Path.cwd()) / os.path.expanduser(settings[name]))
    if "password_file" in settings and "password" not in chosen:
        settings["password"] = read_text(Path(settings["password_file"])).rstrip("\r\n")
    settings["tls"] = _tls_mode(client, settings)
    return settings


def variables_of(client: ClusterClient, setting: str) -> list[str]:
    """The environment variables that may have a setting. The first that is set is used."""
    return [f"SPLITBRAIN_{setting.upper()}", *filter(None, [client.variables.get(setting)])]


def tls_context(settings: Mapping[str, str]) -> ssl.SSLContext | None:
    """The context for encrypted connections, or None. Raises UsageError if a file cannot be used."""
    mode = settings.get("tls", "off")
    if mode == "off":
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = mode == "on"
    try:
        if mode in ("unverified", "prefer"):
            context.verify_mode = ssl.CERT_NONE
        elif "ca" in settings:
            context.load_verify_locations(settings["ca"])
        else:
            context.load_default_certs()
        if "cert" in settings:
            context.load_cert_chain(settings["cert"], settings.get("key"), password="")
    except OSError as error:
        files = ", ".join(f"{name}={settings[name]}" for name in ("ca", "cert", "key") if name in settings)
        raise UsageError(f"{files}: {error.strerror}: use PEM files without a passphrase") from None
    return context


def read_text(path: Path) -> str:
    """The text of a file. Raises UsageError if it cannot be read."""
    try:
        return path.read_text(encoding="utf-8-sig")
    except OSError as error:
        raise UsageError(f"{path} cannot be read: {error.strerror}") from None
    except UnicodeDecodeError:
        raise UsageError(f"{path} cannot be read: it is not UTF-8") from None


def _from_environment(client: ClusterClient) -> dict[str, str]:
    found = {
        name: os.environ[variable]
        for name in (*COMMON, *client.settings)
        for variable in reversed(variables_of(client, name))
        if os.environ.get(variable)
    }
    if ":" in found.get("user", ""):  # as etcdctl takes it
        found["user"], _, found["password"] = found["user"].partition(":")
    return found


def _tls_mode(client: ClusterClient, settings: Mapping[str, str]) -> str:
    default = "on" if settings.keys() & {"ca", "cert"} else "prefer" if client.negotiates_tls else "off"
    given = settings.get("tls", default).lower()
    mode = TLS_MODES.get(given)
    if mode is None or (mode == "prefer" and not client.negotiates_tls):
        raise UsageError(f"tls cannot be {given!r}: choose off, on, ca or unverified")
    return "ca" if given == "require" and "ca" in settings else mode  # as libpq does
