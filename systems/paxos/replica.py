"""Multi-Paxos: a command log with one Paxos instance per slot ("Paxos Made Simple", section 3).

Every replica is an acceptor and a learner, and the leader is also the proposer. It runs phase 1 once for all slots, and
phase 2 for each command. Promises and votes are durable before another node sees them, because a handler's messages are
held until its sync completes.
"""

from collections import defaultdict
from collections.abc import Sequence
from enum import Enum

from ..node import Context, Node
from ..replicated import Data, Service, StateMachine
from .messages import (
    BATCH,
    ELECTION,
    HEARTBEAT,
    NOOP,
    Accept,
    Accepted,
    Chosen,
    Fetch,
    Heartbeat,
    Hello,
    Here,
    Numbered,
    Prepare,
    Promise,
    Reject,
    Saved,
    Snapshot,
)
from .synod import NO_BALLOT, Ballot, Learner, Vote, highest, majority


class Status(Enum):
    """The status of a slot at one replica (UW dslabs, lab 3: PaxosLogSlotStatus)."""

    EMPTY = "empty"
    ACCEPTED = "accepted"
    CHOSEN = "chosen"
    CLEARED = "cleared"


class PaxosReplica(Node):
    """One replica of the state machine. `peers` names all replicas of the group, including this one."""

    snapshot_lag = BATCH  # A knob.

    def __init__(self, peers: Sequence[str], machine: StateMachine, service: Service) -> None:
        self.peers = tuple(peers)
        self.machine = machine
        self.service = service
        self.me = ""
        self.others: list[str] = []
        # Acceptor
        self.promised = NO_BALLOT
        self.votes: dict[int, Vote] = {}
        self.durable = False
        """Whether the disk is initialized, so that this replica may act as an acceptor. See `set_up`."""
        # Learner
        self.chosen: dict[int, Data] = {}
        """The chosen commands by slot, except for slots that are cleared or covered by a restored snapshot."""
        self.executed = 0
        """Every slot up to this one has been applied to the machine."""
        self.saved = 0
        """The state after this slot is on the disk."""
        self.cleared = 0
        """The slots up to this one are forgotten."""
        self.forgotten = 0
        """Votes up to this slot may be missing, because they were cleared or precede the snapshot loaded at startup."""
        # Proposer
        self.ballot = NO_BALLOT
        """The ballot in which it leads, or last tried to."""
        self.promises: dict[str, Promise] = {}
        self.present: set[str] = set()
        """After disk loss: the peers that have responded to `Hello` since the last election attempt."""
        self.leading = False
        self.next = 1
        """Leader: the first slot without a proposal."""
        self.open: dict[int, Learner] = {}
        """Leader: the vote count of each slot that is proposed but not yet chosen."""
        self.overdue = 1
        """Leader: proposals below this slot that are still open at the next heartbeat are sent again."""
        self.proposed: set[Data] = set()
        """Leader: the commands of open slots."""
        self.reports: dict[str, int] = {}
        """Leader: the last slot that each replica has persisted."""
        self.heard: dict[str, int] = {}
        """Leader: when each replica last responded to a heartbeat."""

    def start(self, ctx: Context) -> None:
        self.me = ctx.id
        self.others = [peer for peer in self.peers if peer != self.me]
        self.load(ctx)
        if ctx.epoch == 0:
            self.set_up(ctx)
            ctx.set_timer("ready", 0)
        ctx.set_timer("election", self.patience(ctx) if self.durable or ctx.epoch == 0 else 0)

    def on_timer_ready(self, ctx: Context) -> None:
        """Start acting as an acceptor, now that the marker from `set_up` is durable."""
        self.durable = True

    def role(self) -> str:
        if self.leading:
            return "leader"
        return "candidate" if self.campaigning else "follower"

    @property
    def campaigning(self) -> bool:
        """Whether its latest ballot may still win: it has not led in that ballot or promised a higher one."""
        return not self.leading and self.ballot == self.promised != NO_BALLOT

    @property
    def leader(self) -> str | None:
        """The current leader, as far as this replica knows."""
        known = self.promised != NO_BALLOT and (self.leading or self.promised.node != self.me)
        return self.promised.node if known else None

    def status(self, slot: int) -> Status:
        if slot <= self.cleared:
            return Status.CLEARED
        if slot <= self.executed or slot in self.chosen:
            return Status.CHOSEN
        return Status.ACCEPTED if slot in self.votes else Status.EMPTY

    def command(self, slot: int) -> Data:
        """The slot's chosen command if known, otherwise the command this replica voted for, otherwise None."""
        if slot in self.chosen:
            return self.chosen[slot]
        return self.votes[slot].value if slot in self.votes else None

    def propose(self, ctx: Context, command: Data) -> bool:
        """See systems/replicated.py."""
        if self.leading and command not in self.proposed:
            self.send_accept(ctx, self.next, command)
        return self.leading

    # Leader election

    def on_timer_election(self, ctx: Context) -> None:
        """Start an election. Reuse the last ballot unless a higher one exists, to avoid needless disruption.

        After disk loss, a replica needs promises from all peers, so it waits until all have responded to `Hello`.
        """
        if not self.durable and not self.present.issuperset(self.others):
            for peer in self.others:
                ctx.send(peer, Hello())
            ctx.set_timer("election", self.patience(ctx))
            return
        self.present.clear()
        if not self.campaigning:
            self.ballot = self.next_ballot(ctx)
            self.promise(ctx, self.ballot)
            own = Promise(self.ballot, self.forgotten, self.votes_above(self.executed))
            self.promises = {self.me: own} if self.durable else {}
        for peer in self.others:
            ctx.send(peer, Prepare(self.ballot, self.executed))
        ctx.set_timer("election", self.patience(ctx))
        self.lead_if_promised(ctx)

    def on_Hello(self, ctx: Context, src: str, msg: Hello) -> None:
        if self.durable:
            ctx.send(src, Here())

    def on_Here(self, ctx: Context, src: str, msg: Here) -> None:
        self.present.add(src)

    def on_Prepare(self, ctx: Context, src: str, msg: Prepare) -> None:
        if not self.durable:
            return
        if msg.ballot < self.promised:
            ctx.send(src, Reject(self.promised))
            return
        self.promise(ctx, msg.ballot)
        ctx.send(src, Promise(msg.ballot, self.forgotten, self.votes_above(msg.executed)))

    def on_Promise(self, ctx: Context, src: str, msg: Promise) -> None:
        if not self.campaigning or msg.ballot != self.ballot:
            return
        if msg.forgotten > self.executed:  # this replica lost its disk, or lags behind a restarted peer
            ctx.send(src, Fetch(self.executed + 1))
            return
        self.promises[src] = msg
        self.lead_if_promised(ctx)

    def on_Reject(self, ctx: Context, src: str, msg: Reject) -> None:
        if msg.promised > self.promised:
            self.promise(ctx, msg.promised)

    def next_ballot(self, ctx: Context) -> Ballot:
        """The lowest ballot of this incarnation that exceeds every known ballot."""
        return Ballot(self.promised.number + 1, self.me, ctx.epoch)

    def promise(self, ctx: Context, ballot: Ballot) -> None:
        """Phase 1b: if the ballot is higher than the current promise, persist it and yield to its proposer."""
        if ballot > self.promised:
            self.promised = ballot
            self.save_promise(ctx)
            self.step_down(ctx)

    def step_down(self, ctx: Context) -> None:
        """Stop leading. The ballot is never reused, because that could propose conflicting commands."""
        if self.durable or self.leading:
            ctx.set_timer("election", self.patience(ctx))
        if self.leading:
            self.leading = False
            self.ballot = NO_BALLOT
        ctx.cancel_timer("heartbeat")

    def lead_if_promised(self, ctx: Context) -> None:
        """Become the leader if a quorum has promised, and re-propose every slot that may have been decided."""
        needed = majority(self.peers) if self.durable else max(1, len(self.others))
        if len(self.promises) < needed:
            return
        self.leading = True
        self.next = self.overdue = self.executed + 1
        self.open.clear()
        self.proposed.clear()
        self.reports.clear()
        self.heard = dict.fromkeys(self.promises, ctx.now)
        ctx.cancel_timer("election")
        for slot, command in enumerate(self.inherited(), self.next):
            self.send_accept(ctx, slot, command)
        if not self.durable:
            self.save(ctx)
            self.clear(ctx, self.executed)  # its votes for these slots are lost
            ctx.set_timer("settled", 0)
        self.on_timer_heartbeat(ctx)

    def on_timer_settled(self, ctx: Context) -> None:
        """Mark a replaced disk as initialized, now that the recovered state is durable."""
        self.set_up(ctx)
        ctx.set_timer("ready", 0)

    def inherited(self) -> list[Data]:
        """Return the commands to re-propose, from the first unexecuted slot to the last slot with a vote (P2c).

        Each slot gets the value of its highest-ballot vote. A slot without votes is a hole: nothing can have been
        chosen there, so it gets a no-op.
        """
        votes = defaultdict(list)
        for promise in self.promises.values():
            for numbered in promise.votes:
                votes[numbered.slot].append(numbered.vote)
        last = max(votes, default=self.executed)
        binding = (highest(votes[slot]) for slot in range(self.executed + 1, last + 1))
        return [NOOP if vote is None else vote.value for vote in binding]

    # Phase 2

    def send_accept(self, ctx: Context, slot: int, command: Data) -> None:
        """Phase 2a: propose a command in a slot, and vote for it."""
        self.next = slot + 1
        self.proposed.add(command)
        self.open[slot] = Learner(self.peers)
        self.vote(ctx, slot, Vote(self.ballot, command))
        for peer in self.others:
            ctx.send(peer, Accept(self.ballot, slot, command, self.executed))
        # Count its own vote immediately: the messages above are held until that vote is durable.
        if self.open[slot].voted(self.me):
            ctx.set_timer("alone", 0)

    def on_Accept(self, ctx: Context, src: str, msg: Accept) -> None:
        if not self.durable:
            return
        if msg.ballot < self.promised:
            ctx.send(src, Reject(self.promised))
            return
        self.promise(ctx, msg.ballot)
        if msg.slot > self.cleared:
            self.vote(ctx, msg.slot, Vote(msg.ballot, msg.command))
        ctx.send(src, Accepted(msg.ballot, msg.slot))
        self.learn(ctx, msg.ballot, msg.chosen)

    def on_Accepted(self, ctx: Context, src: str, msg: Accepted) -> None:
        if self.leading and msg.ballot == self.ballot and msg.slot in self.open and self.open[msg.slot].voted(src):
            self.choose(ctx, msg.slot)

    def on_timer_alone(self, ctx: Context) -> None:
        """A single replica commits once its own vote is durable."""
        for slot in list(self.open):
            self.choose(ctx, slot)

    def choose(self, ctx: Context, slot: int) -> None:
        """Mark the slot's proposal as chosen after a majority has voted, and execute the slots that are ready."""
        del self.open[slot]
        self.chosen.setdefault(slot, self.votes[slot].value)
        self.execute(ctx)

    def vote(self, ctx: Context, slot: int, vote: Vote) -> None:
        """Phase 2b: vote, durably."""
        if self.votes.get(slot) != vote:
            self.votes[slot] = vote
            self.save_vote(ctx, slot, vote)

    # Learning and executing

    def learn(self, ctx: Context, ballot: Ballot, chosen: int) -> None:
        """Learn the slots up to `chosen` from this replica's votes in the leader's `ballot`, and execute them.

        A vote in an older ballot does not count, because another command may have been chosen since.
        """
        for slot in range(self.executed + 1, chosen + 1):
            vote = self.votes.get(slot)
            if vote is not None and vote.ballot == ballot:
                self.chosen[slot] = vote.value
            elif slot not in self.chosen:
                break
        self.execute(ctx)

    def execute(self, ctx: Context) -> None:
        """Apply chosen commands in slot order, up to the first gap."""
        while (slot := self.executed + 1) in self.chosen:
            command = self.chosen[slot]
            self.executed = slot
            self.open.pop(slot, None)
            self.proposed.discard(command)
            if command is not NOOP:
                self.service.applied(ctx.outer, command, self.machine.apply(command))

    # The stable leader: heartbeats, retransmission, compaction

    def on_timer_heartbeat(self, ctx: Context) -> None:
        self.heard[self.me] = ctx.now
        if sum(ctx.now - time <= ELECTION[-1] for time in self.heard.values()) < majority(self.peers):
            self.step_down(ctx)  # no majority responds, so let another server lead
            return
        settled = self.settled()  # uses the state saved at the last heartbeat, which is durable by now
        self.save(ctx)
        self.reports[self.me] = self.saved
        self.clear(ctx, settled)
        for peer in self.others:
            ctx.send(peer, Heartbeat(self.ballot, self.executed, settled))
        self.send_again(ctx)
        ctx.set_timer("heartbeat", HEARTBEAT)

    def send_again(self, ctx: Context) -> None:
        """Resend proposals still open since the last heartbeat to the replicas that have not voted."""
        for slot, learner in self.open.items():
            if slot < self.overdue:
                for peer in self.others:
                    if peer not in learner.voters:
                        ctx.send(peer, Accept(self.ballot, slot, self.votes[slot].value, self.executed))
        self.overdue = self.next

    def on_Heartbeat(self, ctx: Context, src: str, msg: Heartbeat) -> None:
        if msg.ballot < self.promised:
            ctx.send(src, Reject(self.promised))
            return
        self.promise(ctx, msg.ballot)
        if self.durable:
            ctx.set_timer("election", self.patience(ctx))
        self.learn(ctx, msg.ballot, msg.chosen)
        if self.executed < msg.chosen:
            ctx.send(src, Fetch(self.executed + 1))
        self.save(ctx)
        self.clear(ctx, min(msg.cleared, self.saved))
        ctx.send(src, Saved(msg.ballot, self.saved))

    def on_Saved(self, ctx: Context, src: str, msg: Saved) -> None:
        if self.leading and msg.ballot == self.ballot:
            self.reports[src] = msg.slot
            self.heard[src] = ctx.now

    def settled(self) -> int:
        """Return the last slot that every replica has persisted. The log can be cleared up to it."""
        return min(self.reports.get(peer, 0) for peer in self.peers)

    def clear(self, ctx: Context, upto: int) -> None:
        """Discard the slots up to `upto`, whose effect is persisted. A kill may undo any of these writes."""
        if upto <= self.cleared:
            return
        for slot in range(self.cleared + 1, upto + 1):
            self.chosen.pop(slot, None)
            if self.votes.pop(slot, None) is not None:
                ctx.storage.delete(f"vote/{slot}")
        self.cleared = upto
        self.forgotten = max(self.forgotten, upto)
        ctx.storage.put("cleared", upto)

    # Catching up

    def on_Fetch(self, ctx: Context, src: str, msg: Fetch) -> None:
        slots = range(msg.slot, self.executed + 1)
        if 0 < len(slots) <= self.snapshot_lag and msg.slot in self.chosen:
            ctx.send(src, Chosen(msg.slot, tuple(self.chosen[slot] for slot in slots)))
        elif slots:
            ctx.send(src, Snapshot(self.executed, self.machine.snapshot()))

    def on_Chosen(self, ctx: Context, src: str, msg: Chosen) -> None:
        if not self.may_catch_up():
            return
        for slot, command in enumerate(msg.commands, msg.slot):
            if slot > self.executed:
                self.chosen[slot] = command
        self.execute(ctx)

    def on_Snapshot(self, ctx: Context, src: str, msg: Snapshot) -> None:
        if msg.slot > self.executed and self.may_catch_up():
            self.restore(msg)
            self.execute(ctx)
            self.save(ctx)

    def may_catch_up(self) -> bool:
        """Whether it may learn chosen commands from another replica.

        A leader must not. Its heartbeats tell followers that its own proposals were chosen up to `executed`. If it was
        deposed without knowing it, another command may have been chosen in such a slot.
        """
        return not self.leading

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the state with the snapshot, and drop the commands and proposals that it covers."""
        self.machine.restore(snapshot.state)
        self.executed = snapshot.slot
        self.chosen = {slot: command for slot, command in self.chosen.items() if slot > self.executed}
        self.open = {slot: learner for slot, learner in self.open.items() if slot > self.executed}
        self.proposed = {self.votes[slot].value for slot in self.open}

    # The disk

    def load(self, ctx: Context) -> None:
        """Load the state from disk. A leader will resend the chosen commands.

        Any vote up to the snapshot may be missing, because a kill may keep any subset of the writes in `clear`.
        """
        storage = ctx.storage
        self.durable = bool(storage.get("set up", False))
        self.promised = storage.get("promised", NO_BALLOT)  # type: ignore[assignment]
        self.cleared = storage.get("cleared", 0)  # type: ignore[assignment]
        for key in storage.keys("vote/"):
            slot = int(key.removeprefix("vote/"))
            if slot > self.cleared:
                self.votes[slot] = storage.get(key)  # type: ignore[assignment]
            else:
                storage.delete(key)
        snapshot = storage.get("snapshot")
        if isinstance(snapshot, Snapshot):
            self.restore(snapshot)
            self.saved = self.forgotten = snapshot.slot

    def set_up(self, ctx: Context) -> None:
        """Mark the disk as initialized: it records all of this replica's promises and votes from now on.

        A replica that restarts without the marker has lost its disk, including its promises and votes. It does not act
        as an acceptor until it has become the leader with promises from all other replicas. This is safe because:

        - Every quorum that it belonged to includes one of the others, so any chosen command is proposed again.
        - Any proposer that holds its old promise is one of the others, and has just abandoned that ballot.

        A majority would not be enough (Michael et al., "Recovering Shared Objects Without Stable Storage", 2017).
        """
        self.save_promise(ctx)
        ctx.storage.put("set up", True)
        ctx.storage.sync()

    def save_promise(self, ctx: Context) -> None:
        """Persist the promise."""
        ctx.storage.put("promised", self.promised)
        ctx.storage.sync()

    def save_vote(self, ctx: Context, slot: int, vote: Vote) -> None:
        """Persist a vote."""
        ctx.storage.put(f"vote/{slot}", vote)
        ctx.storage.sync()

    def save(self, ctx: Context) -> None:
        """Persist the state, if it is not on the disk yet."""
        if self.executed > self.saved:
            ctx.storage.put("snapshot", Snapshot(self.executed, self.machine.snapshot()))
            ctx.storage.sync()
            self.saved = self.executed

    # Helpers

    def votes_above(self, slot: int) -> tuple[Numbered, ...]:
        return tuple(Numbered(number, vote) for number, vote in sorted(self.votes.items()) if number > slot)

    def patience(self, ctx: Context) -> int:
        """Return a random election timeout in nanoseconds."""
        return ctx.random.randint(*ELECTION)
