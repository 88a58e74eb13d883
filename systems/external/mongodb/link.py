"""Opens connections to MongoDB through pymongo. Addresses, login and TLS come from the site alone."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any, Final, TypeAlias

from pymongo import MongoClient
from pymongo.collection import Collection
from pymongo.errors import PyMongoError

from ...database import Site
from ..drivers import EARLIER

Document: TypeAlias = dict[str, Any]
Link: TypeAlias = MongoClient[Document]
PORT: Final = 27017
NAME: Final = "splitbrain"
"""The name of the replica set, of the database and of the collection, unless a running cluster has others."""


def link(sites: Sequence[Site], **given: Any) -> Link:
    """A driver that knows these servers. It connects at its first command, and gives up before the bench does."""
    site = sites[0]
    timeout = int(site.timeout * EARLIER * 1000)
    with ExitStack() as stack:
        given |= _login(site) | _tls(site, stack)
        return MongoClient([each.endpoint for each in sites], timeoutMS=timeout, **given)


@contextmanager
def member(site: Site) -> Iterator[Link]:
    """A driver that asks this server alone. Raises OSError in place of the driver's errors."""
    site.connect().close()  # the driver would wait for a server that is down, and would not say why
    try:
        with link([site], directConnection=True, serverMonitoringMode="poll") as opened:
            yield opened
    except PyMongoError as error:
        raise ConnectionAbortedError(reason(error)) from None


def hello(site: Site) -> Document:
    """The server's answer about itself and its replica set. Raises OSError."""
    with member(site) as opened:
        return opened.admin.command("hello")


def collection(opened: Link, site: Site) -> Collection[Document]:
    """The collection with all data of the run."""
    return opened[site.settings.get("database", NAME)][site.prefix or NAME]


def reason(error: PyMongoError) -> str:
    """The driver's error without its dump of the answer, the topology and the timeouts."""
    words = str(error)
    for dump in (", full error:", ", Timeout:", " (configured timeouts:"):
        words = words.partition(dump)[0]
    return words or type(error).__name__


def _login(site: Site) -> Document:
    settings = site.settings
    if "user" not in settings:
        return {}
    source = settings.get("authSource") or settings.get("database", "admin")
    return {"username": settings["user"], "password": settings.get("password", ""), "authSource": source}


def _tls(site: Site, stack: ExitStack) -> Document:
    settings = site.settings
    mode = settings.get("tls", "off")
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
    return {"tls": True, "tlsAllowInvalidHostnames": mode != "on", **checks, **{k: v for k, v in files.items() if v}}
