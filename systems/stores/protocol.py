"""Holds a user's description of a key-value store's requests and responses, and interprets responses by it. No I/O.

In `Lines(read="get {key}", write="set {key} {value}", value="VALUE {value}", missing="NONE")`, `read` and `write` are
request *templates*, `value` extracts a read's result, and `missing` is a *pattern* that recognizes a response:

    request    response    `interpret`    `result`
    read       VALUE 7     "value"        "7"
    read       NONE        "missing"      None
    read       BUSY        "unknown"      raises UnrecognizedError
    write      OK          "ok"           True

A string pattern is called a *phrase*. STORED_VALUE matches the values that clients write, such as `7`, or `7_8_` after
appends. `failure_words` finds words such as "error" and "timeout".
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from string import punctuation
from typing import Any, ClassVar, Final, Literal, NamedTuple, Protocol

from splitbrain.errors import UsageError

from ..database import NONVOTER
from .escaping import KEY, in_line, line_problem
from .exchange import Ambiguity, Meaning
from .responses import (
    Extracted,
    Extractor,
    Pattern,
    Response,
    affirming_patterns,
    extract,
    failure_words,
    is_extractor,
    is_pattern,
    matches,
    matching_patterns,
    may_report_absence,
)
from .values import STORED_VALUE
lazy from .tls import Tls

type Kind = Literal["read", "write", "append", "cas", "create", "status", "join", "leave"]
type Result = str | bool | None
"""A read returns the value, or None for a missing key, and `status` the role. Others return whether they succeeded."""

KINDS: Final[tuple[Kind, ...]] = ("read", "write", "append", "cas", "create", "status", "join", "leave")
CHANGES: Final[tuple[Kind, ...]] = ("write", "append", "cas", "create")
MEMBERSHIP: Final[tuple[Kind, ...]] = ("join", "leave")
_ID_FIELDS: Final = ("id", "client", "sequence")
_MESSAGE: Final = re.compile(r"(?!(nil|null|none|undefined|empty)$)[-0-9 ]*[a-z]{2}[ -~]*", re.IGNORECASE)
"""A line of words, other than the usual spellings of null."""
_QUOTED: Final = re.compile(r'"(.*)"')


class Arguments(NamedTuple):
    """The fields of one request. `id` is unique in the run, and `sequence` counts the operations of `client`."""

    key: str = ""
    value: str = ""
    expected: str = ""
    id: int = 0
    client: int = 0
    sequence: int = 0


type Template = str | Callable[[Arguments], str]


class UnrecognizedError(Exception):
    """The response matches no pattern of the declaration."""


class Codec(Protocol):
    """The state of one connection. It turns requests into bytes, and bytes into responses."""

    def encode(self, request: str) -> bytes: ...

    def decode(self, data: bytes) -> Response | None:
        """Return the response once it is complete. Empty `data` means EOF. Raise ValueError for malformed data."""

    @property
    def is_reusable(self) -> bool:
        """Whether the protocol allows another request on this connection."""

    @property
    def surplus(self) -> bytes:
        """The bytes that arrived after the last response."""


@dataclass(frozen=True, kw_only=True)
class StoreProtocol:
    """The base of `Http`, `Redis`, `Lines`, `Command` and `Process`. docs/reference/stores.md explains the fields."""

    write: Template
    read: Template
    append: Template | None = None
    cas: Template | None = None
    create: Template | None = None  # Writes only if the key is missing.
    status: Template | None = None  # Asks for the server's role. The pattern `leader` recognizes a leader.
    join: Template | None = None  # Adds a server to the cluster.
    leave: Template | None = None  # Removes one.

    value: Extractor | None = None
    ok: Pattern | None = None  # None selects the protocol's default. The pattern () matches nothing.
    missing: Pattern = ()
    not_leader: Pattern = ()
    mismatch: Pattern = ()  # The condition of `cas` or `create` failed.
    unknown: Pattern = ()
    leader: Pattern = ()
    nonvoter: Pattern = ()  # The response to `status` of a server that does not vote.
    converge: Mapping[str, Extractor] = frozendict()  # The parts of that response that replicas must agree on, by name.

    retry: bool = False  # Repeats a changing request whose outcome is unknown. The store must detect duplicates.

    has_status_codes: ClassVar[bool] = True

    def __post_init__(self) -> None:
        name = type(self).__name__
        for field in ("ok", "missing", "not_leader", "mismatch", "unknown", "leader", "nonvoter"):
            pattern = getattr(self, field)
            if not is_pattern(pattern) and (field, pattern) != ("ok", None):
                raise UsageError(
                    f"{name}(): {field} is {pattern!r:.80}: pass a status, a phrase, a function or a tuple"
                )
            if isinstance(pattern, int) and not self.has_status_codes:
                raise UsageError(f'{name}(): this protocol has no status codes: pass the phrase {field}="{pattern}"')
        if not (self.value is None or is_extractor(self.value)):
            raise UsageError(f'{name}(): value is {self.value!r:.80}: pass a JSON path, or a phrase with "{{value}}"')
        if self.cas and self.mismatch == ():
            raise UsageError(f"{name}(): cas needs `mismatch`, the response to a comparison that fails")
        if bool(self.status) != (self.leader != ()):
            raise UsageError(f"{name}(): pass both `status` (a request) and `leader` (the leader's response to it)")
        if not isinstance(self.converge, Mapping) or not all(map(is_extractor, self.converge.values())):
            example = '{"applied index": "applied={value}"}'
            raise UsageError(f"{name}(): converge is {self.converge!r:.80}: pass a dictionary, as in {example}")
        if (self.nonvoter != () or self.converge) and not self.status:
            field = "converge describes" if self.converge else "nonvoter is"
            raise UsageError(f"{name}(): {field} a response to `status`: pass that request, and `leader`")
        for kind, template in self.templates.items():
            for field in _NEEDED_FIELDS.get(kind, ()):
                if isinstance(template, str) and f"{{{field}}}" not in template:
                    raise UsageError(f"{name}(): {kind}={template!r:.80} lacks the field {{{field}}}")
        if type(self.retry) is not bool:
            raise UsageError(f"{name}(): retry is {self.retry!r:.80}: pass True or False")
        if self.retry and (kinds := self._changes_without_id()):
            raise UsageError(
                f"{name}(): retry=True, but the store cannot recognize a repeated `{kinds[0]}`: "
                "put {id}, or {client} and {sequence}, in that request"
            )

    @property
    def templates(self) -> dict[Kind, Template]:
        return {kind: getattr(self, kind) for kind in KINDS if getattr(self, kind) is not None}

    def require_valid_request(self, request: str) -> None:
        """Raise UsageError if the protocol cannot send this request."""

    def is_rejection(self, response: Response, names_other_server: Callable[[], object]) -> bool:
        """Whether the request has certainly had no effect, so that another server may get it."""
        return self._matches_outside_value(self.not_leader, response)

    def interpret(self, kind: Kind, response: Response, names_other_server: Callable[[], object]) -> Meaning:
        """Return the meaning of the response to any request but `status`.

        `names_other_server()` says whether the response points to another server. `Http` needs that for redirects.
        """
        # `unknown=""` applies only to reads, because the same store may acknowledge a write with an empty response.
        if any(kind == "read" or pattern != "" for pattern in matching_patterns(self.unknown, response)):
            return "unknown"
        return "not_leader" if self.is_rejection(response, names_other_server) else self._meaning(kind, response)

    def result(self, kind: Kind, response: Response) -> Result:
        """Return the result of a response that is not a rejection. Raises UnrecognizedError."""
        if kind == "status":
            roles = {"leader": self.leader, NONVOTER: self.nonvoter}
            return next((role for role, pattern in roles.items() if matches(pattern, response)), "follower")
        match self._meaning(kind, response):
            case "value":
                return self.value_in(response)
            case "missing":
                return None
            case "ok":
                return True
            case "mismatch":
                return False
        raise UnrecognizedError

    def value_in(self, response: Response) -> str:
        """Return the value in the response to a read, or "". Without `value`, it must look like a written value."""
        return self._extract(response).value

    def is_plain_acknowledgement(self, response: Response) -> bool:
        """Whether a successful response to a write has only one possible meaning, even without `ok`."""
        return response.text.strip('"').lower() in ("ok", "true")

    def may_be_acknowledgement(self, response: Response) -> bool:
        """Whether only a word makes a write's outcome unknown, as in `{"success": true, "replicated": false}`."""
        if self.ok is not None or response.is_error or matches(self.unknown, response):
            return False
        is_plain_refusal = response.text.strip('"').lower() == "false"
        return bool(failure_words(response.text)) and not is_plain_refusal

    def _escaped(self, request: str) -> str:
        """Replace the placeholders in a request (escaping.py)."""
        return in_line(request)

    def _key_problem(self, template: str, key: str) -> str:
        """Return the part of the key that this request cannot carry, or ""."""
        return line_problem(template, key)

    def _require_key(self, key: str) -> None:
        """Raise UsageError unless all requests can carry the key. A request function must escape it itself."""
        for kind, template in self.templates.items():
            if isinstance(template, str) and KEY in template and (problem := self._key_problem(template, key)):
                raise UsageError(f"{kind}={template!r:.80} cannot carry {problem} in the key {key!r:.80}: rename it")

    def _extract(self, response: Response) -> Extracted:
        if response.is_error:
            return Extracted("")
        if self.value is not None:
            return extract(self.value, response)
        text = quoted[1] if (quoted := _QUOTED.fullmatch(response.text)) else response.text
        return Extracted(text if STORED_VALUE.fullmatch(text) else "")

    def _ambiguity(self, kind: Kind, meaning: Meaning, response: Response) -> Ambiguity | None:
        """Return why the response may say more than its meaning and its value, if it may."""
        if kind != "read":
            return "error-word" if meaning == "unknown" and self.may_be_acknowledgement(response) else None
        if response._surplus and meaning in ("value", "missing"):
            return "surplus"
        if meaning != "value":
            return None
        value, has_rest = self._extract(response)
        if has_rest:
            return "extra-text"
        touches_padding = response.text.startswith(value) or response.text.endswith(value)
        return "padding" if response._padded_text and touches_padding and not callable(self.value) else None

    def _changes_without_id(self) -> list[Kind]:
        """Return the changing requests that carry neither `{id}` nor both `{client}` and `{sequence}`."""
        headers = getattr(self, "headers", {}).values()

        def has_id(template: Template) -> bool:
            used = {field for field in _ID_FIELDS if any(_uses(each, field) for each in (template, *headers))}
            return "id" in used or {"client", "sequence"} <= used

        return [kind for kind, template in self.templates.items() if kind in CHANGES and not has_id(template)]

    def _meaning(self, kind: Kind, response: Response) -> Meaning:
        if kind == "read":
            return self._meaning_of_read(response)
        if kind in ("cas", "create") and matches(self.mismatch, response):
            return "mismatch"
        if response.is_error:  # Only its status can declare it a success, as in `ok=303`.
            return "ok" if response.status in matching_patterns(self.ok or (), response) else "unknown"
        return "ok" if self._is_acknowledged(kind, response) else "unknown"

    def _meaning_of_read(self, response: Response) -> Meaning:
        if self._matches_outside_value(self.missing, response):
            return "missing"
        if response.is_error:
            return "unknown"
        value = self.value_in(response)
        if STORED_VALUE.fullmatch(value):
            return "value"

        # No client wrote this text. Unless it is empty or looks like a message, pass it on as a corrupt value.
        if self._is_other_message(response):
            return "unrecognized" if may_report_absence(response.text) else "unknown"
        is_error_message = failure_words(value) and _MESSAGE.fullmatch(value)  # as in `ERR value unavailable`
        return "value" if value and not is_error_message else "unrecognized"

    def _is_other_message(self, response: Response) -> bool:
        """Without a status, only the `value` phrase marks a successful read: `VALUE {value}` rules out `BUSY`.

        Words with a number, as in `VALUES 7`, may be a damaged result.
        """
        if response.status is not None or not isinstance(self.value, str) or "{value}" not in self.value:
            return False
        prefix = self.value.partition("{")[0].strip()
        if prefix.lower() in response.text.lower() or not _MESSAGE.fullmatch(response.text):
            return False
        words = (word.strip(punctuation) for word in response.text.split())
        return bool(failure_words(response.text)) or not any(map(STORED_VALUE.fullmatch, words))

    def _matches_outside_value(self, pattern: Pattern, response: Response) -> bool:
        """Whether the pattern matches more than stored data. With `missing="404"`, `VALUE 404` is still a value."""
        patterns = matching_patterns(pattern, response)
        if not patterns:
            return False
        value = self.value_in(response)
        if value == "0" or (value.isdigit() and response.text.startswith(value)):
            return True  # The number is not data, but a default or an error code, as in `404 not found`.
        stored_values = value.split("_") if STORED_VALUE.fullmatch(value) else []
        return any(alternative not in stored_values for alternative in patterns)

    def _is_acknowledged(self, kind: Kind, response: Response) -> bool:
        """Many servers report failures as `200 {"success": false}`. In doubt the outcome is unknown."""
        if self.ok is not None and affirming_patterns(self.ok, response):
            return True
        # `ok` describes the response to a write, so a join may also succeed by its status alone.
        uses_default = self.ok is None or (kind in MEMBERSHIP and self.has_status_codes)
        return uses_default and not failure_words(response.text)


@dataclass(frozen=True, kw_only=True)
class TcpProtocol(StoreProtocol, ABC):
    """A protocol with one response for each request on a TCP connection."""

    keep_alive: bool = True
    tls: "None | Tls" = None  # noqa: UP037, RUF036

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.tls is not None and not isinstance(self.tls, Tls):
            raise UsageError(f'{type(self).__name__}(): tls is {self.tls!r:.80}: pass a Tls, as in Tls(ca="ca.pem")')

    @abstractmethod
    def codec(self, endpoint: str, fill: Callable[[str], str]) -> Codec:
        """Return a codec for a new connection. `fill` substitutes the current request's fields in a template."""


def _uses(template: Template, field: str) -> bool:
    """Whether a request depends on this numeric field. A function is pure, so two calls show that."""
    if not callable(template):
        return any(f"{{{field}{end}" in str(template).replace("{{", "") for end in "}:")
    arguments = Arguments("x", "2", "1", id=1, client=1, sequence=1)
    changed: dict[str, Any] = {field: 2}
    return template(arguments) != template(arguments._replace(**changed))


_NEEDED_FIELDS: Final[dict[Kind, tuple[str, ...]]] = {
    "read": ("key",),
    "write": ("key", "value"),
    "append": ("key", "value"),
    "create": ("key", "value"),
    "cas": ("key", "expected", "value"),
}
