"""Infers the meaning of each distinct word that says how an operation ended."""

import re
from collections.abc import Sequence, Set
from itertools import compress
from typing import Any, Final

from msgspec import Struct

from ...reading import word
from ..application.operations import Cells
from ..rows.table import Table
from ..vocabulary import (
    CHANGING,
    READING,
    REFUSABLE,
    TAKEN,
    WRITING,
    is_negative,
    known_meaning,
    operation,
    parts_of,
    stems,
)
from .draft import Draft
from .field_names import stem
from .sample import elements, proves_answer

_SENTENCES: Final = 4
"""With more unknown errors than this, they are free text, which never says that nothing was done."""


class _Column(Struct, frozen=True):
    """A column of endings. `seen` has each operation with each of its words, `proven` the words beside an answer."""

    meaning: str
    seen: Set[tuple[str, Any]]
    proven: Set[Any]
    unknown: int
    timed_out: Set[Any]
    """The words beside an error that leaves the outcome open."""
    visible: Set[Any]
    """The words beside a change whose value was read."""


def infer_outcomes(draft: Draft, table: Table) -> None:
    """Decide the words in the fields `type`, `outcome`, `error` and `remark`."""
    cells = Cells(draft.reading(), table)
    endings = [*cells.endings()]
    if not endings:
        return
    written = elements({*compress(cells.inputs(), map(CHANGING.__contains__, cells.kinds))})
    outputs = cells.outputs()
    proofs = [kind in READING and proves_answer(each, written) for kind, each in zip(cells.kinds, outputs, strict=True)]
    read = elements({*compress(outputs, proofs)})
    were_read = [kind in WRITING and each in read for kind, each in zip(cells.kinds, cells.inputs(), strict=True)]
    ended = [end is not None for end in cells.layout.completed]
    doubts = [known_meaning(each) == "info" for each in dict(endings).get("error", ())]
    for meaning, values in endings:
        rows = zip(cells.f, values, ended, strict=True)
        seen = {(f, each) for f, each, has_ended in rows if each is not None or (has_ended and meaning == "outcome")}
        unknown = sum(known_meaning(each) is None for each in {each for _, each in seen})
        proven, timed_out, visible = ({*compress(values, each)} for each in (proofs, doubts, were_read))
        column = _Column(meaning, seen, proven, unknown, timed_out, visible)
        for f, value in sorted(seen, key=repr):
            said, found = word(value), draft.outcomes.setdefault(f, {})
            if said not in found:
                meanings = _meanings(draft, column, f, value)
                is_general = known_meaning(value) is None
                found[said] = draft.given_meaning(f, said) or draft.meaning(said, meanings, "" if is_general else f)
        is_queue = meaning == "error" and any("empty" in str(each).lower() and known_meaning(each) for _, each in seen)
        if is_queue and {*draft.names.values()} == {"put", "get"} and not draft.having("key"):  # as in Python
            draft.names = {f: "enqueue" if kind == "put" else "dequeue" for f, kind in draft.names.items()}


def _is_success(column: _Column, f: str, value: Any) -> bool:
    """Whether an unknown outcome is the only one that can say done: in the file, or for an operation that it names."""
    bad = {each for _, each in column.seen if (known_meaning(each) or is_negative(each)) in ("fail", "info", True)}
    hopeful = {(name, each) for name, each in column.seen if each not in bad}
    if {each for _, each in hopeful} == {value} and len(column.seen) > 1:
        return True
    parts = parts_of(str(value))
    is_named = (
        "ok" in parts
        or operation(str(value)) == operation(f)
        or (len(parts) == 1 and parts[0].endswith("ed") and parts[0].startswith(f.lower()[:3]))
    )
    return {each for name, each in hopeful if name == f} == {value} and (is_named or value in column.visible)


def _meanings(draft: Draft, column: _Column, f: str, value: Any) -> Sequence[str]:
    """The meanings that the word may have for this operation, the safest first."""
    kind, known = draft.names[f], known_meaning(value)
    is_proven = value in column.proven
    if column.meaning == "type" and (value in ("ok", "fail", "info") or len({each for _, each in column.seen}) == 1):
        return [known if known in ("fail", "info", "absent") else "ok"]
    if column.meaning == "remark":
        return ["ok"] if is_proven else ["info", "ok"] if value.lower() == "failure" else ["info"]
    if known == "null":
        others = column.meaning == "outcome" and {known_meaning(each) for name, each in column.seen if name == f}
        if not others or "ok" not in others or (kind in READING and is_proven) or draft.having("error"):
            return ["null"]
        return ["null", "info"] if kind in READING else ["info"]
    flag = "found" if kind in READING else "swapped" if kind == "cas" else ""
    if value is False and {*draft.having(flag)} & {*draft.having("outcome")}:
        return ["ok"]
    if value is False and kind in READING and not is_proven and not draft.having("error"):
        is_of_reads = all(draft.names[name] in READING for name, each in column.seen if each is False)
        if is_of_reads and (kind in ("dequeue", "pop") or "ok" in map(stem, draft.having("outcome"))):
            return ["info", "absent"]  # as Go's `value, ok := …`
    if known == "fail" and column.meaning != "error" and value in column.timed_out and kind not in READING:
        return ["fail", "info"]
    if (
        known == "info"
        and kind in CHANGING
        and re.search("(?i)condition|conflict|mismatch|abort|reject|refus", str(value))
    ):
        return ["info", "fail"]
    if known == "absent":
        return (
            ["ok" if is_proven else "absent"]
            if kind not in CHANGING - {"delete"}
            else ["fail"]
            if kind in REFUSABLE or type(value) is int
            else ["info", "ok", "fail"]
        )
    if known in ("fail", "info") and is_proven and kind in READING:
        return ["ok", known]
    if (
        known == "info"
        and kind in REFUSABLE | {"txn"}
        and str(value).lower() in ("false", "no", "n")
        and not draft.having("error")
    ):
        return ["info", "fail"]
    if known or is_proven or (column.meaning == "outcome" and _is_success(column, f, value)):
        return [known or "ok"]
    if column.meaning == "error" and column.unknown > _SENTENCES:
        return ["info"]
    kinds = {draft.names[name] for name, each in column.seen if each == value}
    if kinds == {"acquire"} and stems(str(value))[0] in TAKEN - {"locked"}:
        return ["fail"]
    if kinds <= READING:
        return ["info", "absent" if column.meaning == "error" else "ok"]
    is_error = column.meaning == "error" and (
        None in column.proven or (not column.proven and "release" not in kinds and kinds <= REFUSABLE)
    )
    is_error |= is_negative(value) or (type(value) is int and 0 in column.proven)
    return ["info", "fail"] if is_error else ["info", "ok", "fail"]
