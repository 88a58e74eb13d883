"""Replaces secrets with *stand-ins* such as `**+%^%**%+^^`, in any text or binary format.

A stand-in has the length of its secret, so offsets and length fields stay valid. It depends only on that length and
the secret's name, so it reveals nothing else. Distinct secrets have distinct stand-ins, and a part of a secret becomes
the same part of its stand-in, so a masked history keeps its verdict.

A secret is often incomplete: messages are truncated, and packets split it. So any `MIN_PART_BYTES` of it are replaced,
and a shorter beginning if an ellipsis follows.
"""

import os
import re
import sys
from binascii import crc32
from collections.abc import Iterable, Iterator, Mapping
from functools import cache, cached_property
from itertools import chain
from typing import Final, NamedTuple

from .recognition import MIN_SECRET_CHARS, looks_random
from .spellings import spellings_of

MIN_PART_BYTES: Final = 12
MIN_DISTINCT_BYTES: Final = 4
"""Text with fewer distinct bytes, such as `xxxxxx`, also occurs as padding."""

_SYMBOLS: Final = b"*%+^"
"""The bytes of stand-ins. JSON, XML, Python and the shell need no escapes for them."""
_WORD_BYTES: Final = 8
_DIGITS_TO_ZERO: Final = bytes.maketrans(b"123456789", b"0" * 9)
_MIN_REPETITIVE_BYTES: Final = 1 << 16
_ELLIPSES: Final = ("…".encode(), b"...")
_SYNTAX: Final = rb'["\\\x00-\x1f\x7f-\xff]'
"""Parts of a secret never include these bytes, so replacing one cannot break a string, an escape or a character."""
_NUMBERS: Final = rb"[-+\d\s.,:_\[\]]+"
_BEFORE_JSON_NUMBER: Final = rb'(?:":|[\[,])\s*[-\d.]*\Z'
_UNFINISHED_ESCAPE: Final = rb"(?<!\\)(?:\\\\)*\\(?:u[0-9a-fA-F]{0,3})?\Z"
_CONTEXT_BYTES: Final = 64


class Mask:
    """Masks the keys of `secrets`, whose values are their names. It is false if there is nothing to mask."""

    def __init__(self, secrets: Mapping[str, str]) -> None:
        self._secrets = {
            secret: name for secret, name in secrets.items() if _is_rare(secret.encode(errors="surrogateescape"))
        }

    def __bool__(self) -> bool:
        return bool(self._secrets)

    def apply[T: (str, bytes)](self, content: T) -> T:
        """Replace the secrets with their stand-ins."""
        if not self._secrets:
            return content
        if isinstance(content, str):
            return self.apply(content.encode(errors="surrogatepass")).decode(errors="surrogatepass")
        matches = [safe for match in self._secret_search.matches(content) if (safe := _safe_part(match, content))]
        return _replaced(content, matches, self._stand_ins) if matches else content

    def undo[T: (str, bytes)](self, content: T) -> T:
        """Replace the stand-ins with their secrets."""
        if not self._secrets:
            return content
        if isinstance(content, str):
            return self.undo(content.encode(errors="surrogatepass")).decode(errors="surrogatepass")
        if b"**" not in content:
            return content
        return re.sub(rb"[*%%+^]{%d,}" % MIN_SECRET_CHARS, self._original, content)

    def has_secret(self, data: bytes) -> bool:
        """Whether the data contains a whole secret in plain form."""
        plain_forms = (secret.encode(errors="surrogateescape") for secret in self._secrets)
        return any(secret in data and not _is_own_text(secret) for secret in plain_forms)

    def _original(self, symbols: re.Match[bytes]) -> bytes:
        search, originals = self._reversal
        is_abbreviated = symbols.string.startswith(_ELLIPSES, symbols.end())
        text = symbols[0] + b"..." * is_abbreviated
        return _replaced(text, search.matches(text), originals)[: len(symbols[0])]

    @cached_property
    def _labels(self) -> dict[bytes, str]:
        """Each text to search for, with a label from which its stand-in is derived."""
        labels: dict[bytes, str] = {}
        for secret, name in self._secrets.items():
            spellings = spellings_of(secret)
            parts = (part for each in spellings for part in re.split(_SYNTAX, each) if len(part) >= MIN_PART_BYTES)
            for number, text in enumerate((*spellings, *parts)):
                if _is_rare(text):
                    labels.setdefault(text, f"{name} {len(secret)} {number}")
        return labels

    @cached_property
    def _secret_search(self) -> _Search:
        plain_forms = (secret.encode(errors="surrogateescape") for secret in self._secrets)
        return _Search(self._labels, abbreviated=plain_forms)

    @cached_property
    def _stand_ins(self) -> dict[bytes, bytes]:
        originals: dict[bytes, bytes] = {}
        for text, label in self._labels.items():
            while (stand_in := _stand_in(label, len(text))) in originals:
                label += "'"
            originals[stand_in] = text
        return {text: stand_in for stand_in, text in originals.items()}

    @cached_property
    def _reversal(self) -> tuple[_Search, dict[bytes, bytes]]:
        originals = {stand_in: text for text, stand_in in self._stand_ins.items()}
        abbreviated = (self._stand_ins[text] for text in self._secret_search.by_beginning)
        return _Search(originals, abbreviated), originals


class _Match(NamedTuple):
    """`data[start:end]` equals `text[offset : offset + end - start]`."""

    start: int
    end: int
    text: bytes
    offset: int


class _Search:
    """Finds texts and their parts. Long texts are found in a time that does not depend on their number.

    Any `MIN_PART_BYTES` of the data include a *word* of 8 bytes that starts at a multiple of 4. So the search looks up
    only those words, in the set of all words of the texts, and extends each hit in both directions.
    """

    def __init__(self, texts: Iterable[bytes], abbreviated: Iterable[bytes]) -> None:
        texts = [*texts]
        self._by_words = [
            text
            for text in texts
            if len(text) >= MIN_PART_BYTES and not text.isdigit() and not re.search(_SYNTAX, text)
        ]
        self._words = {word for text in self._by_words for word in _all_words(text)}
        self._word_shapes = {word for text in self._by_words for word in _all_words(text.translate(_DIGITS_TO_ZERO))}
        self._word_shapes -= {*_words(b"0" * _WORD_BYTES, 0)}  # A part that has only digits is not replaced.
        self.by_beginning = sorted({*texts}.difference(self._by_words).union(abbreviated))
        """The texts that are found if they are complete or abbreviated."""
        self._beginnings = {text[:MIN_SECRET_CHARS] for text in self.by_beginning}

    def matches(self, data: bytes) -> Iterator[_Match]:
        for beginning in self._beginnings:
            if beginning in data:
                yield from self._complete_or_abbreviated(beginning, data)
        if len(data) >= _MIN_REPETITIVE_BYTES and not self._may_have_part(data):
            return
        if hits := self._words.intersection(_words(data, 0)) | self._words.intersection(_words(data, 4)):
            yield from self._parts(hits, data)

    def _may_have_part(self, data: bytes) -> bool:
        """A quick test for histories and event logs, most of whose lines differ only in their digits."""
        shapes = b"\n".join(set(data.translate(_DIGITS_TO_ZERO).split(b"\n")))
        is_repetitive = len(shapes) < len(data) // _WORD_BYTES
        return not is_repetitive or not self._word_shapes.isdisjoint(_all_words(shapes))

    def _complete_or_abbreviated(self, beginning: bytes, data: bytes) -> Iterator[_Match]:
        texts = [text for text in self.by_beginning if text.startswith(beginning)]
        for start in _positions(beginning, data):
            for text in texts:
                end = start + _common_length(data[start : start + len(text)], text)
                # A beginning with quotation marks, such as `{"type":"`, could be the structure of the data.
                is_abbreviated = data.startswith(_ELLIPSES, end) and b'"' not in data[start:end]
                if end - start == len(text) or is_abbreviated:
                    yield _Match(start, end, text, 0)

    def _parts(self, hits: set[int], data: bytes) -> Iterator[_Match]:
        found: dict[tuple[bytes, int], range] = {}  # By the position at which the whole text would start.
        for word in (hit.to_bytes(_WORD_BYTES, sys.byteorder) for hit in hits):
            places = [(text, offset) for text in self._by_words for offset in _positions(word, text)]
            for position in _positions(word, data) if len(set(word)) > 2 else ():
                for text, offset in places:
                    origin = position - offset
                    if position in found.get((text, origin), ()):
                        continue
                    start = position - _common_length(data[max(0, origin) : position][::-1], text[:offset][::-1])
                    end = position + _common_length(data[position : origin + len(text)], text[offset:])
                    found[text, origin] = range(start, end)
                    if end - start >= MIN_PART_BYTES:
                        yield _Match(start, end, text, start - origin)


def _replaced(data: bytes, matches: Iterable[_Match], replacements: Mapping[bytes, bytes]) -> bytes:
    """Replace the matches. They overlap if two secrets have a common prefix: the longest, then a whole text, wins."""
    ranks = {text: -number for number, text in enumerate(replacements)}

    def priority(match: _Match) -> tuple[int, bool, int, _Match]:
        length = match.end - match.start
        return length, length == len(match.text), ranks[match.text], match

    result = bytearray(data)
    for start, end, text, offset in sorted(matches, key=priority):
        result[start:end] = replacements[text][offset : offset + end - start]
    return bytes(result)


def _safe_part(match: _Match, data: bytes) -> _Match | None:
    """Return as much of the match as can be replaced without changing the meaning of the data around it."""
    start, end, text, offset = match
    found = data[start:end]
    before = data[max(0, start - _CONTEXT_BYTES) : start]
    if not _is_rare(found) or _is_own_text(found):
        return None
    if re.fullmatch(_NUMBERS, found) and (found != text or re.search(_BEFORE_JSON_NUMBER, before)):
        return None
    # A secret that begins with `n` also matches the end of the escape `\n`.
    if b"\\" in before and re.search(_UNFINISHED_ESCAPE, before) and found[:1] in b"bfnrtuacdeABCDEF0123456789":
        return _safe_part(_Match(start + 1, end, text, offset + 1), data)
    return match


def _is_rare(text: bytes) -> bool:
    """Short words and numbers also occur by chance, for example as the values of a workload."""
    min_length = MIN_PART_BYTES if re.fullmatch(_NUMBERS, text) else MIN_SECRET_CHARS
    return len(text) >= min_length and len(set(text)) >= MIN_DISTINCT_BYTES


@cache
def _is_own_text(text: bytes) -> bool:
    """Whether Splitbrain's source code contains the text.

    A password such as `postgres` or `operation` is public then, and replacing it would damage our formats and commands.
    """
    return not looks_random(text.decode("latin-1")) and text in _own_source()


@cache
def _own_source() -> bytes:
    package = os.path.dirname(os.path.dirname(os.path.dirname(__file__)))
    sources = []
    for folder, _, names in os.walk(package, followlinks=True):
        for name in names:
            if name.endswith((".py", ".html", ".js", ".css")):
                with open(os.path.join(folder, name), "rb") as file:
                    sources.append(file.read())
    return b"".join(sources)


def _stand_in(label: str, length: int) -> bytes:
    """Return groups of two asterisks and four symbols, chosen by Knuth's 64-bit linear congruential generator."""
    state = crc32(label.encode(errors="replace"))
    symbols = bytearray()
    for position in range(length):
        state = (state * 6364136223846793005 + 1442695040888963407) % 2**64
        symbols.append(_SYMBOLS[0 if position % 6 < 2 else state >> 62])
    return bytes(symbols)


def _words(data: bytes, start: int) -> memoryview:
    """Return the consecutive words of the data from this position, as integers."""
    count = max(0, len(data) - start) // _WORD_BYTES
    return memoryview(data)[start : start + count * _WORD_BYTES].cast("Q")


def _all_words(data: bytes) -> Iterator[int]:
    """Return the words at every position."""
    return chain.from_iterable(_words(data, start) for start in range(_WORD_BYTES))


def _positions(part: bytes, data: bytes) -> Iterator[int]:
    position = -1
    while (position := data.find(part, position + 1)) >= 0:
        yield position


def _common_length(first: bytes, second: bytes) -> int:
    """Return the length of the common prefix."""
    shorter = min(len(first), len(second))
    if first[:shorter] == second[:shorter]:
        return shorter
    return next(index for index in range(shorter) if first[index] != second[index])
