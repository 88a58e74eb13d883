"""Planted bugs: common mistakes in this lab, each a small change to the correct nodes."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from splitbrain.histories.event import Invocation

from ..node import Context
from ..replicated import Scalar
from ..system import Bug
from .client import Client
from .messages import Mismatch, Put
from .server import Server, Version


@dataclass(frozen=True)
class Nodes:
    """The classes that make up a deployment."""

    server: Callable[[], Server] = Server
    client: Callable[[], Client] = Client


FLUSH: Final = 20_000_000
"""How long AnswersUnsynced delays its sync (nanoseconds)."""


class AnyVersion(Server):
    """Does not look at the version."""

    def replaces(self, version: int, current: int) -> bool:
        return True


class PreviousVersion(Server):
    """Also accepts a put for the previous version."""

    def replaces(self, version: int, current: int) -> bool:
        return version in (current, current - 1)


class VolatileVersions(Server):
    """Keeps values on disk, but counts versions from 1 again after a restart."""

    def start(self, ctx: Context) -> None:
        super().start(ctx)
        self.data = {key: Version(old.value, 1, None) for key, old in self.data.items()}


class AnswersUnsynced(Server):
    """Responds immediately, and syncs its writes later."""

    def write(self, ctx: Context, key: Scalar, new: Version) -> None:
        self.data[key] = new
        ctx.storage.put(f"version/{key}", (key, *new))
        ctx.set_timer("flush", FLUSH)

    def on_timer_flush(self, ctx: Context) -> None:
        ctx.storage.sync()


class MaybeIsNo(Client):
    """Reports every mismatch as a put that had no effect."""

    def mismatch(self, ctx: Context, op: Invocation, put: Put, msg: Mismatch) -> None:
        ctx.complete(op, "ok", False)


class MaybeIsYes(Client):
    """Reports an ambiguous mismatch as a successful put."""

    def mismatch(self, ctx: Context, op: Invocation, put: Put, msg: Mismatch) -> None:
        ctx.complete(op, "ok", msg.version != put.version + 1)


PLANTED: dict[str, tuple[Nodes, Bug]] = {
    bug.name: (nodes, bug)
    for nodes, bug in (
        (
            Nodes(server=AnyVersion),
            Bug(
                "any-version",
                "Puts ignore the expected version, so two clients can replace the same version (a lost update in a "
                "read-modify-write).",
            ),
        ),
        (
            Nodes(server=PreviousVersion),
            Bug(
                "previous-version",
                "The version check also accepts a put that is one version behind (MIT 6.5840 lab 2, off by one).",
            ),
        ),
        (
            Nodes(server=VolatileVersions),
            Bug(
                "volatile-versions",
                "Versions are not persisted and restart from 1, so a put for an old version can match a new one (a "
                "volatile counter for durable data).",
            ),
        ),
        (
            Nodes(server=AnswersUnsynced),
            Bug(
                "answers-unsynced",
                "The server responds before syncing, so a kill loses an acknowledged version, which is then issued "
                "again (Redis with appendfsync everysec).",
            ),
        ),
        (
            Nodes(client=MaybeIsNo),
            Bug(
                "maybe-is-no",
                "A retried put that finds a newer version is reported as failed, although its first attempt took "
                "effect (MIT 6.5840 lab 2: ErrVersion after a retransmission must become ErrMaybe).",
            ),
        ),
        (
            Nodes(client=MaybeIsYes),
            Bug(
                "maybe-is-yes",
                "A retried put that finds a newer version is reported as successful, although another client won the "
                "race (MIT 6.5840 lab 2: ErrMaybe).",
            ),
        ),
    )
}
