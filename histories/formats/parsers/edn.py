"""EDN, the notation of Clojure data in which Jepsen, Knossos and Elle write histories.

| EDN                     | Python                                                             |
| ----------------------- | ------------------------------------------------------------------ |
| `nil`, `true`, `false`  | None, True, False                                                  |
| `1`, `0x1f`, `1N`       | int                                                                |
| `1.5`, `1.5M`, `1/3`    | float; exact numbers are texts: `1.5`, `1/3`                       |
| `"text"`, `\\a`          | str                                                                |
| `:name`, `name`         | `Keyword`, a str with its colon; str                               |
| `[1 2]`, `(1 2)`        | tuple                                                              |
| `#{1 2}`                | frozenset                                                          |
| `{:a 1}`                | dict; inside a set, or as a key, the frozenset of its items        |
| `#tag form`             | `Tagged`                                                           |
| `#:db{:id 1}`           | the dict of `{:db/id 1}`                                           |

Source: the specification at github.com/edn-format/edn, and what Clojure's printer writes beyond it.
"""

import math
import re
from collections.abc import Iterator
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from typing import Any, Final, NamedTuple

from splitbrain.errors import HistoryError

from ...operation import Value
from .lines import shorten

type Form = Any
"""A parsed EDN value: any type in the right column of the table above."""

MAX_DEPTH: Final = 200
MAX_DIGITS: Final = 4300
"""How deep forms may be nested, and how long a number may be (Python's own limit)."""


class Keyword(str):
    """`:name`, with its colon."""

    __slots__ = ()


class Tagged(NamedTuple):
    """A tagged form. The tag of `#inst "1985"` is `#inst`."""

    tag: str
    form: Form


class CutOffError(HistoryError):
    """The text ends inside a form. The outermost open form begins on `start_line`."""

    start_line = 0


def elements(path: str, text: str) -> Iterator[tuple[int, Form]]:
    """Yield each top-level form with the line (from 1) on which it starts.

    If the first form is a vector or a list, yield its elements instead; nothing may follow it. Raises `HistoryError`
    with the path, line and reason, or `CutOffError` if the text ends inside a form.
    """
    reader = _Reader(path, 1, text, unwraps_list=True)
    line = 1
    counted = 0
    for form in reader.until(""):
        line += text.count("\n", counted, reader.begin)
        counted, reader.unwraps_list = reader.begin, False  # Only the first form may be the enclosing list.
        yield line, form


def read(path: str, line: int, text: str) -> list[Form]:
    """Parse all forms of a text that starts on `line` of the file. Raises `HistoryError`."""
    return [*_Reader(path, line, text).until("")]


def first(path: str, line: int, text: str) -> tuple[Form, str]:
    """Return the first form and the remaining text, or `(None, "")` if there is none. Raises `HistoryError`."""
    reader = _Reader(path, line, text)
    for form in reader.until(""):
        return form, text[next(reader.tokens).start() :]
    return None, ""


def write(value: Value) -> str:
    """Format the value as one line of EDN, which `read` parses to an equal value."""
    if isinstance(value, str):
        return f'"{value.translate(_ESCAPES)}"'
    if isinstance(value, tuple):
        return f"[{' '.join(map(write, value))}]"
    return "nil" if value is None else repr(value).lower()


_ESCAPES: Final = {code: f"\\u{code:04x}" for code in (*range(0x20), *range(0x7F, 0xA0), 0x2028, 0x2029)}
_ESCAPES.update(str.maketrans({'"': '\\"', "\\": "\\\\", "\n": "\\n", "\t": "\\t", "\r": "\\r"}))

_CLOSES: Final = {"(": ")", "[": "]", "{": "}", "#{": "}"}
_TOKENS: Final = re.compile(
    r"""  \{ ((?: (?: :[\w-]+ | [1-9][0-9]{0,18} | 0 | nil) [ ,]+ )++)  # begins a map with simple atoms: fewer tokens
        | \#[{_] | [()\[\]{}]                               # begins a set, or discards a form; a bracket
        | [^\s,";\\] [^\s,()\[\]{}";]*+                     # most atoms, and tags
        | "[^"\\]*+ (?: \\. [^"\\]*+ )*+ (?: " | \\?\Z )    # a string, perhaps one that never ends
        | \\.? [^\s,()\[\]{}";]*+ | ;[^\n]* | \Z            # a character; a comment; the end
    """,
    re.DOTALL | re.VERBOSE,
)
"""Only whitespace separates tokens. Possessive quantifiers prevent backtracking on hostile input."""


class _Reader:
    """Builds forms from tokens. `begin` is the offset of the latest top-level form."""

    def __init__(self, path: str, line: int, text: str, *, unwraps_list: bool = False) -> None:
        self.path = path
        self.line = line
        self.text = text
        self.unwraps_list = unwraps_list
        self.tokens = _TOKENS.finditer(text)
        self.begin = 0

    def until(self, closing: str | None, depth: int = 0) -> Iterator[Form]:
        """Yield forms until the `closing` token.

        It is "" for the end of the text, and None where a form must follow.
        """
        for token in self.tokens:
            word = token[0]
            if not depth:
                self.begin = token.start()
            try:
                if token[1] and depth <= MAX_DEPTH:  # Fast path: the token is `{` with the map's first atoms.
                    atoms = map(_atom, token[1].replace(",", " ").split())
                    yield _collection("{", [*atoms, *self.until("}", depth + 1)])
                elif (atom := _atom(word)) is not _NO_ATOM:
                    yield atom
                elif word == closing:
                    return
                elif word in ("", ")", "]", "}"):
                    raise ValueError(f"{closing or 'a form'} is missing" if closing != "" else f"unmatched {word}")
                elif depth > MAX_DEPTH:
                    raise ValueError(f"nested deeper than {MAX_DEPTH}")
                elif self.unwraps_list and not depth and word in ("(", "["):
                    self.unwraps_list = False
                    yield from self.until(_CLOSES[word])
                    for _ in self.until(""):
                        raise self.error_at("unexpected data after the operations", self.begin)
                elif word in _CLOSES:
                    yield _collection(word, [*self.until(_CLOSES[word], depth + 1)])
                # discards the next form
                elif word == "#_":
                    next(self.until(None, depth + 1))
                elif word[0] == "#":
                    yield _tagged(word, next(self.until(None, depth + 1)))
            except ValueError as error:
                is_last = token.end() == len(self.text) and word not in (")", "]", "}")
                raise self.error_at(error, token.start(), is_cut_off=is_last and closing != "") from None

    def error_at(self, why: object, offset: int, *, is_cut_off: bool = False) -> HistoryError:
        line, begun = (self.line + self.text.count("\n", 0, position) for position in (offset, self.begin))
        if not is_cut_off:
            return HistoryError(f"not EDN: {why}", self.path, line)
        where = f", in the form that begins on line {begun}" if begun < line else ""
        error = CutOffError(f"cut off: {why}{where}", self.path, line)
        error.start_line = begun
        return error


def _collection(opening: str, items: list[Form]) -> Form:
    """Build a tuple, frozenset or dict, depending on the opening bracket."""
    if opening in ("(", "["):
        return tuple(items)
    if opening == "#{":
        if len(unique := frozenset(map(_hashable, items))) < len(items):
            raise ValueError("a set has two equal elements")
        return unique
    try:
        form = dict(zip(items[::2], items[1::2], strict=False))
    except TypeError:  # A key contains a map.
        form = dict(zip(map(_hashable, items[::2]), items[1::2], strict=False))
    if 2 * len(form) < len(items):
        raise ValueError("a map has a key without a value" if len(items) % 2 else "a map has two equal keys")
    return form


def _hashable(form: Form) -> Form:
    if isinstance(form, dict):
        return frozenset(map(_hashable, form.items()))
    return tuple(map(_hashable, form)) if isinstance(form, tuple) else form


def _tagged(tag: str, form: Form) -> Form:
    """The form with that tag. The keywords of `#:db{:id 1, :_/n 2, :a/b 3}` are `:db/id`, `:n` and `:a/b`."""
    if not re.fullmatch(r"#(?:[^\W\d_].*|:[^\W\d][^/:]*)", tag):
        raise ValueError(f"{shorten(tag)} is not a valid tag")
    if not tag.startswith("#:"):
        return Tagged(tag, form)
    if not isinstance(form, dict):
        raise ValueError(f"{shorten(tag)} is the namespace of a map, and no map follows")
    full = {key: key if "/" in key else f"{tag[1:]}/{key[1:]}" for key in form if isinstance(key, Keyword)}
    return {Keyword(re.sub("^:_/", ":", full[key])) if key in full else key: held for key, held in form.items()}


_NO_ATOM: Final = sentinel("_NO_ATOM")
_NAMED: Final = {"nil": None, "true": True, "false": False, "##Inf": math.inf, "##-Inf": -math.inf, "##NaN": math.nan}
_CHARACTERS: Final = {"newline": "\n", "return": "\r", "space": " ", "tab": "\t", "backspace": "\b", "formfeed": "\f"}
_NUMBER: Final = re.compile(
    r"[+-]?(?:(?P<integer>(?:0|[1-9][0-9]*)N?|0[xX][0-9a-fA-F]+)|(?P<ratio>[0-9]+/0*[1-9][0-9]*)"
    r"|(?:0|[1-9][0-9]*)(?:\.[0-9]*)?(?:[eE][+-]?[0-9]{1,9})?(?P<exact>M)?)"
)
_STRING: Final = re.compile(r'"(?:[^"\\]++|\\(?:[trnbf\\"0-3]|[4-7](?![0-7]{2})|u[0-9a-fA-F]{4}))*+"')


@lru_cache(1 << 14)
def _atom(token: str) -> Form:
    """Parse a token. Return `_NO_ATOM` for a bracket, tag or comment. Raises `ValueError` if it is malformed."""
    begin = token[:1]
    if "1" <= begin <= "9" and token.isdecimal() and token.isascii() and len(token) < MAX_DIGITS:
        return int(token)  # Fast path for timestamps, which always miss the cache.
    if begin.isdigit() or (begin in "+-" and token[1:2].isdigit()):
        return _number(token)
    if begin == '"':
        return _string(token)
    if begin == "\\":
        if not (token[1:] in _CHARACTERS or re.fullmatch(r"\S|u[0-9a-fA-F]{4}", token[1:])):
            raise ValueError(f"\\{shorten(token[1:])} is not a valid character")
        return _CHARACTERS.get(token[1:]) or (_string(f'"{token}"') if token[2:] else token[1])
    if token == ":":
        raise ValueError("a colon without a name")
    if begin == ":":
        return Keyword(token)
    # An empty `begin`, the end of the text, is also `in` this string.
    return _NAMED.get(token, _NO_ATOM if begin in "#;()[]{}" else token)


def _number(token: str) -> Form:
    number = _NUMBER.fullmatch(token) if len(token) <= MAX_DIGITS else None
    if number and number["integer"]:
        return int(token.removesuffix("N"), 0)
    if number and (number["ratio"] or number["exact"]):
        return str(Fraction(token) if number["ratio"] else Decimal(token[:-1]))
    if not number or math.isinf(float(token)):
        raise ValueError(f"{shorten(token)} is not a number, or is too large")
    return float(token)


def _string(token: str) -> str:
    """Unquote and unescape a string literal, joining Java's surrogate pairs."""
    if not _STRING.fullmatch(token):
        raise ValueError(f"the string {shorten(token)} is unterminated or has an unknown escape")
    if "\\" not in token:
        return token[1:-1]
    halves = token[1:-1].encode("raw_unicode_escape").decode("unicode_escape")
    try:
        return halves.encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeDecodeError:
        raise ValueError("a string contains an unpaired Unicode surrogate") from None
