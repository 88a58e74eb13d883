"""Describes the fault sequence of a failed quorum churn run: which server left after which packet.

Quorum churn works in steps. Each step counts packets, then removes a server and may bring an absent one back.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from splitbrain.nemesis.family import fault_predicate
from splitbrain.nemesis.scene import DepartureFault, Ending

from ..formatting.text import pluralize

MAX_REPORTED_CHANGES: Final = 6
"""A longer sequence is not reported, because most of its steps are unrelated to the failure."""


class QuorumChange(NamedTuple):
    """The quorum change that ended a churn step. `returner` is "" if no server rejoined."""

    packets: int
    is_in_write: bool  # Whether the step sent writes, instead of being cut short.
    leaver: str
    departure: DepartureFault
    returner: str
    restarted: tuple[str, ...] = ()
    loses_power: bool = False
    ending: Ending = "packets"  # Which packets were counted: all, or those that caused a response or a broadcast.

    @property
    def description(self) -> str:
        """For example: after 5 more packets, n2 was isolated, n3 returned, n1 restarted."""
        parts = [self._when(), f"{self.leaver} {fault_predicate(self.departure)}"]
        if self.returner:
            parts.append(f"{self.returner} returned")
        if servers := " and ".join(self.restarted):
            parts.append(f"{servers} lost power and restarted" if self.loses_power else f"{servers} restarted")
        return ", ".join(parts)

    def _when(self) -> str:
        if self.ending == "response":
            return f"after {pluralize(self.packets, 'response')}"
        if self.ending == "broadcast":
            responses = "responses" if self.packets > 1 else "response"
            return f"after {pluralize(self.packets, 'broadcast')} or {responses}"
        if self.is_in_write:
            return f"{pluralize(self.packets, 'packet')} after a write began"
        return f"after {pluralize(self.packets, 'more packet')}"


def describe_fault_sequence(changes: Sequence[QuorumChange]) -> str:
    return "; ".join(change.description for change in changes) if len(changes) <= MAX_REPORTED_CHANGES else ""
