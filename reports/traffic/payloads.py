"""Shows the bytes of a transfer or a write as text or in hex, without knowing their protocol."""

import re
import struct
from itertools import groupby
from typing import Final

_TEXT: Final = bytes(range(0x20, 0x7F)) + b"\t\n\r"
_WORD: Final = re.compile(rb"([ -~]{5,})")


def format_payload(data: bytes, limit: int, focus: int = 0) -> str:
    """Format the data in about `limit` characters: its start, and its end or the bytes at the offset `focus`.

    >>> format_payload(b"abcdefghijklmnopqrstuvwxyz", 9, focus=12)
    'abcdef … lmn …'
    """
    render = _as_text if is_text(data) else _as_hex
    max_bytes = limit if render is _as_text else limit // 3  # Hex takes three characters per byte.
    if len(data) <= max_bytes:
        return render(data)
    head_size, tail_size = max_bytes * 2 // 3, max_bytes // 3
    tail_start = len(data) - tail_size
    if focus >= head_size - tail_size // 2:  # Center the tail on the focus, unless the head shows enough of it.
        tail_start = min(focus - tail_size // 2, tail_start)
    if tail_start <= head_size:
        return f"{render(data[: tail_start + tail_size])} …"
    suffix = " …" if tail_start + tail_size < len(data) else ""
    return f"{render(data[:head_size])} … {render(data[tail_start : tail_start + tail_size])}{suffix}"


def as_integers(data: bytes, limit: int, focus: int = 0) -> str:
    """Format the data as 32-bit integers if most are small, as in a C struct. Otherwise return "".

    If that takes more than `limit` characters, it shows the start, and the end or else the offset `focus`.

    >>> as_integers(struct.pack("<12i", 72, 3, -1, *[0] * 9), 100)
    'int32le 72 3 -1 0×9'
    """
    if len(data) < 8 or len(data) % 4 or is_text(data):
        return ""
    for order, name in (("<", "int32le"), (">", "int32be")):
        numbers = struct.unpack(f"{order}{len(data) // 4}i", data)
        nonzero = [number for number in numbers[:100] if number]
        small_count = sum(abs(number) < 2**16 for number in nonzero)
        if small_count <= len(nonzero) / 2:
            continue
        if len(numbers) <= 2 * limit and len(whole := _with_runs(numbers)) <= limit:
            return f"{name} {whole}"

        # `head` and `tail` count numbers: 2/3 and 1/3 of the limit, at ten characters each. `focus // 4` is
        # the index of the number at the focus.
        head, tail = limit // 15, limit // 30
        tail_start = max(head, len(numbers) - tail if focus // 4 < head else focus // 4 - tail // 2)
        suffix = " …" if tail_start + tail < len(numbers) else ""
        return f"{name} {_with_runs(numbers[:head])} … {_with_runs(numbers[tail_start : tail_start + tail])}{suffix}"
    return ""


def around(data: bytes, start: int, end: int) -> str:
    """Format the bytes from `start` to `end`, with a few bytes of context on each side."""
    render, margin = (_as_text, 10) if is_text(data) else (_as_hex, 4)
    prefix = "…" if start > margin else ""
    suffix = "…" if end + margin < len(data) else ""
    return prefix + render(data[max(0, start - margin) : end + margin]) + suffix


def shape(data: bytes) -> bytes:
    """Approximate a payload's message type: by its first two words, or by its first byte and size class."""
    if is_text(data):
        return b" ".join(re.findall(rb"\b[A-Za-z_]{2,}\b", data[:80])[:2])
    return b"%b %d" % (data[:1], len(data).bit_length())


def is_text(data: bytes) -> bool:
    """Return whether at least 90% of the first 400 bytes are printable ASCII."""
    first = data[:400]
    return len(first.translate(None, _TEXT)) * 10 <= len(first)


def _with_runs(numbers: tuple[int, ...]) -> str:
    runs = ((str(number), len(list(equal))) for number, equal in groupby(numbers))
    return " ".join(f"{word}×{count}" if count > 6 else " ".join([word] * count) for word, count in runs)


def _as_text(data: bytes) -> str:
    # A backtick would end a code span on a page.
    return data.decode("latin-1").encode("unicode_escape").decode("ascii").replace("`", r"\x60")


def _as_hex(data: bytes) -> str:
    """Five or more printable bytes in a row are shown as text, in quotes."""
    parts = enumerate(_WORD.split(data))  # The matches have the odd indexes.
    return " ".join(f"“{_as_text(part)}”" if index % 2 else part.hex(" ") for index, part in parts if part)
