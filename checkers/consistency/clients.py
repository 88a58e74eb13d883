"""Decides whether a history's processes can stand for its clients' sessions, for single operations and transactions.

A process runs one operation at a time, and ends at an unknown outcome. If a client in a file continues anyway, the
loader gives it a new process. `labels.clients` has a (process, client) pair for each process that the loader numbered.

The file does not say whether that client kept its session. So a level that depends on sessions is violated only if the
processes violate it, and holds only if it also holds after `rejoin_sessions`. Otherwise it is unknown.
"""

from collections import Counter, defaultdict
from collections.abc import Callable
from itertools import count
from operator import countOf
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.columns import OUTCOMES
from splitbrain.histories.history import History
from splitbrain.support.advice import spelled
from splitbrain.support.time_limit import in_time
lazy from splitbrain.histories.formats.field_names import names_sessions

from ..self_overlaps import self_overlaps

SPLIT_SESSIONS_REASON: Final = (
    "it holds only if a client begins a new session after an unknown outcome or overlapping operations: "
    "give each session its own name"
)


def unproven_sessions_reason(history: History, holds: Callable[[History], bool]) -> str:
    """Return why a guarantee that holds for the processes may not hold for the clients, or ""."""
    if reason := missing_clients_reason(history):
        return reason
    joined = rejoin_sessions(history)
    return "" if joined is None or holds(joined) else SPLIT_SESSIONS_REASON


def missing_clients_reason(history: History) -> str:
    """Return why sessions cannot be checked if some clients are missing or may be request ids, and otherwise ""."""
    if anonymous := history.labels.anonymous:
        problem = "1 operation has no client" if anonymous == 1 else f"{anonymous:,} operations have no client"
    elif fields := doubtful_client_fields(history):
        problem = f"most operations have a `{fields[0]}` of their own"
    else:
        return ""
    return f"{problem}, so the sessions are unknown: pass {spelled('fields', 'client=NAME')}"


def doubtful_client_fields(history: History) -> tuple[str, ...]:
    """Return the file's `possible_clients` if the guessed one may number requests, so that no session is tested.

    A few setup transactions may share such a number, so beside a rival it is enough that most operations have their
    own. Failed operations do not count, because the attempts of one transaction may share its id.
    """
    fields = history.reading.possible_clients if history.reading else ()
    if not fields:
        return ()
    processes, outcomes, failed = history.columns.process, history.columns.outcome, OUTCOMES.index("fail")
    total = len(outcomes) - outcomes.count(failed)
    if total < 2 or 2 * len({*processes}) <= total:  # This is much faster than counting.
        return ()
    client_of = dict(history.labels.clients)
    counted = (process for process, outcome in zip(processes, outcomes, strict=True) if outcome != failed)
    unique = countOf(Counter(client_of.get(process, process) for process in counted).values(), 1)
    may_repeat = len(fields) > 1 and not names_sessions(fields[0])
    is_doubtful = 2 * unique > total if may_repeat else unique == total
    return fields if is_doubtful else ()


def is_split(history: History) -> bool:
    """Return whether the loader split a client into several processes, and thus into several sessions."""
    clients = [client for _, client in history.labels.clients]
    has_renumbered_client = int in map(type, clients)  # A numbered client is listed only for its further processes.
    has_repeated_name = len({*clients}) < len(clients)
    return has_renumbered_client or has_repeated_name


def rejoin_sessions(history: History) -> History | None:
    """Return the history with each client's session restored, or None if no client was split.

    An operation keeps a separate process if it overlaps the client's last successful one. An operation with an unknown
    outcome stays in its session, where checkers order it after the earlier operations, but before none.
    """
    if not is_split(history):
        return None
    client_of = dict(history.labels.clients)
    new_processes = count()
    session_of = defaultdict[int | str, int](new_processes.__next__)
    overlapping = {operation.index for operation in self_overlaps(history, client_of)}
    operations = []
    for operation in in_time(history):
        client = client_of.get(operation.process, operation.process)
        joins = operation.outcome != "fail" and operation.index not in overlapping
        operations.append(replace(operation, process=session_of[client] if joins else next(new_processes)))
    return history.with_operations(operations)
