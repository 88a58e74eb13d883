"""Gives the operations of one client to one process again, where the loader had to spread them over several."""

from itertools import count

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation


def is_split(history: History) -> bool:
    """Whether a client of the file became several processes, each with a session of its own."""
    clients = [client for _, client in history.labels.clients]
    return int in map(type, clients) or len({*clients}) < len(clients)


def rejoined(history: History) -> History | None:
    """The history in which each client keeps its session; None if no client was split.

    An operation of unknown outcome may take effect after later ones of its client, so it stays apart. So does an
    operation that begins before the last one has ended.
    """
    if not is_split(history):
        return None
    client_of, fresh = dict(history.labels.clients), count()
    last: dict[int | str, Operation] = {}
    operations = []
    for operation in history:
        client = client_of.get(operation.process, operation.process)
        previous = last.get(client)
        joins = operation.outcome != "info" and (previous is None or previous.precedes(operation))
        operations.append(replace(operation, process=previous.process if joins and previous else next(fresh)))
        if joins:
            last[client] = operations[-1]
    return history.with_operations(operations)
