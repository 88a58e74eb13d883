"""A node: a program that reads messages as lines and writes them as lines, however it is run."""

from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any, Final

import msgspec

from splitbrain.reports.model.origin import CRASH, Origin
from splitbrain.systems.node import Node as Contract

from ..crash import CrashError
from .requests import Body

SHOWN: Final = 100
"""How much of a line an error shows, in characters."""
GREETING: Final = b'Assertion output will be sent to: "'
"""The Python SDK of Antithesis prints this line when it is imported."""


class Message(msgspec.Struct, frozen=True):
    """What goes from one node to another. Whatever `id` a node gives it, it gets a number of the network's."""

    src: str
    dest: str
    body: Body
    id: Any = None


class Node(ABC):
    """One node. `up` while its process runs, `blocked` while that is paused, `greeted` once it has answered `init`,
    `ready` once it is set up.

    `leads` says whether it is the node that asks the others most, which is all that can be seen of who leads.
    `untold` are the messages of its setting up that it has not answered yet. `early` is what others have sent it before
    it was greeted: who, and what. Its standard error goes to `log`.
    """

    tries = 0
    node = Contract()
    role = ""

    def __init__(self, name: str, log: Path) -> None:
        self.name = name
        self.log = log
        self.up = False
        self.blocked = False
        self.greeted = False
        self.ready = False
        self.leads = False
        self.untold: list[Body] = []
        self.early: list[tuple[str, Body]] = []
        self._unread = bytearray()

    @abstractmethod
    def write(self, line: bytes) -> None:
        """Have it read a line, when it comes to that."""

    def believes(self) -> str:
        """Its role, as it seems."""
        return "leader" if self.leads else ""

    @property
    def missing(self) -> str:
        """What it has not answered yet, while it is not ready."""
        return str(self.untold[0]["type"]) if self.untold else "init"

    def greet(self) -> list[tuple[str, Body]]:
        """Note that the node has answered `init`, and give the messages that have waited for that."""
        self.greeted = True
        early, self.early = self.early, []
        return early

    def lines(self, output: bytes) -> list[bytes]:
        """The lines that this part of its output completes."""
        self._unread += output
        *lines, self._unread = self._unread.split(b"\n")
        return [bytes(line) for line in lines if line.strip() and not line.startswith(GREETING)]

    def _begin_anew(self, *, up: bool) -> None:
        """Forget the conversation with the process that has ended."""
        self.up = up
        self.blocked = self.greeted = self.ready = False
        self.early.clear()
        self._unread.clear()


def parsed(line: bytes, node: str) -> Message:
    """The message in a line that the node has written. Raises ContractError if there is none."""
    try:
        message = msgspec.json.decode(line, type=Message)
    except msgspec.DecodeError as error:
        shown = line.decode(errors="backslashreplace")
        shown = shown if len(shown) <= SHOWN else shown[:SHOWN] + "…"
        raise CrashError(
            f"{node} wrote a line to standard output that is not a message: {shown} ({error}); write logs to standard "
            "error",
            Origin(CRASH, error="invalid output"),
        ) from None
    return message
