"""Replaces texts, and their parts, with the same parts of other texts of equal length."""

import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from itertools import chain
from typing import Final, NamedTuple

MIN_PART_BYTES: Final = 12
MIN_BEGINNING_BYTES: Final = 6
ELLIPSES: Final = ("…".encode(), b"...")
SYNTAX: Final = rb'["\\\x00-\x1f\x7f-\xff]'
"""A text with these bytes has no parts, so replacing a part cannot break a string, an escape or a character."""

_WORD_BYTES: Final = 8
_DIGITS_TO_ZERO: Final = bytes.maketrans(b"123456789", b"0" * 9)
_MAX_LINE_BYTES: Final = 256


class Match(NamedTuple):
    """`data[start:end]` equals `text[offset : offset + end - start]`."""

    start: int
    end: int
    text: bytes
    offset: int


class Substitution:
    """Finds whole texts, any `MIN_PART_BYTES` of them, and the beginnings of the `abbreviated` ones before an ellipsis.

    A pattern with all parts would be far too slow for a history. Instead, any part includes a *word* of 8 bytes that
    starts at a multiple of 4 in the data. So only those words are looked up, and each hit is extended both ways.
    """

    def __init__(self, replacements: Mapping[bytes, bytes], abbreviated: Iterable[bytes]) -> None:
        self._replacements = replacements
        self._ranks = {text: -number for number, text in enumerate(replacements)}
        self._divisible = [text for text in replacements if _has_parts(text)]
        self._words = {word for text in self._divisible for word in _all_words(text)}
        self._word_shapes = {word for text in self._divisible for word in _all_words(text.translate(_DIGITS_TO_ZERO))}
        self._word_shapes -= {*_words(b"0" * _WORD_BYTES, 0)}  # A part that has only digits is not replaced.
        self._line_has_word_shape = lru_cache(1024)(self._has_word_shape)
        self._by_beginning: dict[bytes, list[bytes]] = {}
        for text in {*replacements}.difference(self._divisible).union(abbreviated):
            self._by_beginning.setdefault(text[:MIN_BEGINNING_BYTES], []).append(text)

    def matches(self, data: bytes) -> Iterator[Match]:
        for beginning in self._by_beginning:
            if beginning in data:
                yield from self._whole_or_abbreviated(beginning, data)
        if self._may_have_part(data):
            for hit in self._words.intersection(chain(_words(data, 0), _words(data, 4))):
                yield from self._parts(hit.to_bytes(_WORD_BYTES, sys.byteorder), data)

    def replace(self, data: bytes, matches: Iterable[Match]) -> bytes:
        """Matches overlap if two texts have a common prefix. The longest wins, then a whole text, then the first."""

        def priority(match: Match) -> tuple[int, bool, int, Match]:
            length = match.end - match.start
            return length, length == len(match.text), self._ranks[match.text], match

        result = bytearray(data)
        for start, end, text, offset in sorted({*matches}, key=priority):
            result[start:end] = self._replacements[text][offset : offset + end - start]
        return bytes(result)

    def _may_have_part(self, data: bytes) -> bool:
        """A quick test for histories and event logs, most of whose lines differ only in their digits."""
        shape = data.translate(_DIGITS_TO_ZERO)
        if len(shape) <= _MAX_LINE_BYTES:
            return self._line_has_word_shape(shape)
        distinct_lines = b"\n".join(set(shape.split(b"\n")))
        is_repetitive = len(distinct_lines) < len(data) // _WORD_BYTES
        return not is_repetitive or self._has_word_shape(distinct_lines)

    def _has_word_shape(self, shape: bytes) -> bool:
        return not self._word_shapes.isdisjoint(_all_words(shape))

    def _whole_or_abbreviated(self, beginning: bytes, data: bytes) -> Iterator[Match]:
        for start in _positions(beginning, data):
            for text in self._by_beginning[beginning]:
                end = start + _common_length(data[start : start + len(text)], text)
                # A beginning with quotation marks, such as `{"type":"`, could be the structure of the data.
                is_abbreviated = data.startswith(ELLIPSES, end) and b'"' not in data[start:end]
                if end - start == len(text) or is_abbreviated:
                    yield Match(start, end, text, 0)

    def _parts(self, word: bytes, data: bytes) -> Iterator[Match]:
        if len(set(word)) <= 2:  # Padding has such a word at every position.
            return
        places = [(text, offset) for text in self._divisible for offset in _positions(word, text)]
        for position in _positions(word, data):
            for text, offset in places:
                origin = position - offset  # where the whole text would start
                start = position - _common_length(data[max(0, origin) : position][::-1], text[:offset][::-1])
                end = position + _common_length(data[position : origin + len(text)], text[offset:])
                if end - start >= MIN_PART_BYTES:
                    yield Match(start, end, text, start - origin)


def _has_parts(text: bytes) -> bool:
    return len(text) >= MIN_PART_BYTES and not text.isdigit() and not re.search(SYNTAX, text)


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
