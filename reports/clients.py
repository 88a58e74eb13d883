"""Gives each client one name. In a run, process 14 and process 4 may both be the client c4."""

import re
from collections.abc import Mapping, Sequence
from math import gcd
from typing import Final

from ..histories.operation import Operation

_CLIENT: Final = re.compile(r"c[0-9]{1,6}")
_PROCESS: Final = re.compile(r'"(?:[^"\\]|\\.)*"|\bprocess ([0-9]{1,18})\b')
"""Matches quoted values too, so that they stay as they are."""


def client_names(operations: Sequence[Operation]) -> Mapping[int, str]:
    """The name of each process: `c4` if a run recorded the operations, else `process 14` as in the user's file.

    A run with n clients records process p with the node c(p mod n). Other recorders use `node` for the server.
    """
    pairs = {(each.process, each.node or "") for each in operations}
    if pairs and all(_CLIENT.fullmatch(node) and process >= int(node[1:]) for process, node in pairs):
        clients = gcd(*(process - int(node[1:]) for process, node in pairs))
        if clients == 0 or all(int(node[1:]) < clients for _, node in pairs):
            return dict(pairs)
    return {process: f"process {process}" for process, _ in pairs}


def renamed(text: str, names: Mapping[int, str]) -> str:
    """The text with the name of the client in place of each `process N`."""
    return _PROCESS.sub(lambda found: names.get(int(found[1]), found[0]) if found[1] else found[0], text)
