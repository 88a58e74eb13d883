"""One step of a quorum churn run, as data."""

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
    """One quorum churn step: the sender or receiver of a packet leaves the cluster, and an absent server returns.

    A step names servers only by role, so it works at any position and with any seed. The fields from `hides` to
    `message_faults` are for Python nodes and asyncio services. Course labs also support the message faults `loss` and
    `delay`, but neither `ends_at` nor `keeps_key`.

    Args:
        writes: The number of writes that must be acknowledged first. With 0 the step is cut short: it does not wait
            until clients are served, so it may end in the middle of an election.
        packets: The number of packets after which the step ends. If a course lab reports roles, the count of an
            election begins with the deciding vote.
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
        splits: Whether both servers of the last packet leave and stay connected to each other, while all absent servers
            return. This replaces `leaves`, `by` and `restarts`, and is ignored with fewer than five servers.
        loses_quorum: Whether all servers but the leader are down for the failover time before a server leaves, as far
            as the fault model allows.
        interrupts_writes: Whether a server is killed between two disk writes of one handler, if it makes a sequence of
            writes that has been rare so far.
        message_faults: The faults that affect random messages while consecutive steps name them: `duplicate`, `loss`,
            `delay`, `old-messages` (redelivery between servers) or `old-requests` (redelivery from clients).
        keeps_clients: For course labs: whether clients are cut off from the majority along with the server that leaves,
            until the next step writes or ends.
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


def node_only_fields(scene: Scene) -> list[str]:
    """Return the fields that this step sets and that external programs do not support."""
    names = ("hides", "races", "rule", "splits", "loses_quorum", "interrupts_writes", "message_faults")
    default = Scene()
    return [name for name in names if getattr(scene, name) != getattr(default, name)]


_FIELD_CHOICES = {name: get_args(hint) for name, hint in get_type_hints(Scene).items() if get_origin(hint) is Literal}
