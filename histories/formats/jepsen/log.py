"""The format `jepsen-log`: what Jepsen prints while it runs, in its log and in history.txt.

    INFO  jepsen.util - 3	:invoke	:cas	[1 5]
    INFO  jepsen.util - 3	:info	:cas	:timed-out

One line per invocation and completion: what the logger puts first, then process, type, function, value in EDN, and
sometimes what the client threw, as it is. Other lines are passed over. For what it all means see `ops`; there are no
times.
"""

import re
from typing import Final, TypeAlias

from ....errors import HistoryError, UsageError
from ...history import History
from ...reading import NO_OPTIONS, Options
from ..notations import edn
from ..notations.atoms import MAX_KNOWN
from ..notations.lines import Source, left_out
from ..rows.known_formats import constant, names_fields
from ..vocabulary import NEMESIS
from .forms import text_of, value_of
from .history import decoded
from .ops import Op, Ops, history, op

LINE: Final = re.compile(
    r"""(?:^|(?<=\s)) (?: (-?[0-9]{1,18}|:nemesis)\s+ | (:?[A-Za-z][\w.-]*|"[\w.-]+")\t )
        :(invoke|ok|fail|info)\s+ :(\S+) (?:\s+(.*))? $""",
    re.VERBOSE,
)
"""Who, by number or by name, did what. A name stands before a tab: others are words of somebody's sentence."""

_ALMOST: Final = re.compile(r"(?:^|\s)(?:-?[0-9]+\s+:(?:invoke|ok|fail|info)\s+\S|\S+\t:(?:invoke|ok|fail|info)\t)")
_MAY_GO_ON: Final = re.compile(r"[^\s\])}\"]$")


def read(path: str, data: bytes, options: Options = NO_OPTIONS) -> History:
    """The history in the file's bytes. A last line that is torn is left out with a warning.

    Raises `HistoryError` with path, line and reason.
    """
    if names_fields(options):
        raise UsageError("--fields is for records with names: a log of Jepsen has none")
    source = Source(path)
    *lines, last = decoded(path, data).split("\n")
    ops: Ops = []
    others: list[int] = []
    known: Known = {}
    try:
        for number, line in enumerate(lines, 1):
            source.number = number
            if found := LINE.search(line):
                ops.append((number, _op(source, found, known)))
            elif _ALMOST.search(line):
                raise HistoryError("an operation is `process :type :f value`")
            elif line.strip():
                others.append(number)
    except HistoryError as error:
        raise (error if error.path else source.blame(error.reason)) from None
    source.number = len(lines) + 1
    if last.strip():
        ops += _last(source, last, known)
    if not ops:
        raise HistoryError("no line is an operation, `process :type :f value`", path)
    source.warnings += left_out(others)
    return history(source, ops).with_reading(constant("jepsen-log", len(ops)))


Known: TypeAlias = dict[tuple[str, str, str | None], Op]
"""An operation for each type, function and text that was read before: most lines of a log repeat another."""


def _op(source: Source, found: re.Match[str], known: Known) -> Op:
    process, name, kind, f, text = found.groups()
    who = name.strip(':"') if name else NEMESIS if process == ":nemesis" else int(process)
    like = known.get((kind, f, text))
    if like is None:
        value, error = _said(source, kind, text or "")
        like = op({":process": who, ":type": kind, ":f": f, ":value": value, ":error": error})
        if len(known) < MAX_KNOWN:
            known[kind, f, text] = like
    return Op(who, kind, None, None, like.f, None, like.value, None, like.error, False)


def _said(source: Source, kind: str, text: str) -> tuple[edn.Form, str | None]:
    """What follows the function: a value in EDN, and whatever a client threw, as it printed that."""
    try:
        value, rest = edn.first(source.path, source.number, text)
    except HistoryError:
        if kind in ("invoke", "ok"):
            raise
        return None, text
    return value, _error(rest.strip())


def _error(text: str) -> str | None:
    """The error in words, without the colon if it is a keyword."""
    if not text:
        return None
    try:
        form, rest = edn.first("", 1, text)
        return text if rest.strip() else text_of(value_of(form))
    except HistoryError:
        return text


def _last(source: Source, line: str, known: Known) -> Ops:
    """The operation in a last line without its end, if it can be whole."""
    found = LINE.search(line)
    try:
        if found and found[5]:
            whole = _op(source, found, known)
            if _MAY_GO_ON.search(line):
                source.warnings.append(f"line {source.number}, the last, has no end: its value may have been cut off")
            return [(source.number, whole)]
    except HistoryError:
        pass
    source.warnings.append(f"line {source.number}, the last, is torn and was left out")
    return []
