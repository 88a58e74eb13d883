"""The shard master, which assigns shards to groups and keeps every configuration (lab 4, part 1)."""

from collections.abc import Callable, Sequence

from ..key_value import LOG, NotLeader
from ..node import Context, Node
from ..paxos.replica import PaxosReplica
from .configuration import FIRST, Argument, AsData, Configuration, after, as_data
from .logs import Log
from .messages import NEWEST, Ask, Done, Order

type Command = tuple[str, int, str, Argument]
"""(client, request number, f, argument)"""

type Output = bool | AsData | None
"""For a query, the configuration, or None if it does not exist. For other commands, whether they succeeded."""

type Snapshot = tuple[tuple[AsData, ...], tuple[tuple[str, int, Output], ...]]
"""All configurations, and the reply to each client's latest request."""


class ShardMaster:
    """The master's state machine: all configurations, and the reply to each client's latest request."""

    def __init__(self, history: Sequence[Configuration] = (FIRST,)) -> None:
        self.history = list(history)
        self.replies: dict[str, tuple[int, Output]] = {}

    def find(self, number: int) -> Configuration | None:
        """Return the configuration with this number, which may be NEWEST, or None if it does not exist."""
        if number == NEWEST:
            return self.history[-1]
        return self.history[number] if 0 <= number < len(self.history) else None

    def apply(self, command: Command) -> Output:
        """Execute the command unless it is a duplicate or outdated. Return the client's latest output."""
        client, number, f, argument = command
        if client not in self.replies or number > self.replies[client][0]:
            self.replies[client] = (number, self.execute(f, argument))
        return self.replies[client][1]

    def execute(self, f: str, argument: Argument) -> Output:
        """Execute a command and return its output, without checking for duplicates."""
        if f == "query":
            configuration = self.find(argument) if isinstance(argument, int) else None
            return None if configuration is None else as_data(configuration)
        following = self.following(f, argument)
        if following is None:
            return False
        self.history.append(following)
        return True

    def following(self, f: str, argument: Argument) -> Configuration | None:
        """Return the configuration after a command, or None if the command is invalid."""
        return after(self.history[-1], f, argument)

    def snapshot(self) -> Snapshot:
        """All configurations, and the duplicate table."""
        replies = tuple((client, number, output) for client, (number, output) in self.replies.items())
        return tuple(map(as_data, self.history)), replies

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the state with the snapshot."""
        history, replies = snapshot
        self.history = [Configuration(*one) for one in history]
        self.replies = {client: (number, output) for client, number, output in replies}


class MasterServer(Node):
    """A server of the shard master. `peers` are all of them, this one among them."""

    def __init__(
        self,
        peers: Sequence[str],
        history: Sequence[Configuration] = (FIRST,),
        replica: type[Log] = PaxosReplica,
        machine: Callable[[Sequence[Configuration]], ShardMaster] = ShardMaster,
    ) -> None:
        self.master = machine(history)
        self.replica: Log = replica(peers, self.master, self)
        self.subnodes = {LOG: self.replica}

    def role(self) -> str:
        return self.replica.role()

    def on_Order(self, ctx: Context, src: str, msg: Order) -> None:
        number, output = self.master.replies.get(src, (-1, None))
        if number >= msg.number:
            if number == msg.number:
                ctx.send(src, Done(number, output))
        elif not self.replica.propose(ctx.sub(LOG), (src, msg.number, msg.f, msg.argument)):
            ctx.send(src, NotLeader(msg.number, self.replica.leader))

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        configuration = self.master.find(msg.number)
        if configuration is not None:
            ctx.send(src, configuration)

    def applied(self, ctx: Context, command: Command, output: Output) -> None:
        """As the leader, respond to the client, unless a newer request has replaced this one."""
        client, number, *_ = command
        if self.replica.leader == ctx.id and self.master.replies[client][0] == number:
            ctx.send(client, Done(number, output))
