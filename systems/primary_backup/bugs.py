"""Planted bugs: common mistakes in this lab, each a small change to the correct nodes.

The tests in tests/quality measure how many seeds it takes to find each one.
"""

from collections.abc import Callable
from dataclasses import dataclass

import msgspec

from ..node import Context
from ..system import Bug
from .client import Client
from .messages import Accept, Forward, Incarnation, Reply, Request, Transfer, View
from .server import Server
from .store import READS
from .view_service import ViewService


@dataclass(frozen=True)
class Nodes:
    """The classes that make up a deployment; with a planted bug, one or two of them are replaced."""

    view_service: Callable[[], ViewService] = ViewService
    server: Callable[[], Server] = Server
    client: Callable[[], Client] = Client


class AnswersFirst(Server):
    """Responds immediately, without waiting for the backup to accept the forwarded request."""

    def replicate(self, ctx: Context, client: str, request: Request) -> None:
        super().replicate(ctx, client, request)
        if self.held.pop(self.sequence, None) is not None:
            self.answer(ctx, client, request.operation)


class ReadsAlone(Server):
    """Serves reads from local state, without consulting the backup."""

    def replicate(self, ctx: Context, client: str, request: Request) -> None:
        if request.f in READS:
            self.sequence -= 1  # reads are not forwarded
            self.answer(ctx, client, request.operation)
        else:
            super().replicate(ctx, client, request)


class BackupReads(Server):
    """Also serves reads as the backup."""

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if self.view.backup == self.me and msg.f in READS:
            ctx.send(src, Reply(msg.operation, self.store.execute(msg.f, msg.key, msg.value, msg.expected)))
        else:
            super().on_Request(ctx, src, msg)


class SpreadsReads(Client):
    """Sends each read to the primary or the backup at random."""

    def server(self, ctx: Context, request: Request) -> str | None:
        if request.f in READS and self.view.backup is not None and ctx.random.random() < 0.5:
            return self.view.backup.node
        return super().server(ctx, request)


class AdvancesUnacknowledged(ViewService):
    """Treats every new view as acknowledged, and its backup as synced."""

    def issue(self, view: View) -> None:
        super().issue(view)
        self.acknowledged = self.backup_synced = True


class PromotesIdle(ViewService):
    """Promotes a server that lacks the state when the view's members stop pinging."""

    def next_view(self, pinging: Incarnation) -> View | None:
        view = super().next_view(pinging)
        primary = self.view.primary
        if view is None and primary is not None and self.acknowledged and self.outlived(primary, by=pinging):
            return View(self.view.number + 1, pinging, None)
        return view


class NoDuplicateTable(Server):
    """Executes every request, including duplicates."""

    def newest(self, client: str) -> int:
        return -1


class ForgetfulTransfer(Server):
    """Transfers the data, but not the duplicate table."""

    def transfer(self, ctx: Context, backup: str) -> None:
        ctx.send(backup, msgspec.structs.replace(self.store.transfer(self.view), replies=()))


class RepeatedTransfer(Server):
    """Loads a duplicate state transfer, overwriting newer writes."""

    def on_Transfer(self, ctx: Context, src: str, msg: Transfer) -> None:
        if self.view.backup == self.me:
            self.synced = False
        super().on_Transfer(ctx, src, msg)


class EarlyRepetition(Server):
    """Responds to a retry from the duplicate table, even if the backup has not accepted the request."""

    def holds(self, client: str, operation: int) -> bool:
        return False


class FollowsAnyView(Server):
    """Executes and accepts requests that were forwarded in an older view."""

    def on_Forward(self, ctx: Context, src: str, msg: Forward) -> None:
        if self.view.number > msg.view:
            self.store.apply(msg.client, msg.request)
            ctx.send(src, Accept(msg.view, msg.sequence))
        else:
            super().on_Forward(ctx, src, msg)


class FollowsInAnyOrder(Server):
    """Executes forwarded requests in arrival order, and drops overtaken ones as duplicates."""

    def follow(self, forward: Forward) -> None:
        if forward.sequence > self.sequence:
            self.sequence = forward.sequence
            self.store.apply(forward.client, forward.request)


class SameAfterRestart(Server):
    """Keeps its identity after a restart, so the loss of its state goes undetected."""

    def identity(self, ctx: Context) -> Incarnation:
        return Incarnation(ctx.id, 0)


PLANTED: dict[str, tuple[Nodes, Bug]] = {
    bug.name: (nodes, bug)
    for nodes, bug in (
        (
            Nodes(server=AnswersFirst),
            Bug(
                "no-backup-ack",
                "The primary responds without waiting for its backup, so a deposed primary keeps serving and its "
                "writes are lost (split brain; UW dslabs lab 2, multiple failures).",
            ),
        ),
        (
            Nodes(server=ReadsAlone),
            Bug(
                "reads-alone",
                "The primary serves reads without consulting its backup, so a deposed primary returns stale values "
                "(MIT 6.824 lab 2, partitioned old primary does not complete gets).",
            ),
        ),
        (
            Nodes(server=BackupReads, client=SpreadsReads),
            Bug(
                "backup-reads",
                "The backup also serves reads, so it returns stale values after its removal or before the state "
                "transfer (MIT 6.824 lab 2, only the primary may respond).",
            ),
        ),
        (
            Nodes(view_service=AdvancesUnacknowledged),
            Bug(
                "no-view-ack",
                "The view service advances without the primary's acknowledgment, so an empty backup takes over while "
                "the old primary keeps serving (UW dslabs lab 2, wait for the primary).",
            ),
        ),
        (
            Nodes(view_service=PromotesIdle),
            Bug(
                "uninitialised-promoted",
                "An uninitialized server is promoted when the view's members stop responding, so all data is lost "
                "(MIT 6.824 lab 2, an uninitialized server cannot become primary).",
            ),
        ),
        (
            Nodes(server=NoDuplicateTable),
            Bug(
                "no-dedup",
                "Requests are not deduplicated, so a retry or a duplicated message takes effect twice (UW dslabs lab "
                "1, at most once).",
            ),
        ),
        (
            Nodes(server=ForgetfulTransfer),
            Bug(
                "transfer-forgets-duplicates",
                "State transfer omits the duplicate table, so a retry takes effect again after a failover (MIT 6.824 "
                "lab 2, at most once across a failure).",
            ),
        ),
        (
            Nodes(server=RepeatedTransfer),
            Bug(
                "transfer-repeated",
                "A duplicated state transfer is applied again, so the backup drops newer writes, which are lost when "
                "it is promoted (a non-idempotent handler).",
            ),
        ),
        (
            Nodes(server=EarlyRepetition),
            Bug(
                "early-repetition",
                "The primary acknowledges a retry before the backup has accepted the original request, so a failover "
                "can lose it (the duplicate table bypasses replication).",
            ),
        ),
        (
            Nodes(server=FollowsAnyView),
            Bug(
                "accepts-old-view",
                "A promoted backup still accepts requests forwarded by the old primary, so two primaries serve at "
                "once (MIT 6.824 lab 2, delayed requests to an old primary).",
            ),
        ),
        (
            Nodes(server=FollowsInAnyOrder),
            Bug(
                "any-order",
                "The backup applies forwarded requests in arrival order, so a reordered write is lost when it is "
                "promoted (UW dslabs lab 2, forwards in reverse order).",
            ),
        ),
        (
            Nodes(server=SameAfterRestart),
            Bug(
                "restart-unnoticed",
                "A restart goes undetected, so the server keeps its role although its state is gone (MIT 6.824 lab "
                "2, a restarted primary is treated as dead).",
            ),
        ),
    )
}
"""The node classes and the description of each bug, by name."""
