"""Gives each client one name. In a run, process 14 and process 4 may both be the client c4.

As in Jepsen, a client continues under a new process number after an operation with an unknown outcome.
"""

import re
from collections.abc import Mapping, Sequence
from math import gcd
from typing import Final

from splitbrain.histories.labels import NO_LABELS, Labels
from splitbrain.histories.operation import Operation

from .text import sanitize_text

_CLIENT: Final = re.compile(r"c[0-9]{1,6}")
_SELF_DESCRIBING: Final = re.compile(r"(?i)client|proc|session|thread|worker")
"""Matches names that need no `client` prefix."""
_PROCESS: Final = re.compile(r'"(?:[^"\\]|\\.)*"|\bprocess ([0-9]{1,18})\b')
"""Matches `process N`. It also consumes quoted strings, so that their content is not renamed."""


def client_names(operations: Sequence[Operation], labels: Labels = NO_LABELS) -> Mapping[int, str]:
    """Map each process to a name: `c4` in a Splitbrain run, and `process 14` or `client a` in an imported history.

    A run with n clients records process p with the node c(p mod n). Other recorders use `node` for the server.
    """
    pairs = {(op.process, op.node or "") for op in operations}
    if pairs and not labels.clients and _nodes_are_clients(pairs):
        return dict(pairs)
    return {process: f"process {process}" for process, _ in pairs} | names_in_file(labels)


def names_in_file(labels: Labels) -> dict[int, str]:
    """Return the original client name of each process that was numbered when the file was loaded."""
    return {process: _name(client) for process, client in labels.clients}


def _nodes_are_clients(pairs: set[tuple[int, str]]) -> bool:
    """Return whether, for some n, every (process, node) pair has the form (p, c(p mod n))."""
    if not all(_CLIENT.fullmatch(node) and process >= int(node[1:]) for process, node in pairs):
        return False
    # n must divide each difference: (14, c4) and (23, c3) give 10. The result is 0 if no client changed its process.
    client_count = gcd(*(process - int(node[1:]) for process, node in pairs))
    return client_count == 0 or all(int(node[1:]) < client_count for _, node in pairs)


def _name(client: int | str) -> str:
    if isinstance(client, int):
        return f"process {client}"
    return sanitize_text(client, 60) if _SELF_DESCRIBING.match(client) else f"client {sanitize_text(client, 60)}"


def with_client_names(text: str, names: Mapping[int, str]) -> str:
    """Replace each `process N` in the text with its client's name."""
    return _PROCESS.sub(lambda match: names.get(int(match[1]), match[0]) if match[1] else match[0], text)
