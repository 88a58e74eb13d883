"""Replaces secrets with *stand-ins* such as `**+%^%**%+^^`, in any text or binary format.

A stand-in has the length of its secret, so offsets and length fields stay valid. It depends only on that length and
the secret's name, so it reveals nothing else. Distinct secrets have distinct stand-ins, and a part of a secret becomes
the same part of its stand-in, so a masked history keeps its verdict.

A secret is often incomplete: messages are truncated, and packets split it. So its parts are replaced too.
"""

import os
import re
from collections.abc import Iterator, Mapping
from functools import cache
from random import Random
from typing import Final

from .recognition import MIN_SECRET_CHARS, looks_random
from .spellings import spellings_of
from .substitution import ELLIPSES, MIN_PART_BYTES, SYNTAX, Match, Substitution

MIN_DISTINCT_BYTES: Final = 4
"""Text with fewer distinct bytes, such as `xxxxxx`, also occurs as padding."""

_SYMBOLS: Final = b"*%+^"
"""The bytes of stand-ins. JSON, XML, Python and the shell need no escapes for them."""
_STAND_IN_PART: Final = rb"[%b]{%d,}(?:%b)?" % (_SYMBOLS, MIN_SECRET_CHARS, b"|".join(map(re.escape, ELLIPSES)))
_NUMBERS: Final = rb"[-+\d\s.,:_\[\]]+"
_BEFORE_JSON_NUMBER: Final = rb'(?:":|[\[,])\s*[-\d.]*\Z'
_UNFINISHED_ESCAPE: Final = rb"(?<!\\)(?:\\\\)*\\(?:u[0-9a-fA-F]{0,3})?\Z"
_CONTEXT_BYTES: Final = 64


class Mask:
    """Masks the keys of `secrets`, whose values are their names. Only its constructor may import a module."""

    def __init__(self, secrets: Mapping[str, str]) -> None:
        originals: dict[bytes, bytes] = {}
        stand_ins: dict[bytes, bytes] = {}
        for text, label in _labeled_texts(secrets):
            if text not in stand_ins:
                stand_in = next(each for each in _candidates(label, len(text)) if each not in originals)
                stand_ins[text], originals[stand_in] = stand_in, text
        plain_forms = (secret.encode(errors="surrogateescape") for secret in secrets)
        self._secrets = [secret for secret in plain_forms if secret in stand_ins]
        self._masking = Substitution(stand_ins, abbreviated=self._secrets)
        self._unmasking = Substitution(originals, abbreviated=[stand_ins[secret] for secret in self._secrets])

    def apply[T: (str, bytes)](self, content: T) -> T:
        """Replace the secrets with their stand-ins."""
        if isinstance(content, str):
            return self.apply(content.encode(errors="surrogatepass")).decode(errors="surrogatepass")
        matches = [safe for match in self._masking.matches(content) if (safe := _safe_part(match, content))]
        return self._masking.replace(content, matches) if matches else content

    def undo[T: (str, bytes)](self, content: T) -> T:
        """Replace the stand-ins with their secrets."""
        if isinstance(content, str):
            return self.undo(content.encode(errors="surrogatepass")).decode(errors="surrogatepass")
        if b"*" not in content or b"**" not in content:  # The search for one byte is much faster.
            return content
        original = cache(lambda symbols: self._unmasking.replace(symbols, self._unmasking.matches(symbols)))
        return re.sub(_STAND_IN_PART, lambda match: original(match[0]), content)

    def has_secret(self, data: bytes) -> bool:
        """Whether the data contains a whole secret in plain form."""
        return any(secret in data and not is_own_text(secret) for secret in self._secrets)


@cache
def is_own_text(text: bytes) -> bool:
    """Whether Splitbrain's source code contains the text.

    A password such as `postgres` or `operation` is public then, and replacing it would damage our formats, commands
    and the viewer's scripts. Only the source can tell these from a password such as `sunflower`.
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


def _labeled_texts(secrets: Mapping[str, str]) -> Iterator[tuple[bytes, str]]:
    """Yield each text to search for, with a label from which its stand-in is derived."""
    for secret, name in secrets.items():
        spellings = spellings_of(secret)
        parts = (part for each in spellings for part in re.split(SYNTAX, each) if len(part) >= MIN_PART_BYTES)
        if _is_rare(spellings[0]):
            for number, text in enumerate(filter(_is_rare, (*spellings, *parts))):
                yield text, f"{name!a} {len(secret)} {number}"


def _candidates(label: str, length: int) -> Iterator[bytes]:
    """Yield stand-ins, which consist of groups of two asterisks and four symbols."""
    random = Random(label)
    while True:
        symbols = random.choices(_SYMBOLS, k=length)
        yield bytes(symbol if position % 6 >= 2 else ord("*") for position, symbol in enumerate(symbols))


def _safe_part(match: Match, data: bytes) -> Match | None:
    """Return as much of the match as can be replaced without changing the meaning of the data around it."""
    start, end, text, offset = match
    found = data[start:end]
    before = data[max(0, start - _CONTEXT_BYTES) : start]
    if not _is_rare(found) or is_own_text(found):
        return None
    if re.fullmatch(_NUMBERS, found) and (found != text or re.search(_BEFORE_JSON_NUMBER, before)):
        return None
    # A secret that begins with `n` also matches the end of the escape `\n`.
    if b"\\" in before and re.search(_UNFINISHED_ESCAPE, before) and found[:1] in b"bfnrtuacdeABCDEF0123456789":
        return _safe_part(Match(start + 1, end, text, offset + 1), data)
    return match


def _is_rare(text: bytes) -> bool:
    """Short words and numbers also occur by chance, for example as the values of a workload."""
    min_length = MIN_PART_BYTES if re.fullmatch(_NUMBERS, text) else MIN_SECRET_CHARS
    return len(text) >= min_length and len(set(text)) >= MIN_DISTINCT_BYTES
