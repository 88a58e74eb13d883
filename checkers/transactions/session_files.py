"""Reads the text formats of Plume, PolySI and AWDIT: transactions on registers by session, without times.

w(KEY,VALUE,SESSION,TRANSACTION)     Plume and PolySI, a step on each line; transaction -1 is aborted
r KEY VALUE                          AWDIT's tests; a line of `-` ends a transaction, a line of `=` a session
"""

import re
from collections.abc import Iterator
from typing import Final

from ...errors import HistoryError
from ...histories.history import History
from ...histories.operation import Operation

_PLUME: Final = re.compile(r"([rw])\((-?\d+), ?(-?\d+), ?(\d+), ?(-?\d+)\)")
_AWDIT: Final = re.compile(r"([rw]) +(\d+) +(\d+)")
_NO_TIMES: Final = "the file has no times, so real time orders only the transactions within each session"


def read_sessions(path: str, text: str) -> History:
    """The history in the text. A read of 0 finds the initial value, unless a transaction wrote 0 to that key.

    Raises HistoryError for a line that is not a step.
    """
    transactions: dict[tuple[int, int], list[tuple[str, int, int]]] = {}
    for f, key, value, session, number in _steps(path, text):
        transactions.setdefault((session, number), []).append((f, key, value))
    zeros = {key for steps in transactions.values() for f, key, value in steps if f == "w" and not value}
    operations = []
    for index, ((session, number), steps) in enumerate(transactions.items()):
        found = tuple((f, key, value if value or key in zeros else None) for f, key, value in steps)
        operations.append(
            Operation(
                index=index,
                process=session,
                f="txn",
                input=tuple((f, key, None if f == "r" else value) for f, key, value in steps),
                output=found if number >= 0 else None,
                outcome="ok" if number >= 0 else "fail",
                call=2 * index,
                return_=2 * index + 1,
                invoked=0,
                completed=0,
            )
        )
    return History(operations, warnings=(_NO_TIMES,), coarse=True)


def _steps(path: str, text: str) -> Iterator[tuple[str, int, int, int, int]]:
    session = transaction = 0
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        if found := _PLUME.fullmatch(line):
            yield found[1], int(found[2]), int(found[3]), int(found[4]), int(found[5])
        elif found := _AWDIT.fullmatch(line):
            yield found[1], int(found[2]), int(found[3]), session, transaction
        elif set(line) in ({"-"}, {"="}):
            session, transaction = session + (line[0] == "="), transaction + 1
        elif line:
            raise HistoryError(f"{path}:{number}: expected a step such as w(1,2,0,0) or `w 1 2`, not {line[:40]!r}")
