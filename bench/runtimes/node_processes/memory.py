"""Fetches the attributes that a fault model reads from a node in another process.

For example, before a server is killed, a fault model may check whether the system survives the loss of that server's
memory (systems/system.py).

Three callbacks read memory: `spare` and `spare_disk` decide whether a server may lose its memory or its disk now, and
`admin` generates administrative operations. They receive the whole node, or the part that `model.excerpt` extracts.
"""

import pickle
from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final, get_type_hints

import msgspec

from splitbrain.systems.node import Node
from splitbrain.systems.system import FaultModel

type Reader = Callable[[bytes], Any]
"""Decodes a server's memory into the node or excerpt that the fault model's callbacks receive."""

UNREADABLE_MEMORY_WARNING: Final = (
    "the fault model reads the memory of servers, which remote hosts do not send, so pauses replace kills; define "
    "FaultModel.excerpt to allow kills"
)


def memory_excerpt(node: Node, model: FaultModel) -> bytes:
    """Encode what the fault model asks about a node, in the node's own process.

    Raises what pickle or msgspec raises if that cannot be encoded.
    """
    return pickle.dumps(node) if model.excerpt is None else msgspec.msgpack.encode(model.excerpt(node))


def reader_of(model: FaultModel, *, is_remote: bool) -> Reader | None:
    """Return the decoder for the output of `memory_excerpt`, or None if the memory is not needed or unsafe to read.

    An excerpt is decoded as the return type of `model.excerpt`. A whole node is a pickle, which can execute code, so it
    is accepted only from local processes.
    """
    if not reads_memory(model):
        return None
    if model.excerpt is None:
        return None if is_remote else pickle.loads
    try:
        kind = get_type_hints(model.excerpt).get("return", Any)
    except TypeError:
        kind = Any  # it is no function, but can be called
    return msgspec.msgpack.Decoder(kind).decode


def without_memory_callbacks(model: FaultModel) -> FaultModel:
    """Return the model for servers whose memory cannot be read: its `spare` callbacks refuse, and it has no `admin`."""
    return replace(model, admin={}, spare=model.spare and _never, spare_disk=model.spare_disk and _never)


def reads_memory(model: FaultModel) -> bool:
    """Return whether the fault model has callbacks that read the nodes' memory."""
    return bool(model.spare or model.spare_disk or model.admin)


def _never(nodes: object, name: str) -> bool:
    return False
