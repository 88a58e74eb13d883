"""Classifies client error messages as a missing item, a lost response, a request that was not served, or unknown."""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Any, Final

_ITEM: Final = "key|object|item|file|blob|entry|document|doc|record|value|element|entity"
_MISSING: Final = (
    rf"\bno such (?:{_ITEM})\b|\b(?:{_ITEM})(?: was| is)? (?:not found|does ?n[o ]t exist)|\bcache miss\b|\benoent\b"
    r"|^(?:err |error )?(?:not found|does not exist|no node|key(?= error))(?: error| exception)?$|^redis nil$"
)
_CONTAINER: Final = r"\bno such (?:bucket|table|host)|\b(?:bucket|table|host|route|database|container) (?:not|does)"
"""A missing bucket also returns 404, but that reveals nothing about the key."""

_LOST: Final = (
    r"time(?:d )? ?out|deadline|\b(?:dis|re)?connect(?!ion pool)|\beconn|\bepipe\b|\betimedout\b|broken pipe|\beof\b"
    r"|reset by peer|unavailable|unreachable|no route to|socket|network|cancell?ed|interrupted|gave up|incomplete read"
    r"|no (?:answer|reply|response)|outcome unknown|unknown outcome|indeterminate|ambiguous|\bcrash|^read error(?: |$)"
    r"|internal (?:server )?error|bad gateway|bad status line"
)
_NOT_SERVED: Final = (
    r"leader|quorum|primary|cluster ?down|overload|throttl|slow down|too many|rate limit|\bbusy|\bloading|try ?again"
    r"|denied|forbidden|unauthori|deadlock|serializ|conflict|\bis locked"
)
# An HTTP error status, as in `HTTP Error 404` or `status=503`, but not a quantity such as `500 ms`.
_STATUS: Final = (
    r"(?i)(?:^|\b(?:http\S*|status|code|\w*(?:error|exception)|occurred)\W{1,4})([45]\d\d)(?![\w.])"
    r"(?! ?(?:ms|bytes|s)\b)"
)
_ADDRESS: Final = r"\w+://\S+|(?<!\w)/\S+"
_QUOTED: Final = r"""(?<=[( ])(['"])[\w.:-]*\1(?!:)"""  # a quoted name, as in `KeyError('timeout')`
_MAX_TEXT_CHARS: Final = 1000


def text_of_error(error: Any) -> str:
    """Flatten a structured error to text, as in `NoSuchKey: The key does not exist`."""
    return (": ".join(_texts(error)) if isinstance(error, dict | list | tuple) else "") or "error"


def is_missing(error: object) -> bool:
    """Return whether the error definitely means that the key is missing, like `HTTP Error 404` or `NoSuchKey`."""
    return _categories(error) == {"missing"}


def hints_at_missing(error: object) -> bool:
    """Return whether the error mentions a missing item, even if it also suggests other causes."""
    return (
        "missing" in _categories(error)
        or re.search(r"(?i)not.?(?:found|exist)|no.?such|missing", str(error)) is not None
    )


def is_lost(error: object) -> bool:
    """Return whether the error is known to be indeterminate: a timeout, a lost connection or a server failure."""
    return "lost" in _categories(error) and "missing" not in _categories(error)


def is_silent_on_key(error: object) -> bool:
    """Return whether the error reveals nothing about the key, because the response was lost or the request rejected."""
    return bool(_categories(error)) and "missing" not in _categories(error)


@lru_cache(4096, typed=True)
def _categories(error: object) -> frozenset[str]:
    """Return the error's categories. A key may be called `timeout`, so quoted names are a fallback, and paths are
    ignored.
    """
    text = str(error)[:_MAX_TEXT_CHARS] if type(error) in (str, int) else ""
    if not re.search(r"[A-Za-z]{3}|^[45]", text):  # Most values have neither a word nor a status.
        return frozenset()
    text = re.sub(_ADDRESS, " ", text)
    unquoted = re.sub(_QUOTED, " ", text)
    return _categorize_text(text) if unquoted == text else _categorize_text(unquoted) or _categorize_text(text)


def _categorize_text(text: str) -> frozenset[str]:
    status = int(found[1]) if (found := re.search(_STATUS, text)) else 0
    return _categorize_words(status, re.sub(r"[0-9]+", "0", text))


@lru_cache(4096)
def _categorize_words(status: int, text: str) -> frozenset[str]:
    """Cached, because many texts differ only in their numbers."""
    parts = [_words(part) for part in re.split(r"[:;(){}\[\],]|\.(?=[A-Z])", text)]

    def mentions(pattern: str) -> bool:
        return any(re.search(pattern, part) for part in parts)

    matches = {
        "missing": status in (404, 410) or mentions(_MISSING),
        "lost": status >= 500 or status == 408 or mentions(_LOST),
        "not served": status not in (0, 400, 404, 410) or mentions(_NOT_SERVED) or mentions(_CONTAINER),
    }
    return frozenset(category for category, is_match in matches.items() if is_match)


def _words(text: str) -> str:
    """`file not found error` for `FileNotFoundError`."""
    return " ".join(re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+", text)).lower()


def _texts(error: Any) -> Iterator[str]:
    if isinstance(error, dict):
        for name, value in error.items():
            if type(value) is int or value is True:  # These are meaningless without the field name.
                yield str(name) if value is True else f"{name} {value}"
            else:
                yield from _texts(value)
    elif isinstance(error, list | tuple):
        for item in error:
            yield from _texts(item)
    elif error not in (None, "", False):
        yield str(error).removeprefix(":")
