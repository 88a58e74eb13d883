"""Connection settings, such as passwords and TLS, from a URL, a file or the environment."""

import os
import ssl
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.encoding import read_text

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
# Maps each accepted spelling, including libpq's `sslmode` values, to a value of `tls`.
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
    client: ClusterClient, specified: Mapping[str, str], directory: Path, others: Sequence[str] = ()
) -> dict[str, str]:
    """Return the given settings, completed from the environment. Their paths are relative to `directory`.

    Raise UsageError for an unknown name, suggesting a similar one from the known settings and `others`.
    """
    known = (*COMMON, *client.settings)
    explicit = {SYNONYMS.get(name, name): value for name, value in specified.items() if value}
    if unknown := sorted(explicit.keys() - known):
        similar = get_close_matches(unknown[0], (*known, *others), 1)
        hint = f"did you mean {similar[0]}?" if similar else f"choose from {', '.join(known)}"
        raise UsageError(f"unknown setting {unknown[0]!r}: {hint}")
    settings = _from_environment(client) | explicit
    for name in settings.keys() & FILES:
        settings[name] = str((directory if name in explicit else Path.cwd()) / os.path.expanduser(settings[name]))
    if "password_file" in settings and "password" not in explicit:
        settings["password"] = read_text(Path(settings["password_file"])).rstrip("\r\n")
    settings["tls"] = _tls_mode(client, settings)
    return settings


def variables_of(client: ClusterClient, setting: str) -> list[str]:
    """Return the environment variables for a setting, in order of precedence."""
    return [f"SPLITBRAIN_{setting.upper()}", *filter(None, [client.variables.get(setting)])]


def tls_context(settings: Mapping[str, str]) -> ssl.SSLContext | None:
    """Return the TLS context, or None if TLS is off. Raise UsageError if a certificate or key file is unusable."""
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
            # The empty password keeps OpenSSL from prompting for one.
            context.load_cert_chain(settings["cert"], settings.get("key"), password="")
    except OSError as error:
        files = ", ".join(f"{name}={settings[name]}" for name in ("ca", "cert", "key") if name in settings)
        raise UsageError(f"{files}: {error.strerror}: use PEM files without a passphrase") from None
    return context


def _from_environment(client: ClusterClient) -> dict[str, str]:
    settings = {
        name: os.environ[variable]
        for name in (*COMMON, *client.settings)
        for variable in reversed(variables_of(client, name))  # The last one wins, so the preferred one goes last.
        if os.environ.get(variable)
    }
    if ":" in settings.get("user", ""):  # etcdctl accepts user:password.
        settings["user"], _, settings["password"] = settings["user"].partition(":")
    return settings


def _tls_mode(client: ClusterClient, settings: Mapping[str, str]) -> str:
    default = "on" if settings.keys() & {"ca", "cert"} else "prefer" if client.negotiates_tls else "off"
    requested = settings.get("tls", default).lower()
    mode = TLS_MODES.get(requested)
    if mode is None or (mode == "prefer" and not client.negotiates_tls):
        raise UsageError(f"tls cannot be {requested!r}: choose off, on, ca or unverified")
    return "ca" if requested == "require" and "ca" in settings else mode  # as libpq does
