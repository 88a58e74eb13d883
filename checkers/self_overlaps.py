"""Finds the operations that a client invoked before its previous one had completed."""

from collections.abc import Callable, Iterable, Iterator, Mapping

from splitbrain.histories.operation import Operation


def self_overlaps(
    operations: Iterable[Operation],
    client_of: Mapping[int, int | str],
    is_awaited: Callable[[Operation], bool] = lambda operation: operation.outcome == "ok",
) -> Iterator[Operation]:
    """Yield each operation that does not follow its client's last awaited one.

    A yielded operation is never awaited. A process that `client_of` lacks is its own client.
    """
    last_awaited: dict[int | str, Operation] = {}
    for operation in operations:
        client = client_of.get(operation.process, operation.process)
        previous = last_awaited.get(client)
        if previous is not None and not previous.precedes(operation):
            yield operation
        elif is_awaited(operation):
            last_awaited[client] = operation
