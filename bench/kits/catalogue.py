"""The course kits, by their name in `splitbrain new --kind`."""

from collections.abc import Mapping
from typing import Final

from . import dslabs, labrpc, unixrpc
from .kit import Kit

KITS: Final[Mapping[str, Kit]] = {"dslabs": dslabs.KIT, "labrpc": labrpc.KIT, "unixrpc": unixrpc.KIT}
