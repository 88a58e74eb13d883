"""The three interfaces of a replicated state machine, independent of the consensus protocol.

A *state machine* executes commands. A *replica* is a nested node that agrees with its peers on one order of commands
and applies them to its copy of the machine. A *service* is the node around both, the one that clients talk to: it
proposes commands, and is told by its replica when they have been applied.

    class Server(Node):
        def __init__(self) -> None:
            self.store = Store()
            self.replica = Replica(("s1", "s2", "s3"), self.store, self)
            self.subnodes = {"log": self.replica}

        def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
            if not self.replica.propose(ctx.sub("log"), msg.command):
                ctx.send(src, NotLeader(self.replica.leader))

        def applied(self, ctx: Context, command: Command, output: Data) -> None:
            ...
"""

from typing import Any, Protocol

from .node import Context

type Scalar = bool | int | float | str | None

type _One = Scalar | tuple[Scalar, ...]
type _Two = Scalar | tuple[_One, ...]
type _Three = Scalar | tuple[_Two, ...]
type _Four = Scalar | tuple[_Three, ...]
type _Five = Scalar | tuple[_Four, ...]
type _Six = Scalar | tuple[_Five, ...]

type Data = Scalar | tuple[_Six, ...]
"""The type of commands, outputs and snapshots: scalars, or tuples nested up to seven levels deep.

It is opaque to protocols. The levels are spelled out because a message field cannot use a recursive alias.
"""


class StateMachine(Protocol):
    """A deterministic state machine: the same commands in the same order produce the same outputs and state.

    Commands and snapshots are `Data`. An implementation narrows their types in its annotations.
    """

    def apply(self, command: Any) -> Data:
        """Execute the command and return its output."""
        ...

    def snapshot(self) -> Data:
        """Return the complete state, including the duplicate table."""
        ...

    def restore(self, snapshot: Any) -> None:
        """Replace the state by that of a snapshot."""
        ...


class Service(Protocol):
    """The node that contains a replica."""

    def applied(self, ctx: Context, command: Any, output: Any) -> None:
        """Handle a committed command after it is applied. Called on every replica, in log order.

        `ctx` is the service's context. Commands that arrive as part of a snapshot are not reported.
        """
        ...


class Replica(Protocol):
    """A service's interface to its replica. `ctx` is always the nested node's context, `ctx.sub(name)`."""

    def propose(self, ctx: Context, command: Data) -> bool:
        """Propose a command. Return False without proposing it if this replica is not the leader.

        True does not guarantee a commit. The command may be lost in a leader change and must then be proposed again, so
        commands need an ID for deduplication. A command that is already in progress is not proposed twice.
        """
        ...

    @property
    def leader(self) -> str | None:
        """The current leader, as far as this replica knows."""
        ...
