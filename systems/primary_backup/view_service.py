"""The view service, which alone assigns the primary and backup roles.

It follows the rules of MIT 6.824 (2012 to 2015, lab 2) and UW dslabs (lab 2):

- The view advances only after the current one is acknowledged. Either its primary pings with the view's number, or its
  backup reports having the state, which only a primary in that view can have sent.
- A view's primary was the previous view's primary, or its backup after a confirmed state transfer. The first view is
  the exception: any server may be its primary, and starts empty.
- A dead backup is dropped, a dead primary is replaced by its backup, and an idle live server becomes the backup.
- Consecutive views differ.

A dead server is indistinguishable from an unreachable one, and a ping may have been delayed. Each ping therefore echoes
the latest timestamp received from this service, which proves that the server was alive at that time. A member is
dropped only if it has restarted, or if it was silent while the other member was alive for more than DEAD nanoseconds.
If both are silent, both stay.
"""

from ..node import Context, Node
from .messages import NO_VIEW, PING_INTERVAL, GetView, Incarnation, Ping, View, ViewReply

DEAD = 4 * PING_INTERVAL
"""A server is considered dead after this much silence while others keep pinging (nanoseconds)."""


class ViewService(Node):
    """The one node of the view service. It is never killed; it acts only when a ping arrives."""

    def __init__(self) -> None:
        self.view = NO_VIEW
        self.acknowledged = False
        self.backup_synced = False
        self.now = 0
        """The time at which the latest ping was handled."""
        self.servers: dict[str, Incarnation] = {}
        """The latest incarnation of each server, in the order in which they first pinged."""
        self.lives: dict[Incarnation, tuple[int, int]] = {}
        """Each incarnation's latest (start, end) interval of proven liveness, with no gap longer than DEAD."""

    def role(self) -> str:
        return "view service"

    def on_GetView(self, ctx: Context, src: str, msg: GetView) -> None:
        ctx.send(src, ViewReply(self.view, ctx.now))

    def on_Ping(self, ctx: Context, src: str, msg: Ping) -> None:
        server = msg.server
        known = self.servers.get(src)
        if known is None:
            self.servers[src] = server
        elif known != server:
            if known.epoch > server.epoch:
                return  # a delayed ping from an earlier incarnation
            self.servers[src] = server
            del self.lives[known]
        self.now = ctx.now
        self.note_alive(server, msg.heard)
        self.take_report(msg)
        successor = self.next_view(server)
        if successor is not None:
            self.issue(successor)
        ctx.send(src, ViewReply(self.view, self.now))

    def note_alive(self, server: Incarnation, time: int) -> None:
        """Note that the server was alive at that time."""
        since, until = self.lives.get(server, (time, time))
        if time - until > DEAD:
            since = time
        self.lives[server] = (since, max(until, time))

    def take_report(self, ping: Ping) -> None:
        """Record whether the ping acknowledges the current view or confirms its state transfer."""
        if ping.view != self.view.number:
            return
        if ping.server == self.view.primary:
            self.acknowledged = True
        elif ping.server == self.view.backup and ping.synced:
            self.acknowledged = self.backup_synced = True

    def next_view(self, pinging: Incarnation) -> View | None:
        """Return the next view, or None if the rules require no change."""
        view = self.view
        primary, backup = view.primary, view.backup
        if primary is None:
            return View(1, pinging, None) if self.alive(pinging) else None
        if not self.acknowledged:
            return None
        if backup is not None:
            if self.outlived(backup, by=primary):
                backup = None
            elif self.backup_synced and self.outlived(primary, by=backup):
                primary, backup = backup, None
        if backup is None and self.alive(primary):
            backup = self.idle(primary)
        if primary == view.primary and backup == view.backup:
            return None
        return View(view.number + 1, primary, backup)

    def issue(self, view: View) -> None:
        """Make the view the current one."""
        self.view = view
        self.acknowledged = self.backup_synced = False

    def idle(self, primary: Incarnation) -> Incarnation | None:
        """Return the first live server other than the primary, if any."""
        return next((server for server in self.servers.values() if server != primary and self.alive(server)), None)

    def alive(self, server: Incarnation) -> bool:
        """Return whether the server was provably alive within the last DEAD nanoseconds."""
        life = self.lives.get(server)
        return life is not None and self.now - life[1] <= DEAD

    def outlived(self, server: Incarnation, by: Incarnation) -> bool:
        """Return whether `server` has restarted, or was silent while `by` was alive for longer than DEAD."""
        life, other_life = self.lives.get(server), self.lives.get(by)
        if life is None or other_life is None:
            return life is None
        return other_life[1] - max(other_life[0], life[1]) > DEAD
