"""A correct store, and one subclass for each defect. They work with every data type, and never import Splitbrain.

Most defects strike between the last fault and the first liveness probe. That is the hardest case: only the probes and
the final reads can find the damage, and a probe may overwrite it.
"""

from random import Random

from ..specifications.shard_master import FIRST_CONFIGURATION, shard_master
from .data_types import updated_keys

OPERATIONS = 120
"""The length of the fault phase. Calls are numbered from 0, so this is also the id of the first call after it."""
EARLY = OPERATIONS // 4
SERVERS = ("s1", "s2", "s3")
CLIENTS = 5
MAX_LATENCY_NS = 20_000_000
"""No operation takes longer than this on the simulated network."""

REJECTED = ("fail", None)
DISCONNECTED = ("info", None)
NO_RESPONSE = None


class Correct:
    """Applies each call atomically. `first_final` is the id of the first final request, if it is known.

    `has_defect` says whether the defect really occurred. For example, a queue that happens to be empty loses nothing.
    """

    def __init__(self, data_type, seed, first_final=None):
        self.data_type = data_type
        self.random = Random(seed)
        self.first_final = first_final
        self.has_defect = False
        self.objects = {}
        self.early_objects = {}
        self.before_last_update = {}
        self.updates = []  # the calls that changed the state
        self.faults_are_over = False
        self.configuration = FIRST_CONFIGURATION

    def respond(self, call):
        """Return (outcome, output), or NO_RESPONSE."""
        if call.key == "configuration":  # The shard master stays correct, so that it cannot reveal a defect.
            output, self.configuration = shard_master(self.configuration, call)
            return "ok", output
        if call.id < EARLY:
            self.early_objects = self.objects
        if call.id >= OPERATIONS and not self.faults_are_over:
            self.faults_are_over = True
            self.after_faults()
        return self.execute(call)

    def after_faults(self):
        pass

    def execute(self, call):
        before = self.objects
        response, self.objects = self.apply(before, call)
        if self.objects != before:
            self.updates.append(call)
            self.before_last_update = before
        return response

    def apply(self, objects, call):
        """Return the response and the next state."""
        result = self.data_type(objects, call)
        if result is None:
            return REJECTED, objects
        output, objects = result
        return ("ok", output), objects


class LostData(Correct):
    def after_faults(self):
        self.has_defect = bool(self.objects)
        self.objects = {}


class Rollback(Correct):
    """Returns to an early state, as if an old backup were restored."""

    def after_faults(self):
        self.has_defect = bool(self.objects) and self.objects != self.early_objects
        self.objects = self.early_objects


class ReadOnlyKey(Correct):
    """Rejects all further updates of one written key."""

    def after_faults(self):
        keys = dict.fromkeys(key for update in self.updates for key in updated_keys(update))
        self.key = self.random.choice(list(keys))
        self.has_defect = True

    def execute(self, call):
        if self.faults_are_over and self.key in updated_keys(call):
            return REJECTED
        return super().execute(call)


class DivergedReplica(Correct):
    """Early in the run, s2 stops replicating in both directions, but keeps serving its clients."""

    replica = None

    def execute(self, call):
        if call.id < EARLY:
            return super().execute(call)
        if self.replica is None:
            self.replica = self.objects
        if _server_of(call) != "s2":
            return super().execute(call)
        response, self.replica = self.apply(self.replica, call)
        return response

    def after_faults(self):
        self.has_defect = self.replica != self.objects


class DuplicatedUpdate(Correct):
    """Applies an old update again, as if a copy of its request had been delayed."""

    def after_faults(self):
        update = max(self.updates, key=lambda update: (self._changes_state(update), self._is_superseded(update)))
        _, self.objects = self.apply(self.objects, update)
        self.has_defect = True

    def _changes_state(self, update):
        return self.apply(self.objects, update)[1] != self.objects

    def _is_superseded(self, update):
        """Whether its client has updated the key again. Otherwise a weak guarantee may let the update win."""
        later = [call for call in self.updates if call.id > update.id and call.process == update.process]
        return update.f != "delete" and any(call.key == update.key for call in later)


class HangingReads(Correct):
    """Passes the liveness probes, but responds to no final read."""

    def execute(self, call):
        is_read = not updated_keys(call) or call.f == "increment"  # Such a counter has no other read.
        if call.id >= self.first_final and is_read:
            self.has_defect = True
            return NO_RESPONSE
        return super().execute(call)


class LostLastUpdate(Correct):
    """The smallest rollback. A single write that comes before the next read would hide it."""

    def after_faults(self):
        self.objects = self.before_last_update
        last, earlier = self.updates[-1], self.updates[:-1]
        # Clients cannot tell which of two concurrent updates came last. A lost dequeue or commit is only a redelivery.
        is_concurrent = any(last.start - update.start < MAX_LATENCY_NS for update in earlier)
        self.has_defect = not is_concurrent and last.f not in ("dequeue", "commit")


class LostDataAndOneTimeout(LostData):
    """The first final request gets no response, which must not excuse the loss."""

    def execute(self, call):
        return NO_RESPONSE if call.id == self.first_final else super().execute(call)


class RollbackAndNewSessions(Rollback):
    """Each client loses its connection too, so no final read comes from a session that has seen the newer values."""

    def execute(self, call):
        is_old_session = call.process < CLIENTS
        return DISCONNECTED if self.faults_are_over and is_old_session else super().execute(call)


class PartialUpdate(Correct):
    """One update times out, and reaches every server except s2. Either result would be correct, but not both."""

    replica = None

    def execute(self, call):
        before = self.objects
        response = super().execute(call)
        if self.replica is not None:
            replica_response, self.replica = self.apply(self.replica, call)
            return replica_response if _server_of(call) == "s2" else response
        if call.id >= OPERATIONS - CLIENTS and self.objects != before:
            self.replica = before
            return NO_RESPONSE
        return response

    def after_faults(self):
        self.has_defect = self.replica not in (None, self.objects)


class ReadOnlyReplica(Correct):
    """After the faults, s2 serves reads but rejects every update."""

    def execute(self, call):
        self.has_defect = self.faults_are_over
        if self.faults_are_over and updated_keys(call) and _server_of(call) == "s2":
            return REJECTED
        return super().execute(call)


class DiscardedUpdates(Correct):
    """After the faults, updates are acknowledged but have no effect."""

    def execute(self, call):
        if not self.faults_are_over:
            return super().execute(call)
        response, objects = self.apply(self.objects, call)
        self.has_defect |= objects != self.objects
        return response


def _server_of(call):
    """Clients are assigned to servers in turn, but a final read may name a server in place of a value."""
    named = call.input[0][2] if call.f == "txn" else call.input
    return named if named in SERVERS else SERVERS[call.process % CLIENTS % len(SERVERS)]
