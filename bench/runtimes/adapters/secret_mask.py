"""Overwrites the secrets from `set_up` with asterisks in everything that leaves the runtime.

Lengths stay the same, so recorded traffic can still be decoded, and offsets in logs remain valid.

A secret is often incomplete: messages are truncated, and packets split it. So the mask searches for its *pieces* of 12
bytes, and extends each match for as long as the text agrees with the secret.
"""

import json
import re
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar, cast
from urllib.parse import quote

from msgspec import Struct
from msgspec.structs import replace

from ...definition.secret_files import is_data
from ...definition.user_files import is_in_project
from ..actions import Completed, RuntimeEvent
from ..crash import CrashError
from ..runtime import RuntimeRecord

T = TypeVar("T")

PIECE_BYTES: Final = 12
TEXT_FIELDS: Final = frozenset(
    (
        *("data", "details", "error", "log", "message", "reason", "request", "sentence", "text", "traceback", "value"),
        *("failed_after_start", "failed_undo", "warnings"),
    )
)
"""The fields of events and records that can quote a server or a client. Other strings are identifiers."""
_TOO_COMMON: Final = re.compile(rb".{0,5}|[\d_]{0,11}", re.DOTALL)
"""Short words and numbers also occur by chance, for example as the values of a workload."""


class SecretMask:
    """Changes nothing until `add` has been called with a secret."""

    def __init__(self) -> None:
        self._secrets: list[bytes] = []
        self._pieces: list[tuple[bytes, bytes, bytes]] = []
        """Each piece, between the parts of its secret that precede and follow it."""

    def add(self, secrets: Mapping[str, object]) -> None:
        self._secrets += (secret for secret in _leaves(secrets) if not _TOO_COMMON.fullmatch(secret))
        spellings = {spelling for secret in self._secrets for spelling in _spellings(secret)}
        self._pieces = [piece for spelling in spellings for piece in _pieces_of(spelling)]

    def apply(self, value: T) -> T:
        """Mask text, bytes, or the `TEXT_FIELDS` of a struct. Lists and tuples of these are masked too."""
        return cast(T, self._masked(value, is_text=True)) if self._pieces else value

    def events(self, events: list[RuntimeEvent], *, masks_outputs: bool) -> list[RuntimeEvent]:
        """An output is checked, so it may be masked only if no correct result can contain a secret."""
        if self._pieces and masks_outputs:
            events = [
                replace(event, output=self.apply(event.output)) if isinstance(event, Completed) else event
                for event in events
            ]
        return self.apply(events)

    def record(self, record: RuntimeRecord) -> RuntimeRecord:
        """Also drop the data files with a secret from the run's inputs, which keeps them out of bundles."""
        if not self._pieces:
            return record
        if record.inconclusive_reason:
            grade, reason = record.inconclusive_reason
            record = replace(record, inconclusive_reason=(grade, self.apply(reason)))
        files_read = partial(self._without_secret_files, record.trace.files_read())
        return self.apply(replace(record, trace=replace(record.trace, files_read=files_read)))

    def overwrite_logs(self, folder: Path) -> None:
        """Mask the logs in place. The processes that write them must have ended."""
        for log in folder.glob("*.log") if self._pieces else ():
            with suppress(OSError), log.open("rb") as lines, log.open("r+b") as output:
                while block := b"".join(lines.readlines(1 << 20)):
                    output.write(self._masked_bytes(block))

    @contextmanager
    def errors(self) -> Iterator[None]:
        """Mask any exception that the block raises."""
        try:
            yield
        except Exception as error:
            self.overwrite_error(error)
            raise

    def overwrite_error(self, error: BaseException | None) -> None:
        while self._pieces and error is not None:
            error.args = self.apply(error.args)
            if hasattr(error, "__notes__"):
                error.__notes__ = self.apply(error.__notes__)
            if isinstance(error, CrashError):
                error.origin, error.log = self.apply((error.origin, error.log))
            error = error.__cause__

    def _masked(self, value: Any, *, is_text: bool) -> Any:
        if is_text and isinstance(value, bytes):
            return self._masked_bytes(value)
        if is_text and isinstance(value, str):
            encoded = value.encode(errors="replace")
            masked = self._masked_bytes(encoded)
            return value if masked == encoded else masked.decode(errors="replace")
        if type(value) in (list, tuple):
            return type(value)(self._masked(item, is_text=is_text) for item in value)
        if isinstance(value, Struct):
            names = value.__struct_fields__
            fields = {name: self._masked(getattr(value, name), is_text=name in TEXT_FIELDS) for name in names}
            changed = {name: field for name, field in fields.items() if field != getattr(value, name)}
            return replace(value, **changed) if changed else value
        return value

    def _masked_bytes(self, data: bytes) -> bytes:
        masked = bytearray(data)
        for before, piece, after in self._pieces:
            found = -1
            while (found := data.find(piece, found + 1)) >= 0:
                preceding = data[max(0, found - len(before)) : found]
                start = found - _common_length(preceding[::-1], before[::-1])
                rest = piece + after
                end = found + _common_length(data[found : found + len(rest)], rest)
                masked[start:end] = b"*" * (end - start)
        return bytes(masked)

    def _without_secret_files(self, paths: Sequence[str]) -> tuple[str, ...]:
        return tuple(path for path in paths if not self._is_secret_file(Path(path)))

    def _is_secret_file(self, path: Path) -> bool:
        with suppress(OSError):
            if is_in_project(path) and is_data(path):
                content = path.read_bytes()
                return any(secret in content for secret in self._secrets)
        return False


def _common_length(first: bytes, second: bytes) -> int:
    """Return the length of the common prefix."""
    shorter = min(len(first), len(second))
    return next((index for index in range(shorter) if first[index] != second[index]), shorter)


def _leaves(value: object) -> Iterator[bytes]:
    if isinstance(value, Mapping | list | tuple):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _leaves(item)
    else:
        yield (value if isinstance(value, bytes) else str(value).encode(errors="replace")).strip()


def _spellings(secret: bytes) -> Iterator[bytes]:
    """Yield the secret as it is, and as it appears in URLs, JSON, Python's `repr` and Base64."""
    yield secret
    yield quote(secret, safe="").encode()
    yield json.dumps(secret.decode(errors="replace"))[1:-1].encode()
    yield repr(secret)[2:-1].encode()
    # Base64 encodes groups of three bytes. In `user:secret`, the first whole group begins at one of three offsets.
    for rest in (secret, secret[1:], secret[2:]):
        encoded = b64encode(rest[: len(rest) // 3 * 3])
        if not _TOO_COMMON.fullmatch(encoded):
            yield encoded


def _pieces_of(secret: bytes) -> Iterator[tuple[bytes, bytes, bytes]]:
    last_start = max(0, len(secret) - PIECE_BYTES)
    for start in (*range(0, last_start, PIECE_BYTES), last_start):
        end = start + PIECE_BYTES
        yield secret[:start], secret[start:end], secret[end:]
