"""Describes the fault sequence of a failed quorum churn run: which server left after which packet."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from splitbrain.nemesis.scene import Ending, Way

from ..formatting.text import pluralize

MOST_TOLD: Final = 6
"""A longer sequence is not reported, because most of its steps are unrelated to the failure."""

_LEFT: Final[dict[Way, str]] = {"partition": "was isolated", "kill": "was killed", "pause": "was paused"}


class Change(NamedTuple):
    """The quorum change that ended a churn step. `returner` is "" if no server rejoined."""

    packets: int
    is_in_write: bool
    leaver: str
    way: Way
    returner: str
    restarted: tuple[str, ...] = ()
    loses_power: bool = False
    ending: Ending = "packets"

    @property
    def words(self) -> str:
        """For example: after 5 more packets, n2 was isolated, n3 returned, n1 restarted."""
        packets = pluralize(self.packets, "packet" if self.is_in_write else "more packet")
        when = {
            "packets": f"{packets} after a write began" if self.is_in_write else f"after {packets}",
            "response": f"after {pluralize(self.packets, 'response')}",
            "broadcast": f"after {pluralize(self.packets, 'broadcast')} or response{'s' * (self.packets > 1)}",
        }[self.ending]
        servers = " and ".join(self.restarted)
        restart = servers and f"{servers} {'lost power and ' * self.loses_power}restarted"
        events = (f"{self.leaver} {_LEFT[self.way]}", self.returner and f"{self.returner} returned", restart)
        return f"{when}, {', '.join(filter(None, events))}"


def place_of_walk(changes: Sequence[Change]) -> str:
    return "; ".join(change.words for change in changes) if len(changes) <= MOST_TOLD else ""
