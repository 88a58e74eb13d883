"""One step of a walk, as data."""

from typing import Literal, get_args, get_type_hints

from msgspec import Struct

from splitbrain.errors import UsageError

Way = Literal["partition", "kill", "pause"]
Restarted = Literal["nobody", "survivor", "absent", "all"]
Ending = Literal["packets", "response", "broadcast"]
Rule = Literal["none", "restart", "redeliver", "admin"]


class Scene(Struct, frozen=True, kw_only=True, omit_defaults=True, repr_omit_defaults=True):
    """One quorum churn step: the sender or receiver of a packet leaves the cluster, and an absent server returns.

    A step names servers only by role, so it works at any position and with any seed. The fields from `hides` on are for
    Python nodes and asyncio services.

    Args:
        writes: The number of writes that must be acknowledged first. With 0 the step is cut short: it does not wait
            until clients are served, so it may end in the middle of an election.
        packets: The number of packets after which the step ends.
        leaves: Which server of the last packet leaves: `leader` or `follower`. In an election, the one that sent first
            counts as the leader.
        by: The fault that takes this server away: `partition`, `kill` or `pause`.
        stranded: The number of writes that this server gets once it is cut off.
        restarts: Who restarts: `nobody`, the `survivor` of the two, the `absent` server as it returns, or `all`.
        loses_power: Whether that restart loses unsynced writes.
        returns: Which server returns, if several are absent: the one that left `first`, or `last`.
        keeps_key: Whether the writes go to the key of the writes before them. This exposes a write that is applied
            twice.
        group: The group whose servers take part, in a system with several. The first step decides for its whole run.
        ends_at: Which packets count: all `packets`, those that make a server send a `response` to a client (it has
            committed), or also those that make it `broadcast` to its peers (it was elected).
        hides: Whether the server that leaves is also cut off from clients, after its stranded writes.
        races: Whether all servers first return and are paused, so that their timers fire together.
        rule: An additional fault during the step: `restart` a server after each reply of one class, `redeliver` old
            replies of that class, request an `admin` operation, or `none`.
        reply_class: The message class for the rule, counted from 0 in the order in which servers first reply with them.
    """

    writes: int = 0
    packets: int = 1
    leaves: Literal["leader", "follower"] = "leader"
    by: Way = "partition"
    stranded: int = 0
    restarts: Restarted = "nobody"
    loses_power: bool = False
    returns: Literal["first", "last"] = "first"
    keeps_key: bool = False
    group: str = ""
    ends_at: Ending = "packets"
    hides: bool = False
    races: bool = False
    rule: Rule = "none"
    reply_class: int = 0

    def __post_init__(self) -> None:
        for name, least in (("writes", 0), ("packets", 1), ("stranded", 0), ("reply_class", 0)):
            if type(given := getattr(self, name)) is not int or given < least:
                raise UsageError(f"Scene: {name} is {given!r}: expected an integer of at least {least}")
        for name, words in _WORDS.items():
            if (given := getattr(self, name)) not in words:
                raise UsageError(f"Scene: {name} is {given!r}: choose from {', '.join(words)}")


def needs_nodes(scene: Scene) -> bool:
    """Whether the scene uses a field that external programs do not support."""
    return scene.hides or scene.races or scene.rule != "none"


_WORDS = {name: words for name, hint in get_type_hints(Scene).items() if (words := get_args(hint))}
