"""Reads files that list transactions by session, without the times of their calls.

w(KEY,VALUE,SESSION,TRANSACTION)     Plume and PolySI, a step on each line; transaction -1 is aborted
r KEY VALUE                          AWDIT's tests; a line of `-` ends a transaction, a line of `=` a session
{:type :ok, :process 0, :value …}    Elle, with completions only
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import count
from typing import Any, Final

import msgspec

from splitbrain.errors import HistoryError

from .. import general_reader
from ..formats.parsers import edn
from ..formats.parsers.forms import value_of
from ..history import History
from ..labels import Labels
from ..operation import Operation, Outcome
from ..value import to_value
from .step_lists import QUERIES, STEPS, are_steps
from .step_objects import EVENTS, json_records

_PLUME: Final = re.compile(r"([rw])\((-?\d{1,40}), ?(-?\d{1,40}), ?(\d{1,18}), ?(-?\d{1,40})\)")
_AWDIT: Final = re.compile(r"([rw]) +(\d{1,40}) +(\d{1,40})")
_NO_TIMES: Final = "the file has no invocation times, so transactions are ordered only within each session"

type ListedTransaction = tuple[int, Outcome, Any]
"""A transaction as these files list it: its session, its outcome and its steps."""


def read_sessions(path: str, data: bytes) -> History:
    """Parse the Plume or AWDIT format. Raises HistoryError for a line that is not a step."""
    transactions: dict[tuple[int, int], list[tuple[str, int, int]]] = {}
    for f, key, value, session, number in _steps(path, data.decode(errors="replace")):
        transactions.setdefault((session, number), []).append((f, key, value))
    listed: list[ListedTransaction] = [
        (session, "ok" if t >= 0 else "fail", steps) for (session, t), steps in transactions.items()
    ]
    return without_zeros(listed)


def without_zeros(listed: Sequence[ListedTransaction]) -> History:
    """Build the history, treating a read of 0 as the initial value unless a transaction wrote 0 to that key."""
    zeros = {key for _, _, steps in listed for f, key, value in steps if f == "w" and not value}
    history = history_of(
        (session, outcome, tuple((f, key, value if value or key in zeros else None) for f, key, value in steps))
        for session, outcome, steps in listed
    )
    return history.with_source(null_stands_for=0)


def read_events(path: str, data: bytes) -> History | None:
    """Read EDN or JSON transactions that lack invocations, processes or `f`. Return None for other input."""
    try:
        records: Any = list(json_records(data))
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        forms = list(edn.read(path, 1, data.decode(errors="replace")))
        records = forms[0] if forms and isinstance(forms[0], list | tuple) else forms

    events: list[dict[Any, Any]] = []
    for record in records:
        fields = {value_of(name): value_of(value) for name, value in record.items()} if isinstance(record, dict) else {}
        event: dict[str, Any] = {name: fields[name] for name in ("type", "process", "time") if name in fields}
        event["value"] = to_value(fields.get("value"))
        process = event.get("process", 0)
        is_numbered = type(process) is int and abs(process) < 2**62
        if not is_numbered or event.get("type") not in EVENTS or not are_steps(event["value"]):
            return None
        events.append(event)

    if not any(event["value"] for event in events):
        return None
    # An event without a process gets a negative session of its own, which `history_of` renumbers.
    if all(event["type"] != "invoke" for event in events):
        return history_of(
            (event.get("process", -1 - n), event["type"], event["value"]) for n, event in enumerate(events)
        )
    if len({"process" in event for event in events}) > 1:
        return None
    lines = (msgspec.json.encode({"process": 0, "f": "txn", **event}) for event in events)
    return general_reader.read(path, b"\n".join(lines), "elle", {})


def history_of(transactions: Iterable[ListedTransaction]) -> History:
    """Build a history in which all transactions have the same time, so that only session order applies."""
    operations = []
    processes: dict[int, int] = {}
    continued: list[tuple[int, int]] = []  # (new process, its session), for reports.
    listed = list(transactions)
    fresh = count(max((session for session, _, _ in listed), default=0) + 1)

    for index, (session, outcome, steps) in enumerate(listed):
        operations.append(
            Operation(
                index=index,
                process=processes.setdefault(session, session if session >= 0 else next(fresh)),
                f="txn",
                input=request_of(steps),
                output=steps if outcome == "ok" else None,
                outcome=outcome,
                call=2 * index,
                return_=None if outcome == "info" else 2 * index + 1,
                invoked=0,
                completed=0,
            )
        )
        if outcome == "info":  # it may take effect after later transactions of its session
            processes[session] = next(fresh)
            if session >= 0:
                continued.append((processes[session], session))
    anonymous = sum(session < 0 for session, _, _ in listed)
    labels = Labels("none", clients=tuple(continued), anonymous=anonymous)
    # With `coarse`, equal times count as concurrent, whatever the positions `call` and `return_` say.
    return History(operations, warnings=(_NO_TIMES,), coarse=True, labels=labels)


def request_of(steps: Any) -> Any:
    """The steps without the results of their reads."""
    return tuple((*step[:2], None) if STEPS[step[0]] in QUERIES else step for step in steps)


def _steps(path: str, text: str) -> Iterator[tuple[str, int, int, int, int]]:
    session = transaction = 0
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        if match := _PLUME.fullmatch(line):
            yield match[1], int(match[2]), int(match[3]), int(match[4]), int(match[5])
        elif match := _AWDIT.fullmatch(line):
            yield match[1], int(match[2]), int(match[3]), session, transaction
        elif set(line) in ({"-"}, {"="}):
            transaction += 1
            if line[0] == "=":
                session += 1
        elif line:
            raise HistoryError(f"{path}:{number}: expected a step such as w(1,2,0,0) or `w 1 2`, not {line[:40]!r}")
