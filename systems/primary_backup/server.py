"""A server, which is primary, backup or idle according to the latest view that it knows."""

from ..node import Context, Node
from .messages import (
    NO_VIEW,
    PING_INTERVAL,
    VIEW_SERVICE,
    Accept,
    Forward,
    Incarnation,
    NotPrimary,
    Ping,
    Refuse,
    Request,
    Transfer,
    Transferred,
    View,
    ViewReply,
)
from .store import Store


class Server(Node):
    """Executes requests as the primary, replicates them as the backup, and holds no state when idle.

    The primary executes each request immediately, including reads, but responds only after its backup has executed it
    in the same view. A promoted backup refuses, so a deposed primary cannot respond. A new backup first receives the
    whole state, and the primary ignores requests until that transfer is acknowledged.
    """

    def __init__(self) -> None:
        self.me = Incarnation("", 0)
        self.view = NO_VIEW
        self.store = Store()
        self.synced = False
        """Primary: the backup, if there is one, holds the state. Backup: this server holds it."""
        self.sequence = 0
        """The number of requests that this server has executed in this view."""
        self.heard = 0
        """The latest timestamp received from the view service."""
        self.held: dict[int, Forward] = {}
        """Primary: executed requests that the backup has not accepted yet, by sequence number."""
        self.repeated: dict[str, int] = {}
        """Primary: each client's last operation whose reply was sent for a retry. Only an invariant reads this."""
        self.overdue = 0
        """Primary: held requests up to this sequence number are resent at the next tick."""
        self.early: dict[int, Forward] = {}
        """Backup: requests that arrived out of order, by sequence number."""

    def start(self, ctx: Context) -> None:
        self.me = self.identity(ctx)
        self.on_timer_tick(ctx)

    def identity(self, ctx: Context) -> Incarnation:
        """Return this server's identity, which changes with every restart."""
        return Incarnation(ctx.id, ctx.epoch)

    def role(self) -> str:
        if self.view.primary == self.me:
            return "primary"
        return "backup" if self.view.backup == self.me else "idle"

    # Views

    def on_timer_tick(self, ctx: Context) -> None:
        ctx.send(VIEW_SERVICE, Ping(self.me, self.view.number, self.synced, self.heard))
        if self.view.primary == self.me and self.view.backup is not None:
            self.send_again(ctx, self.view.backup.node)
        ctx.set_timer("tick", PING_INTERVAL)

    def on_ViewReply(self, ctx: Context, src: str, msg: ViewReply) -> None:
        self.heard = max(self.heard, msg.time)
        self.adopt(ctx, msg.view)

    def adopt(self, ctx: Context, view: View) -> None:
        """Switch to the view if it is newer than the current one."""
        if view.number <= self.view.number:
            return
        self.view = view
        self.sequence = self.overdue = 0
        self.early.clear()
        self.repeated.clear()
        self.synced = False
        if view.primary != self.me:
            # Held requests were never acknowledged to clients, and only the primary's state carries over to a new view.
            self.held.clear()
            self.store = Store()
        elif view.backup is None:
            self.in_step(ctx)
        else:
            self.transfer(ctx, view.backup.node)

    # The primary

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if self.view.primary != self.me:
            ctx.send(src, NotPrimary(msg.operation))
            return
        if not self.synced:
            return  # the client will retry
        newest = self.newest(src)
        if msg.operation > newest:
            self.sequence += 1
            self.store.apply(src, msg)
            self.replicate(ctx, src, msg)
        elif msg.operation == newest and not self.holds(src, newest):
            self.answer(ctx, src, newest)
            self.repeated[src] = newest

    def on_Accept(self, ctx: Context, src: str, msg: Accept) -> None:
        if msg.view == self.view.number and self.view.primary == self.me:
            for sequence in [sequence for sequence in self.held if sequence <= msg.sequence]:
                forward = self.held.pop(sequence)
                self.answer(ctx, forward.client, forward.request.operation)

    def on_Transferred(self, ctx: Context, src: str, msg: Transferred) -> None:
        if msg.view == self.view.number and self.view.primary == self.me and not self.synced:
            self.in_step(ctx)

    def on_Refuse(self, ctx: Context, src: str, msg: Refuse) -> None:
        self.adopt(ctx, msg.view)

    def newest(self, client: str) -> int:
        """Return the number of the client's latest executed request. Older requests are ignored."""
        return self.store.newest(client)

    def holds(self, client: str, operation: int) -> bool:
        """Whether the reply to this request is held until the backup has accepted it."""
        return any(held.client == client and held.request.operation == operation for held in self.held.values())

    def replicate(self, ctx: Context, client: str, request: Request) -> None:
        """Forward the executed request to the backup, or respond if there is none."""
        if self.view.backup is None:
            self.answer(ctx, client, request.operation)
        else:
            forward = Forward(self.view.number, self.sequence, client, request)
            self.held[self.sequence] = forward
            ctx.send(self.view.backup.node, forward)

    def answer(self, ctx: Context, client: str, operation: int) -> None:
        """Send the client its reply, unless a newer operation has replaced it."""
        reply = self.store.replies[client]
        if reply.operation == operation:
            ctx.send(client, reply)

    def in_step(self, ctx: Context) -> None:
        """Send the held replies and start serving, now that the backup (if any) has the primary's state."""
        self.synced = True
        for forward in self.held.values():
            self.answer(ctx, forward.client, forward.request.operation)
        self.held.clear()

    def transfer(self, ctx: Context, backup: str) -> None:
        """Send the backup the whole state."""
        ctx.send(backup, self.store.transfer(self.view))

    def send_again(self, ctx: Context, backup: str) -> None:
        """Resend the state transfer, or the requests that have been unacknowledged since the last tick."""
        if not self.synced:
            self.transfer(ctx, backup)
            return
        for sequence, forward in self.held.items():
            if sequence <= self.overdue:
                ctx.send(backup, forward)
        self.overdue = self.sequence

    # The backup

    def on_Transfer(self, ctx: Context, src: str, msg: Transfer) -> None:
        self.adopt(ctx, msg.view)
        if self.view.number > msg.view.number:
            ctx.send(src, Refuse(self.view))
        elif self.view.backup == self.me:
            if not self.synced:  # a duplicate transfer would undo later requests
                self.store.load(msg)
                self.synced = True
            ctx.send(src, Transferred(msg.view.number))

    def on_Forward(self, ctx: Context, src: str, msg: Forward) -> None:
        if self.view.number > msg.view:
            ctx.send(src, Refuse(self.view))
        elif self.view.number == msg.view and self.view.backup == self.me and self.synced:
            self.follow(msg)
            ctx.send(src, Accept(msg.view, self.sequence))

    def follow(self, forward: Forward) -> None:
        """Buffer the forwarded request, and execute buffered requests in sequence order up to the first gap."""
        if forward.sequence > self.sequence:
            self.early[forward.sequence] = forward
        while (following := self.early.pop(self.sequence + 1, None)) is not None:
            self.sequence += 1
            self.store.apply(following.client, following.request)
