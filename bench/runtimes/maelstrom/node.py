"""The base class for a Maelstrom node, a program that reads and writes one JSON message per line.

*Setup* is the exchange after each start: `init`, and in the broadcast workload also `topology`.
"""

from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any, Final

import msgspec

from splitbrain.errors import ContractError
from splitbrain.reports.model.origin import CRASH, Origin
from splitbrain.support.limits import MAX_RESPONSE_BYTES, MEGABYTE
from splitbrain.systems.node import Node as Contract

from ..crashes.crash import CrashError
from .requests import Body

MAX_QUOTED_CHARS: Final = 100
"""How much of a line an error shows, in characters."""
SDK_BANNER: Final = b'Assertion output will be sent to: "'
"""The Python SDK of Antithesis prints this line when it is imported."""


class Message(msgspec.Struct, frozen=True):
    """A Maelstrom message. The network assigns its own `id`, ignoring the sender's."""

    src: str
    dest: str
    body: Body
    id: Any = None


class Node(ABC):
    """The state of one node.

    Attributes:
        log: The file that receives its standard error.
        log_start_offset: The size of that file when its previous process ended.
        up: Whether its process is running.
        blocked: Whether its process is paused.
        is_initialized: Whether it has replied to `init`.
        ready: Whether its setup is complete.
        is_leader: Whether it sends the most requests to other nodes, which is the only visible sign of leadership.
        pending_setup: The setup messages that it has not replied to yet.
        early_messages: The sender and body of each message that arrived before it replied to `init`.
    """

    # The fault injector's `ServerState` requires these three. A program's memory is not visible, so `node` is empty.
    start_attempts = 0
    node = Contract()
    role = ""

    def __init__(self, name: str, log: Path) -> None:
        self.name = name
        self.log = log
        self.log_start_offset = 0
        self.up = False
        self.blocked = False
        self.is_initialized = False
        self.ready = False
        self.is_leader = False
        self.pending_setup: list[Body] = []
        self.early_messages: list[tuple[str, Body]] = []
        self._unread = bytearray()

    @abstractmethod
    def write(self, line: bytes) -> None:
        """Queue a line for the node's standard input."""

    def believes(self) -> str:
        """Return the node's inferred role."""
        return "leader" if self.is_leader else ""

    @property
    def pending_setup_type(self) -> str:
        """The type of the setup message that still needs a reply. Meaningful only until the node is ready."""
        return str(self.pending_setup[0]["type"]) if self.pending_setup else "init"

    def finish_init(self) -> list[tuple[str, Body]]:
        """Record the reply to `init`, and return the messages that were waiting for it."""
        self.is_initialized = True
        early, self.early_messages = self.early_messages, []
        return early

    def lines(self, output: bytes) -> list[bytes]:
        """Buffer a chunk of output, and return the lines that it completes."""
        self._unread += output
        lines: list[bytearray] = []
        if b"\n" in output:  # Splitting a long line again for each chunk would take quadratic time.
            *lines, self._unread = self._unread.split(b"\n")
        if len(self._unread) > MAX_RESPONSE_BYTES:
            raise ContractError(
                f"{self.name} wrote a line of more than {MAX_RESPONSE_BYTES // MEGABYTE} MB to standard output, "
                "which is the limit: end each message with a newline"
            )
        return [bytes(line) for line in lines if line.strip() and not line.startswith(SDK_BANNER)]

    def _reset_protocol(self, *, up: bool) -> None:
        """Reset the protocol state when a process starts or ends."""
        if self.up and not up and self.log.exists():
            self.log_start_offset = self.log.stat().st_size
        self.up = up
        self.blocked = self.is_initialized = self.ready = False
        self.early_messages.clear()
        self._unread.clear()


def parse_message(line: bytes, node: str) -> Message:
    """Parse a line of a node's output. Raise ContractError if it is not a message."""
    try:
        message = msgspec.json.decode(line, type=Message)
    except msgspec.DecodeError as error:
        text = line.decode(errors="backslashreplace")
        text = text if len(text) <= MAX_QUOTED_CHARS else text[:MAX_QUOTED_CHARS] + "…"
        raise CrashError(
            f"{node} wrote a line to standard output that is not a message: {text} ({error}); write logs to standard "
            "error",
            Origin(CRASH, error="invalid output"),
        ) from None
    return message
