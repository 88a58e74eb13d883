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
from typing import Any, Final, cast
from urllib.parse import quote, quote_plus

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.systems.stores.values import STORED_VALUE

from ...definition.secret_files import is_data
from ...definition.user_files import is_in_project
from ..actions import Completed, RuntimeEvent
from ..crashes.crash import CrashError
from ..runtime import RuntimeRecord

PIECE_BYTES: Final = 12
TEXT_FIELDS: Final = frozenset(
    (
        *("data", "details", "error", "log", "message", "reason", "request", "sentence", "text", "traceback", "value"),
        *("failed_after_start", "failed_undo", "monitor", "stack", "warnings"),
    )
)
"""The fields of events and records that can quote a server or a client. Other strings are identifiers."""
_TOO_COMMON: Final = re.compile(rb".{0,5}|[\d_]{0,11}", re.DOTALL)
"""Short words and numbers also occur by chance, for example as the values of a workload."""


class SecretMask:
    """Changes nothing until `add` has been called with a secret."""

    def __init__(self) -> None:
        self._secrets: list[bytes] = []
        self._spellings: set[bytes] = set()

    def add(self, secrets: Mapping[str, object]) -> None:
        self._secrets += (secret for secret in _leaves(secrets) if not _TOO_COMMON.fullmatch(secret))
        self._spellings = {spelling for secret in self._secrets for spelling in _spellings(secret)}

    def apply[T](self, value: T) -> T:
        """Mask text, bytes, or the `TEXT_FIELDS` of a struct. Lists and tuples of these are masked too."""
        return cast(T, self._masked(value, is_text=True)) if self._secrets else value

    def events(self, events: list[RuntimeEvent], *, is_store: bool) -> list[RuntimeEvent]:
        """Outputs are checked, so only a store's corrupt values are masked. Any output of an adapter may be correct."""
        if self._secrets and is_store:
            events = [self._with_masked_output(event) if isinstance(event, Completed) else event for event in events]
        return self.apply(events)

    def record(self, record: RuntimeRecord) -> RuntimeRecord:
        """Also drop the data files with a secret from the run's inputs, which keeps them out of bundles."""
        if not self._secrets:
            return record
        files_read = partial(self._without_secret_files, record.trace.files_read())
        return self.apply(replace(record, trace=replace(record.trace, files_read=files_read)))

    def overwrite_logs(self, folder: Path) -> None:
        """Mask the logs in place. The processes that write them must have ended."""
        if not self._secrets:
            return
        for log in folder.glob("*.log"):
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
        while self._secrets and error is not None:
            error.args = self.apply(error.args)
            if hasattr(error, "__notes__"):
                error.__notes__ = self.apply(error.__notes__)
            if isinstance(error, CrashError):
                error.origin, error.log = self.apply((error.origin, error.log))
            error = error.__cause__

    def _with_masked_output(self, event: Completed) -> Completed:
        # The padding of a large value may contain a secret such as `abc123` by chance.
        may_be_correct = STORED_VALUE.fullmatch(str(event.output).replace(" ", "_"))
        return event if may_be_correct else replace(event, output=self.apply(event.output))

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
        for spelling in self._spellings:
            for start, end in _occurrences(spelling, data):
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


def _occurrences(secret: bytes, data: bytes) -> Iterator[tuple[int, int]]:
    """Yield the start and end of each part of the secret that includes a whole piece."""
    ends: dict[int, int] = {}  # By the position at which the whole secret would start.
    last_offset = max(0, len(secret) - PIECE_BYTES)
    for offset in (*range(0, last_offset, PIECE_BYTES), last_offset):
        found = -1
        while (found := data.find(secret[offset : offset + PIECE_BYTES], found + 1)) >= 0:
            position = found - offset
            if found < ends.get(position, 0):  # The match of an earlier piece includes this one.
                continue
            start = found - _common_length(data[max(0, position) : found][::-1], secret[:offset][::-1])
            ends[position] = found + _common_length(data[found : position + len(secret)], secret[offset:])
            yield start, ends[position]


def _common_length(first: bytes, second: bytes) -> int:
    """Return the length of the common prefix."""
    shorter = min(len(first), len(second))
    return next((index for index in range(shorter) if first[index] != second[index]), shorter)


def _leaves(value: object) -> Iterator[bytes]:
    if isinstance(value, Mapping):
        yield from _leaves(list(value.values()))
    elif isinstance(value, list | tuple):
        for item in value:
            yield from _leaves(item)
    else:
        yield (value if isinstance(value, bytes) else str(value).encode(errors="replace")).strip()


def _spellings(secret: bytes) -> Iterator[bytes]:
    """Yield the secret as it is, and as it appears in URLs, JSON, Python's `repr`, hex and Base64."""
    yield secret
    yield secret.replace(b"_", b" ")  # As the output of a store's read.
    yield from (text.encode() for text in (quote(secret), quote(secret, safe=""), quote_plus(secret), secret.hex()))
    yield json.dumps(secret.decode(errors="replace"))[1:-1].encode()
    yield repr(secret)[2:-1].encode()
    # Base64 encodes groups of three bytes. In `user:secret`, the first whole group begins at one of three offsets.
    for rest in (secret, secret[1:], secret[2:]):
        whole_groups = rest[: len(rest) // 3 * 3]  # The last group depends on any text that follows.
        for encoded in (b64encode(rest).rstrip(b"="), b64encode(whole_groups)):
            if not _TOO_COMMON.fullmatch(encoded):
                yield encoded
