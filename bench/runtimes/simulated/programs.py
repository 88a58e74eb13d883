"""The questions that an observer asks of a platform whose nodes are whole programs in this process."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from splitbrain.systems.node import Node

from ..assertions.collector import Collector


@runtime_checkable
class Programs(Protocol):
    """A `Platform` that knows the files and lines of its programs. Lines are texts such as `store.py:25`."""

    def report_to(self, assertions: Collector) -> None:
        """Deliver the assertions of the next run's servers there."""
        ...

    def is_own(self, filename: str) -> bool:
        """Whether the file has code of the program, and of no library."""
        ...

    def at_line(self, node: Node, line: str) -> None:
        """Note that the node is about to run this line. It is "" when the program's own code is left."""
        ...

    def line_of_write(self, node: Node, key: str) -> str:
        """The line of the file operation that a key in the node's storage stands for; "" if it was not followed."""
        ...

    def waits(self, node: Node) -> Sequence[str]:
        """The places at which the node's tasks wait."""
        ...
