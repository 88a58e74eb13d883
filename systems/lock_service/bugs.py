"""Planted bugs: common mistakes with locks, each a small change to the correct nodes."""

from collections.abc import Callable
from dataclasses import dataclass

from ..node import Context, Node
from ..replicated import Data
from ..system import Bug
from ..versioned.bugs import VolatileVersions
from ..versioned.messages import Put
from ..versioned.server import Server
from .client import Client
from .resource import Resource


@dataclass(frozen=True)
class Nodes:
    """The classes that make up a deployment."""

    locks: Callable[[], Node] = Server
    resource: Callable[[], Node] = Resource
    client: Callable[[], Client] = Client


class NoFence(Resource):
    """Ignores fencing tokens."""

    def admits(self, token: int) -> bool:
        return True


class FencesWritesOnly(Resource):
    """Remembers the tokens of writers only."""

    def note(self, token: int) -> None:
        pass


class ForgetsTokens(Resource):
    """Keeps the count on disk and the greatest token in memory."""

    def start(self, ctx: Context) -> None:
        super().start(ctx)
        self.newest = 0


class TakesMaybeForYes(Client):
    """Believes that it holds the lock when it does not know whether its claim took effect."""

    def refused(self, ctx: Context, put: Put) -> None:
        self.enter(ctx, put.version + 1)


class NeverExpires(Client):
    """Waits for the lock to be released, even after its lease has expired."""

    def free(self, ctx: Context, claim: Data) -> bool:
        return claim is None


PLANTED: dict[str, tuple[Nodes, Bug]] = {
    bug.name: (nodes, bug)
    for nodes, bug in (
        (
            Nodes(resource=NoFence),
            Bug(
                "no-fence",
                "The resource ignores fencing tokens, so a delayed write from an expired lease overwrites the next "
                "holder's count (Kleppmann 2016; HBase's lost regions).",
            ),
        ),
        (
            Nodes(resource=FencesWritesOnly),
            Bug(
                "fences-writes-only",
                "The resource records tokens only on writes, so the old holder can write between the new holder's "
                "read and write (a fence without a read barrier).",
            ),
        ),
        (
            Nodes(resource=ForgetsTokens),
            Bug(
                "forgets-tokens",
                "The highest token is not persisted, so the resource accepts an old holder again after a restart (a "
                "fence must be as durable as the data it guards).",
            ),
        ),
        (
            Nodes(client=TakesMaybeForYes),
            Bug(
                "maybe-is-mine",
                "An acquire with an unknown outcome is treated as successful, so two clients hold the lock with the "
                "same token (MIT 6.5840 lab 2, ErrMaybe in the lock).",
            ),
        ),
        (
            Nodes(client=NeverExpires),
            Bug(
                "never-expires",
                "Leases never expire, so a failed holder blocks all other clients forever.",
            ),
        ),
        (
            Nodes(locks=VolatileVersions),
            Bug(
                "tokens-go-back",
                "The lock server restarts its versions from 1, so new tokens are smaller than old ones and the "
                "resource rejects every holder (fencing tokens must be monotonic).",
            ),
        ),
    )
}
