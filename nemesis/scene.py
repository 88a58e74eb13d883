"""A way to write a step of a walk, in which one server leaves and the absent ones return."""

from typing import Literal, get_args, get_origin, get_type_hints

from msgspec import Struct
from msgspec.structs import force_setattr

from splitbrain.errors import UsageError

DepartureFault = Literal["partition", "kill", "pause"]
Restarted = Literal["nobody", "survivor", "absent", "all"]
Ending = Literal["packets", "response", "broadcast"]
Rule = Literal["none", "restart", "redeliver", "admin"]
MessageFault = Literal["duplicate", "loss", "delay", "old-messages", "old-requests"]


class Scene(Struct, frozen=True, kw_only=True, omit_defaults=True, repr_omit_defaults=True):
    """A way to write a step of a walk: it waits for a packet, the absent servers return, and another leaves.

    Fields that do not apply to the system have no effect, and neither have `returns`, `keeps_key` and `reply_class`.

    Args:
        writes: The most writes before the step. With 0 it does not wait until clients are served, so it may end in the
            middle of an election.
        packets: The most packets after which the step ends.
        leaves: Which server leaves: the `leader` or a `follower`.
        by: The fault that takes this server away: `partition`, `kill` or `pause`.
        stranded: The most requests that follow its departure.
        restarts: Who restarts: `nobody`, a `survivor`, the `absent` server as it returns, or `all`.
        loses_power: Whether that restart loses unsynced writes.
        returns: `first` or `last`.
        keeps_key: True or False.
        group: The group whose servers take part, in a system with several. The first step decides for its whole run.
        ends_at: What ends the step: any `packets`, a `response` to a client, or the `broadcast` of a new leader.
        hides: Whether the server that leaves is also cut off from clients, after the `stranded` requests.
        races: Whether all servers first return and are paused, so that their timers fire together.
        rule: An additional fault: `restart` a server after a reply, `redeliver` old messages, request an `admin`
            operation, or `none`.
        reply_class: A number from 0.
        splits: Whether a partition replaces `by`.
        loses_quorum: Whether all servers but the leader are down for the failover time before a server leaves.
        interrupts_writes: Whether a server restarts before a rare file system call.
        message_faults: The faults that affect random messages while consecutive steps name them: `duplicate`, `loss`,
            `delay`, `old-messages` (redelivery between servers) or `old-requests` (redelivery from clients).
        keeps_clients: Whether clients are cut off from the majority along with the server that leaves.
    """

    writes: int = 0
    packets: int = 1
    leaves: Literal["leader", "follower"] = "leader"
    by: DepartureFault = "partition"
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
    splits: bool = False
    loses_quorum: bool = False
    interrupts_writes: bool = False
    message_faults: tuple[MessageFault, ...] = ()
    keeps_clients: bool = False

    def __post_init__(self) -> None:
        for name, minimum in (("writes", 0), ("packets", 1), ("stranded", 0), ("reply_class", 0)):
            if type(value := getattr(self, name)) is not int or value < minimum:
                raise UsageError(f"Scene: {name} is {value!r}: expected an integer of at least {minimum}")
        for name, choices in _FIELD_CHOICES.items():
            if (value := getattr(self, name)) not in choices:
                raise UsageError(f"Scene: {name} is {value!r}: choose from {', '.join(choices)}")
        faults = self.message_faults
        names = get_args(MessageFault)
        if not isinstance(faults, tuple | list) or any(fault not in names for fault in faults):
            raise UsageError(f"Scene: message_faults is {faults!r}: expected a list with some of {', '.join(names)}")
        force_setattr(self, "message_faults", tuple(faults))


_FIELD_CHOICES = {name: get_args(hint) for name, hint in get_type_hints(Scene).items() if get_origin(hint) is Literal}
