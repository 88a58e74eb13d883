"""Rejoins the operations of a client that the history loader split across several processes.

A process runs one operation at a time, and ends at an unknown outcome. If a client in a file continues anyway, the
loader gives it a new process. `labels.clients` has a (process, client) pair for each process that the loader numbered.
"""

from itertools import count

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation


def is_split(history: History) -> bool:
    """Return whether the loader split a client into several processes, and thus into several sessions."""
    clients = [client for _, client in history.labels.clients]
    has_renumbered_client = int in map(type, clients)  # A numbered client is listed only for its further processes.
    has_repeated_name = len({*clients}) < len(clients)
    return has_renumbered_client or has_repeated_name


def rejoin_sessions(history: History) -> History | None:
    """Return the history with each client's session restored, or None if no client was split.

    An operation keeps a separate process if it overlaps the client's previous one, or if its outcome is unknown,
    because it may then take effect after later operations.
    """
    if not is_split(history):
        return None
    client_of = dict(history.labels.clients)
    new_processes = count()
    last: dict[int | str, Operation] = {}
    operations = []
    for operation in history:
        client = client_of.get(operation.process, operation.process)
        previous = last.get(client)
        joins = operation.outcome != "info" and (previous is None or previous.precedes(operation))
        process = previous.process if joins and previous else next(new_processes)
        operations.append(replace(operation, process=process))
        if joins:
            last[client] = operations[-1]
    return history.with_operations(operations)
