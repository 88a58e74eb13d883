"""Creates botocore clients that are configured only by the site.

By default, botocore looks for credentials, endpoints, proxies and plugins in the environment, in ~/.aws and in the
cloud metadata service. A test must never reach another account or host that way.
"""

import os
import warnings
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import cache
from ssl import CERT_NONE, SSLContext
from typing import Any, Final

from botocore import UNSIGNED
from botocore.config import Config
from botocore.credentials import CredentialResolver
from botocore.exceptions import BotoCoreError, ClientError
from botocore.loaders import Loader
from botocore.session import Session
from botocore.tokens import TokenProviderChain
from urllib3.exceptions import InsecureRequestWarning

from ...database import Site
from ..drivers import DRIVER_TIMEOUT_FRACTION, error_summary, is_strict

type Link = Any
"""An S3 client. botocore generates its methods at run time."""
PORT: Final = 8333
LOCAL_SETTINGS: Final = {"user": "splitbrain", "password": "splitbrain", "database": "splitbrain"}
"""The credentials and bucket of the servers that Splitbrain starts."""


def create_client(site: Site) -> Link:
    """Create a client for this server. Without a user, its requests are unsigned."""
    settings = site.settings or LOCAL_SETTINGS
    strict = {"retries": {"total_max_attempts": 1}} if is_strict(site) else {}
    config = Config(
        signature_version="s3v4" if "user" in settings else UNSIGNED,
        s3={"addressing_style": "path"},
        proxies={},
        ignore_configured_endpoint_urls=True,
        connect_timeout=site.timeout * DRIVER_TIMEOUT_FRACTION,
        read_timeout=site.timeout * DRIVER_TIMEOUT_FRACTION,
        request_checksum_calculation="when_required",  # many other stores do not know Amazon's newer checksums
        **strict,
    )
    session = Session(_variables())
    session.register_component("data_loader", _models())
    session.register_component("credential_provider", CredentialResolver([]))
    session.register_component("token_provider", TokenProviderChain([]))
    if "user" in settings:
        session.set_credentials(settings["user"], settings.get("password", ""), settings.get("token"))
    client = session.create_client(
        "s3",
        region_name=settings.get("region", "us-east-1"),
        endpoint_url=f"{'http' if settings.get('tls', 'off') == 'off' else 'https'}://{site.endpoint}",
        config=config,
    )
    if site.tls is not None:
        _use_tls_context(client, site.tls)
    return client


@contextmanager
def open_client(site: Site) -> Iterator[Link]:
    """Open a client for a `with` block, and convert the driver's errors to OSError."""
    site.connect().close()  # A plain connection attempt gives clearer errors than the driver.
    try:
        with closing(create_client(site)) as client:
            yield client
    except (BotoCoreError, ClientError) as error:
        raise ConnectionAbortedError(error_message(error)) from None


def bucket(site: Site) -> str:
    return (site.settings or LOCAL_SETTINGS)["database"]


def error_code(error: Exception) -> str:
    """Return the server's error code, such as NoSuchKey, or "" if there was no response."""
    return str(error.response.get("Error", {}).get("Code", "")) if isinstance(error, ClientError) else ""


def error_message(error: Exception) -> str:
    if error_code(error) == "SignatureDoesNotMatch":
        return "SignatureDoesNotMatch: the password, which is the secret key, or the region is wrong"
    if isinstance(error, ClientError):
        return f"{error_code(error)}: {error.response.get('Error', {}).get('Message', '')}"
    return error_summary(error).partition(': "http')[0]  # Drop the URL that botocore appends.


def _use_tls_context(client: Link, context: SSLContext) -> None:
    """Make the context alone decide which servers are trusted.

    botocore has no option for this. Its `verify` always checks the host name, and ignores the system's certificates.
    """
    transport = client._endpoint.http_session
    transport._setup_ssl_cert = lambda *_: None  # It would add botocore's own certificates to the context.
    transport._manager.connection_pool_kw |= {
        "ssl_context": context,
        "cert_reqs": context.verify_mode,
        "assert_hostname": None if context.check_hostname else False,
    }
    if context.verify_mode == CERT_NONE:
        warnings.simplefilter("ignore", InsecureRequestWarning)


@cache
def _models() -> Loader:
    """Return a loader for botocore's built-in service models, which ignores the user's home directory."""
    return Loader([Loader.BUILTIN_DATA_PATH], include_default_search_paths=False)


def _variables() -> dict[str, tuple[object, ...]]:
    """Return botocore's session variables with all configuration file and environment lookups disabled."""
    return {
        # Each variable is (configuration file key, environment variable, default, conversion).
        name: (None, None, os.devnull if name in ("config_file", "credentials_file") else default, convert)
        for name, (_, _, default, convert) in Session.SESSION_VARIABLES.items()
    }
