"""Opens connections to MongoDB through pymongo. Addresses, login and TLS come from the site alone."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any, Final

from pymongo import MongoClient
from pymongo.collection import Collection
from pymongo.errors import PyMongoError

from ...database import Site
from ..drivers import DRIVER_TIMEOUT_FRACTION

type Document = dict[str, Any]
type Link = MongoClient[Document]
PORT: Final = 27017
NAME: Final = "splitbrain"
"""The name of the replica set, database and collection, except on an existing cluster with different names."""


def open_driver(sites: Sequence[Site], **options: Any) -> Link:
    """Return a driver for these servers. It connects lazily, and times out before the operation does."""
    site = sites[0]
    timeout = int(site.timeout * DRIVER_TIMEOUT_FRACTION * 1000)
    with ExitStack() as stack:
        options |= _login(site) | _tls(site, stack)
        return MongoClient([each.endpoint for each in sites], timeoutMS=timeout, **options)


@contextmanager
def direct_driver(site: Site) -> Iterator[Link]:
    """Open a driver for this server only, and convert the driver's errors to OSError."""
    site.connect().close()  # Fail fast: the driver would wait for a server that is down, and hide the reason.
    try:
        with open_driver([site], directConnection=True, serverMonitoringMode="poll") as driver:
            yield driver
    except PyMongoError as error:
        raise ConnectionAbortedError(error_message(error)) from None


def hello(site: Site) -> Document:
    """Return the server's `hello` response, which describes it and its replica set. Raises OSError."""
    with direct_driver(site) as driver:
        return driver.admin.command("hello")


def collection(driver: Link, site: Site) -> Collection[Document]:
    """Return the collection that holds all of the run's data."""
    return driver[site.settings.get("database", NAME)][site.prefix or NAME]


def error_message(error: PyMongoError) -> str:
    """Return the error's message without the appended response, topology and timeouts."""
    message = str(error)
    for dump in (", full error:", ", Timeout:", " (configured timeouts:"):
        message = message.partition(dump)[0]
    return message or type(error).__name__


def _login(site: Site) -> Document:
    settings = site.settings
    if "user" not in settings:
        return {}
    source = settings.get("authSource") or settings.get("database", "admin")
    return {"username": settings["user"], "password": settings.get("password", ""), "authSource": source}


def _tls(site: Site, stack: ExitStack) -> Document:
    settings = site.settings
    mode = settings.get("tls", "off")  # "on" verifies the certificate and host name, and "ca" only the certificate.
    if mode == "off":
        return {}
    files = {"tlsCAFile": settings.get("ca"), "tlsCertificateKeyFile": settings.get("cert")}
    if "cert" in settings and "key" in settings:  # pymongo takes both in one file, which it reads at once
        both = stack.enter_context(NamedTemporaryFile(buffering=0))  # noqa: SIM115
        both.write(b"\n".join(Path(settings[name]).read_bytes() for name in ("key", "cert")))
        files["tlsCertificateKeyFile"] = both.name
    checks = (
        {"tlsAllowInvalidCertificates": True}
        if mode == "unverified"
        else {"tlsDisableOCSPEndpointCheck": True}  # it would contact the host that a certificate names
    )
    files = {option: path for option, path in files.items() if path}
    return {"tls": True, "tlsAllowInvalidHostnames": mode != "on", **checks, **files}
