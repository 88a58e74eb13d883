"""Infers the leader of external servers from their responses to writes. This needs no extra request.

    c0 writes x:  n1 not_leader, n2 ok
    c2 writes y:  n3 not_leader, n2 ok     n2 leads, because all others rejected writes that it acknowledged
    n2 is isolated
    c0 writes x:  n1 ok                    n1 leads. Like a polled role, that of n2 stays until n2 rejects a write.

A store whose servers forward writes, or whose shards have different leaders, has *several writers*, and gets no roles.
"""

from collections import deque
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from splitbrain.histories.operation import Value

from ..fault import Effect
from .primitives import ServerState
from .state import PRIMARY_ROLES


def is_leader(server: ServerState) -> bool:
    """Whether the server has a leading role, reported or inferred."""
    return server.up and server.believes() in PRIMARY_ROLES


def likely_leader(servers: Mapping[str, ServerState], candidates: Iterable[str], guess: str = "") -> str:
    """Return a candidate with a leading role. If none or several have one, prefer the `guess`, and then the first."""
    return max(candidates, key=lambda name: (is_leader(servers[name]), name == guess))


@dataclass(frozen=True)
class Write:
    """One operation, which may have tried several servers. `acknowledged_by` is "" if none accepted it."""

    key: Value
    invoked: int
    completed: int
    rejected_by: Collection[str]
    acknowledged_by: str


class LeaderInference:
    """`contacts` are the servers at which clients begin, and `effects` is a live view of the faults so far."""

    def __init__(self, contacts: Iterable[str], effects: Collection[Effect]) -> None:
        self._contacts = {*contacts}
        self._effects = effects
        self._has_leader = False
        self._streaks: deque[_Streak] = deque(maxlen=3)
        self._share_writes = False  # Unlike a rival, this is final.
        self._first_writers: list[str] = []
        """The servers that took turns before the first fault."""
        self._rival: _Streak | None = None
        """The first of two such servers, until it rejects one of its keys. Until then, it may lead a shard."""

    @property
    def has_several_writers(self) -> bool:
        """If so, all roles inferred so far are void."""
        return self._share_writes or self._rival is not None

    def roles_after(self, write: Write) -> dict[str, str]:
        """Return the roles that a completed write shows."""
        if not self._share_writes:
            self._record(write)
        if self.has_several_writers or not self._streaks:
            self._has_leader = False
            return {}
        streak = self._streaks[-1]
        followers = write.rejected_by
        if not self._has_leader:
            if not streak.followers or self._contacts - streak.followers - {streak.server}:
                return {}
            self._has_leader = True
            followers = sorted(streak.followers)
        roles = dict.fromkeys(followers, "follower")
        return roles | {streak.server: "leader"} if write.acknowledged_by == streak.server else roles

    def _record(self, write: Write) -> None:
        streaks, server = self._streaks, write.acknowledged_by
        for streak in streaks:
            streak.has_rejected |= streak.server in write.rejected_by
        if self._rival and self._rival.server in write.rejected_by and write.key in self._rival.keys:
            self._rival = None
        if not server:
            return
        if not self._effects:
            self._record_first_writer(server)
        if streaks and server != streaks[-1].server and write.invoked < streaks[-1].since:
            return  # This may be a former leader's late response.
        is_new_streak = not streaks or server != streaks[-1].server
        if is_new_streak:
            streaks.append(_Streak(server, since=write.completed))
        streaks[-1].keys.add(write.key)
        streaks[-1].followers.update(write.rejected_by)
        streaks[-1].last_invoked = write.invoked
        if is_new_streak and len(streaks) == streaks.maxlen:
            self._share_writes |= self._take_turns(*streaks)

    def _record_first_writer(self, server: str) -> None:
        """Without a fault, a contested first election may explain one change of the writer, but not two."""
        if [server] != self._first_writers[-1:]:
            self._first_writers.append(server)
            self._rival = self._streaks[0] if self._streaks else None
            self._share_writes |= len(self._first_writers) > 2

    def _take_turns(self, first: _Streak, second: _Streak, third: _Streak) -> bool:
        """Whether writes went to one server, to another and back, which neither failovers nor a split brain explain."""
        fault_changes = (effect.stopped or effect.started or 0 for effect in self._effects)
        if first.server != third.server or max(fault_changes, default=0) > first.last_invoked:
            return False
        if first.has_rejected:  # Each server accepts only the keys of its own shards.
            return second.keys.isdisjoint(third.keys) and third.keys <= first.keys
        return all(effect.stopped is not None for effect in self._effects)


@dataclass
class _Streak:
    """Consecutive writes that one server acknowledged. Its `followers` rejected one of them first."""

    server: str
    since: int
    last_invoked: int = 0
    keys: set[Value] = field(default_factory=set)
    followers: set[str] = field(default_factory=set)
    has_rejected: bool = False
    """Whether the server has rejected any write since the streak began."""
