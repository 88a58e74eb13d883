"""The HTTP client of a declared store. No I/O."""

import html
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final

import h11

from splitbrain.errors import UsageError

from .escaping import KEY, Escape, for_json, for_url, line_problem, replaced
from .protocol import MEMBERSHIP, Codec, Kind, TcpProtocol
from .responses import DefaultStatus, Pattern, Response, response_of, text_of

_REQUEST: Final = re.compile(r"([A-Z]+) +(/\S*)\s*(.*)", re.DOTALL)
_NOT_FOUND: Final = DefaultStatus(404)
_BODY_ESCAPES: Final[Mapping[str, Escape]] = {"json": for_json, "urlencoded": for_url, "xml": html.escape}
"""By a word in the content type."""


@dataclass(frozen=True, kw_only=True)
class Http(TcpProtocol):
    """A client for `store` whose requests are a method, a path and an optional body: `PUT /kv/{key} {value}`."""

    missing: Pattern = _NOT_FOUND  # The response to a read of a missing key.
    headers: Mapping[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        super().__post_init__()
        for template in self.templates.values():
            if isinstance(template, str):
                self.require_valid_request(template)

    def require_valid_request(self, request: str) -> None:
        _parts(request)

    def codec(self, endpoint: str, fill: Callable[[str], str]) -> Codec:
        closing = {} if self.keep_alive else {"Connection": "close"}
        return _HttpCodec({"Host": endpoint, **closing, **self.headers}, fill)

    def is_rejection(self, response: Response, names_other_server: Callable[[], object]) -> bool:
        """A 301 or 302 counts only if it names another server. Otherwise it may point to a result, as a 303 does."""
        if response.status in (307, 308) or (response.status in (301, 302) and names_other_server()):
            return True
        return super().is_rejection(response, names_other_server)

    def is_plain_acknowledgement(self, response: Response) -> bool:
        has_only_status = not response.text and response.status in (HTTPStatus.CREATED, HTTPStatus.NO_CONTENT)
        return has_only_status or super().is_plain_acknowledgement(response)

    def may_be_acknowledgement(self, response: Response) -> bool:
        return response.status != HTTPStatus.ACCEPTED and super().may_be_acknowledgement(response)

    def _escaped(self, request: str) -> str:
        body = _parts(request)[2]
        return replaced(request.removesuffix(body), for_url) + replaced(body, self._body_escape(body) or str)

    def _key_problem(self, template: str, key: str) -> str:
        _, target, body = _parts(template)
        if key in (".", "..") and KEY in target.partition("?")[0]:
            return "a relative path"
        is_in_header = any(KEY in value for value in self.headers.values())
        if is_in_header and not (key.isascii() and key.isprintable() and key == key.strip()):
            return "what its header forbids (outer spaces, or text outside printable ASCII)"
        return "" if self._body_escape(body.replace(KEY, "x")) else line_problem(body, key)

    def _body_escape(self, body: str) -> Escape | None:
        declared = [value for name, value in self.headers.items() if name.lower() == "content-type"]
        content_type = declared[0] if declared else _content_type(replaced(body, lambda key: "x"))
        return next((escape for word, escape in _BODY_ESCAPES.items() if word in content_type.lower()), None)

    def _is_acknowledged(self, kind: Kind, response: Response) -> bool:
        """After 202 Accepted, the write may be applied later, or never (RFC 9110, section 15.3.3)."""
        if response.status == HTTPStatus.ACCEPTED and self.ok is None and kind not in MEMBERSHIP:
            return False
        return super()._is_acknowledged(kind, response)


class _HttpCodec:
    """Encodes and parses the messages of one connection. `fill` replaces fields such as `{key}` in headers."""

    _head: h11.Response

    def __init__(self, headers: Mapping[str, str], fill: Callable[[str], str]) -> None:
        self._headers = headers
        self._fill = fill
        self._http = h11.Connection(h11.CLIENT)
        self._body = bytearray()

    @property
    def is_reusable(self) -> bool:
        return self._http.our_state is self._http.their_state is h11.DONE and not any(self._http.trailing_data)

    @property
    def surplus(self) -> bytes:
        return self._http.trailing_data[0]

    def encode(self, request: str) -> bytes:
        method, path, text = _parts(request)
        body = text.encode()
        headers = {name.title(): self._fill(value) for name, value in self._headers.items()}
        if body:
            headers.setdefault("Content-Type", _content_type(text))
        if body or method != "GET":
            headers["Content-Length"] = str(len(body))
        if self._http.our_state is h11.DONE:
            self._http.start_next_cycle()
        self._body.clear()
        try:
            head = self._http.send(h11.Request(method=method, target=path, headers=[*headers.items()]))
        except (h11.LocalProtocolError, UnicodeError) as error:
            raise UsageError(f"Http(): cannot send {request!r:.80}: {error}") from None
        return head + (self._http.send(h11.Data(body)) if body else b"") + self._http.send(h11.EndOfMessage())

    def decode(self, data: bytes) -> Response | None:
        """Add received bytes (empty at EOF). Return the response once it is complete, and None until then."""
        self._http.receive_data(data)
        try:
            while (event := self._http.next_event()) is not h11.NEED_DATA:
                if type(event) is h11.Response:
                    self._head = event
                elif type(event) is h11.Data:
                    self._body += event.data
                elif type(event) is h11.EndOfMessage:
                    return self._response()
        except h11.RemoteProtocolError as error:
            if data:  # Otherwise the response is only incomplete.
                raise ValueError(f"invalid HTTP: {error!s:.80}") from None
        return None

    def _response(self) -> Response:
        status = self._head.status_code
        headers = {text_of(name).lower(): text_of(value) for name, value in self._head.headers.raw_items()}
        return response_of(self._body, status=status, headers=headers, is_error=status >= 300)


def _parts(request: str) -> tuple[str, ...]:
    if not (match := _REQUEST.fullmatch(request)):
        raise UsageError(f'Http(): {request!r:.80} must begin with a method and a path, as in "GET /kv/{{key}}"')
    return match.groups()


def _content_type(body: str) -> str:
    if body.startswith(("{", "[", '"')):
        return "application/json"
    return "application/x-www-form-urlencoded" if re.match(r"[\w%.~-]++=", body) else "text/plain"
