"""The rules of an `Http` client that depend on the cluster: its headers, and the targets of redirects."""

import re
from dataclasses import replace
from typing import Final
from urllib.parse import urlsplit

from ..database import Unknown, declared_port
from .channels import TcpChannel
from .fields import Fields, uses_secrets
from .http import Http
from .protocol import Codec
from .responses import Response, quoted

DEFAULT_PORTS: Final = {"http": 80, "https": 443}
COMPRESSIONS: Final = re.compile(r"\b(gzip|deflate|br|zstd|compress)\b")


class HttpChannel(TcpChannel):
    _protocol: Http

    def _new_codec(self) -> Codec:
        protocol, site = self._protocol, self._site
        headers = {"Accept-Encoding": "identity", **protocol.headers}  # By default, a server may choose any encoding.
        if self._subject.name != site.name and not site.secrets:  # A join precedes `set_up`.
            headers = {name: value for name, value in headers.items() if not uses_secrets(value)}
        host = self._fill_for_server(protocol.tls.server_name) if protocol.tls else site.address
        endpoint = site.endpoint if host == site.address else f"{host}:{site.port}"
        return replace(protocol, headers=headers).codec(endpoint, self._fill_header)

    def _fill_header(self, template: str) -> str:
        return self._fields().fill(template)

    def _exchange(self, request: str) -> Response:
        response = super()._exchange(request)
        encoding = response.headers.get("content-encoding", "").lower()
        # An unreadable body may report a failure. Some servers misuse this header for a character set.
        if response.text and not response.is_error and COMPRESSIONS.search(encoding):
            raise Unknown(f"{self._site.name} sent {encoding} in response to {quoted(request)}: turn compression off")
        return response

    def _redirect_target(self, response: Response) -> str:
        """Only the host and port of the URL count: `/kv/x?from=n2` may point to the result of a write."""
        try:
            url = urlsplit(response.headers.get("location", ""))
            port = url.port or DEFAULT_PORTS.get(url.scheme)
        except ValueError:
            return ""
        tls = self._protocol.tls
        # Its own server comes first, because all servers may have the same `server_name`.
        for server in (self._site, *self._site.others):
            hosts = [server.name, server.address]
            if tls:
                hosts.append(Fields(self._settings, server).fill(tls.server_name))
            if port in server.localhost_ports.get(server.name, ()):
                hosts += ("localhost", "127.0.0.1")
            if url.hostname in [host.lower() for host in hosts] and port == declared_port(server):
                return "" if server is self._site else server.name
        return ""
