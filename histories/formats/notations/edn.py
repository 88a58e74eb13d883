"""EDN, the notation of Clojure data in which Jepsen, Knossos and Elle write histories.

| EDN                     | Python                                                             |
| ----------------------- | ------------------------------------------------------------------ |
| `nil`, `true`, `false`  | None, True, False                                                  |
| `1`, `0x1f`, `1N`       | int                                                                |
| `1.5`, `1.5M`, `1/3`    | float, Decimal, Fraction                                           |
| `"text"`, `\\a`          | str                                                                |
| `:name`, `name`         | `Keyword`, `Symbol`: strings, that of a keyword with its colon     |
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
from contextlib import suppress
from dataclasses import dataclass
from decimal import Decimal, InvalidOperation
from fractions import Fraction
from functools import lru_cache
from typing import Any, Final, TypeAlias

from ....errors import HistoryError
from ...operation import Value
from .lines import shorten

Form: TypeAlias = Any
"""What is on the right side of the table above."""

MAX_DEPTH: Final = 200
MAX_DIGITS: Final = 4300
"""How deep forms may be nested, and how long a number may be (Python's own limit)."""


class Keyword(str):
    """`:name`, with its colon."""

    __slots__ = ()


class Symbol(str):
    """A name that stands for itself."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class Tagged:
    """A form with a tag: that of `#inst "1985"` is `#inst`."""

    tag: str
    form: Form


class CutOffError(HistoryError):
    """The text ends inside a form. The outermost open form begins on line `begun`."""

    begun = 0


def elements(path: str, text: str) -> Iterator[tuple[int, Form]]:
    """The forms of the text, each with the line (from 1) on which it begins.

    If the first of them is a vector or a list, its elements stand in place of it, and nothing may follow. Raises
    `HistoryError` with path, line and reason; `CutOffError` if the text ends inside a form.
    """
    reader, is_first = _Reader(path, 1, text), True
    for token in reader.tokens:
        if is_first and token[0] in "([":
            yield from reader.until(_CLOSES[token[0]])
            for _ in reader.until(""):
                raise reader.malformed("something follows the end of the operations")
        else:
            for each in reader.outermost(token):
                is_first = False
                yield each


def read(path: str, line: int, text: str) -> list[Form]:
    """The forms of a text that stands on that line of the file. Raises `HistoryError`."""
    return [form for _, form in _Reader(path, line, text).until("")]


def first(path: str, line: int, text: str) -> tuple[Form, str]:
    """The first form of such a text, and what follows it; None of an empty text. Raises `HistoryError`."""
    reader = _Reader(path, line, text)
    return next(((form, text[reader.token.end() :]) for _, form in reader.until("")), (None, ""))


def untagged(form: Form) -> Form:
    """The form without the tags before it."""
    while isinstance(form, Tagged):
        form = form.form
    return form


def write(value: Value) -> str:
    """The value in EDN, on one line. `read` gives an equal one."""
    if value is None:
        return "nil"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str):
        return f'"{_UNPRINTABLE.sub(_escape, value)}"'
    if isinstance(value, tuple):
        return f"[{' '.join(map(write, value))}]"
    return repr(value)


_TOKENS: Final = re.compile(
    r"""  "[^"\\]*+ (?: \\. [^"\\]*+ )*+ (?: " | \\?\Z )    # a string, perhaps one that never ends
        | ;[^\n]*                                           # a comment
        | \#[{_]                                            # begins a set; discards a form
        | [()\[\]{}]
        | \\. [^\s,()\[\]{}";]*                             # a character
        | [^\s,()\[\]{}";]+                                 # any other atom, or a tag
    """,
    re.DOTALL | re.VERBOSE,
)
"""What is between tokens is white space. Nothing is ever tried twice, so that hostile text takes no longer."""

_CLOSES: Final = {"(": ")", "[": "]", "{": "}", "#{": "}"}
_NAMES: Final = {"(": "list", "[": "vector", "{": "map", "#{": "set"}

_UNPRINTABLE: Final = re.compile(r'["\\\x00-\x1f\x7f-\x9f\u2028\u2029]')
_ESCAPES: Final = {'"': '\\"', "\\": "\\\\", "\n": "\\n", "\t": "\\t", "\r": "\\r"}


class _Reader:
    """Builds forms from the tokens of a text. `token` is the last one that was read."""

    token: re.Match[str]

    def __init__(self, path: str, line: int, text: str) -> None:
        self.path, self.text, self.tokens = path, text, _TOKENS.finditer(text)
        self._line, self._counted, self._begun = line, 0, line

    def line(self, place: int) -> int:
        self._line += self.text.count("\n", self._counted, place) - self.text.count("\n", place, self._counted)
        self._counted = place
        return self._line

    def malformed(self, why: object) -> HistoryError:
        return HistoryError(f"not EDN: {why}", self.path, self.line(self.token.start()))

    def cut_off(self, why: object, place: int) -> CutOffError:
        error = CutOffError(f"cut off: {why}", self.path, self.line(place))
        error.begun = self._begun
        return error

    def until(self, closing: str) -> Iterator[tuple[int, Form]]:
        """The outermost forms up to this bracket, or to the end of the text."""
        for token in self.tokens:
            if token[0] == closing:
                return
            yield from self.outermost(token)
        if closing:
            self._begun = self.line(len(self.text))
            raise self.cut_off("the end of the operations is missing", len(self.text))

    def outermost(self, token: re.Match[str]) -> list[tuple[int, Form]]:
        self._begun = self.line(token.start())
        try:
            return [(self._begun, form) for form in self.form(token, 0)]
        except EOFError:
            raise self.cut_off("a string never ends", self.token.start()) from None
        except ValueError as error:
            raise self.malformed(error) from None

    def form(self, token: re.Match[str], depth: int) -> list[Form]:
        """The form that begins with the token; none if it is a comment, or discarded."""
        text, self.token = token[0], token
        if (atom := _atom(text)) is not _NO_ATOM:
            return [atom]
        if text[0] == ";":
            return []
        if depth == MAX_DEPTH:
            raise ValueError(f"nested deeper than {MAX_DEPTH}")
        if text in _CLOSES:
            return [_form(text, self.inside(token, depth + 1))]
        if text[0] != "#":
            raise ValueError(f"{text} closes nothing")
        for following in self.tokens:
            if following[0] in ")]}":
                raise ValueError(f"nothing follows {shorten(text)}")
            for form in self.form(following, depth + 1):
                return [] if text == "#_" else [_tagged(text, form)]
        raise self.cut_off(f"nothing follows {shorten(text)}", len(self.text))

    def inside(self, opening: re.Match[str], depth: int) -> list[Form]:
        """The forms between this bracket and the one that closes it."""
        found: list[Form] = []
        closing = _CLOSES[opening[0]]
        for token in self.tokens:
            self.token = token
            if (atom := _atom(token[0])) is not _NO_ATOM:
                found.append(atom)
            elif token[0] == closing:
                return found
            elif token[0] in ")]}":
                raise ValueError(f"{token[0]} closes {self.named(opening)}")
            else:
                found += self.form(token, depth)
        raise self.cut_off(f"{self.named(opening)} never ends", len(self.text))

    def named(self, opening: re.Match[str]) -> str:
        return f"the {_NAMES[opening[0]]} that begins on line {self.line(opening.start())}"


def _form(opened: str, items: list[Form]) -> Form:
    """The form that consists of these."""
    if opened == "{":
        if len(items) % 2:
            raise ValueError("a map has a key without a value")
        keys, values = items[::2], items[1::2]
        try:
            form = dict(zip(keys, values, strict=True))
        except TypeError:
            form = dict(zip(map(_hashable, keys), values, strict=True))
        if len(form) != len(keys):
            raise ValueError("a map has two equal keys")
        return form
    if opened == "#{":
        elements = frozenset(map(_hashable, items))
        if len(elements) != len(items):
            raise ValueError("a set has two equal elements")
        return elements
    return tuple(items)


def _tagged(tag: str, form: Form) -> Form:
    """The form with that tag. `#:db{:id 1}` is the map whose keyword is `:db/id`."""
    if not tag.startswith("#:"):
        return Tagged(tag, form)
    if not isinstance(form, dict):
        raise ValueError(f"{shorten(tag)} is the namespace of a map, and no map follows")
    return {_within(tag[1:], key): value for key, value in form.items()}


def _within(space: str, key: Form) -> Form:
    """The keyword in that namespace, if it names none of its own: `:_/id` is a plain `:id`."""
    if not isinstance(key, Keyword):
        return key
    if key.startswith(":_/"):
        return Keyword(":" + key[3:])
    return key if "/" in key else Keyword(f"{space}/{key[1:]}")


def _hashable(form: Form) -> Form:
    if isinstance(form, dict):
        return frozenset((key, _hashable(value)) for key, value in form.items())
    if isinstance(form, tuple):
        return tuple(map(_hashable, form))
    if isinstance(form, Tagged):
        return Tagged(form.tag, _hashable(form.form))
    return form


def _escape(match: re.Match[str]) -> str:
    return _ESCAPES.get(match[0]) or f"\\u{ord(match[0]):04x}"


_NO_ATOM: Final = object()
_CONSTANTS: Final = {
    "nil": None,
    "true": True,
    "false": False,
    "##Inf": math.inf,
    "##-Inf": -math.inf,
    "##NaN": math.nan,
}
_CHARACTERS: Final = dict(
    zip(("newline", "return", "space", "tab", "backspace", "formfeed"), "\n\r \t\b\f", strict=True)
)
_LETTERS: Final = dict(zip('trnbf\\"', '\t\r\n\b\f\\"', strict=True))
_NUMBER: Final = re.compile(
    r"[+-]?(?:(?P<integer>(?:0|[1-9][0-9]*)N?|0[xX][0-9a-fA-F]+)|(?P<ratio>[0-9]+/0*[1-9][0-9]*)"
    r"|(?:0|[1-9][0-9]*)(?:\.[0-9]*)?(?:[eE][+-]?[0-9]+)?(?P<exact>M)?)"
)
_STRING: Final = re.compile(r'"[^"\\]*+(?:\\.[^"\\]*+)*+"', re.DOTALL)
_ESCAPED: Final = re.compile(r"\\(?:u([0-9a-fA-F]{4})|([0-3]?[0-7]{1,2})|(.))", re.DOTALL)


@lru_cache(1 << 14)
def _atom(token: str) -> Form:
    """The value of the token. Raises `ValueError` if it is malformed, `EOFError` if it has no end."""
    begin = token[0]
    if "1" <= begin <= "9" and token.isdecimal() and token.isascii() and len(token) < MAX_DIGITS:
        return int(token)  # as most are: times, which never come again
    if begin.isdigit() or (begin in "+-" and token[1:2].isdigit()):
        return _number(token)
    if token in _CONSTANTS:
        return _CONSTANTS[token]
    if token == ":":
        raise ValueError("a colon without a name")
    if begin == '"':
        if not _STRING.fullmatch(token):
            raise EOFError
        return _unescaped(token[1:-1]) if "\\" in token else token[1:-1]
    if begin == "\\":
        if not (token[1:] in _CHARACTERS or re.fullmatch(r"\S|u[0-9a-fA-F]{4}", token[1:])):
            raise ValueError(f"\\{shorten(token[1:])} is no character")
        return _CHARACTERS.get(token[1:]) or (_unescaped(token) if token[2:] else token[1])
    if begin == "#" and not re.fullmatch(r"#(?:[{_]|[^\W\d_].*|:[^\W\d][^/:]*)", token):
        raise ValueError(f"{shorten(token)} is no tag")
    return _NO_ATOM if begin in "#;()[]{}" else Keyword(token) if begin == ":" else Symbol(token)


def _number(token: str) -> Form:
    if len(token) > MAX_DIGITS:
        raise ValueError(f"a number has more than {MAX_DIGITS} digits: {shorten(token)}")
    if not (number := _NUMBER.fullmatch(token)):
        raise ValueError(f"{shorten(token)} is no number")
    if number["integer"] or number["ratio"]:
        return Fraction(token) if number["ratio"] else int(token.removesuffix("N"), 0)
    with suppress(InvalidOperation):
        found = Decimal(token[:-1]) if number["exact"] else float(token)
        if found not in (math.inf, -math.inf):
            return found
    raise ValueError(f"{shorten(token)} is out of range")


def _unescaped(text: str) -> str:
    """The text without escapes. Pairs of surrogates, as Java has them, are joined to characters."""
    try:
        return _ESCAPED.sub(_unescape, text).encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeDecodeError:
        raise ValueError("a string holds half of a surrogate pair, which is not text") from None


def _unescape(escaped: re.Match[str]) -> str:
    unicode, octal, letter = escaped.groups()
    if letter and letter not in _LETTERS:
        raise ValueError(f"a string has the unknown escape \\{shorten(letter)}")
    return _LETTERS[letter] if letter else chr(int(unicode, 16) if unicode else int(octal, 8))
