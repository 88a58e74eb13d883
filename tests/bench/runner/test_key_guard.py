"""A replica applies a wrong entry and then catches up. Clients must see its wrong value before it is overwritten."""

from random import Random

import pytest

from splitbrain import Fault, Test, Unit
from splitbrain.bench.definition.generators import Context, Request, Update
from splitbrain.bench.runner.requests.key_guard import FreeKeys, GuardReads, KeyGuard
from splitbrain.bench.runner.requests.pending_reads import PendingReads
from splitbrain.bench.workloads.register import reads_and_writes
from splitbrain.histories.event import Completion, Invocation
from splitbrain.support.units import MILLISECOND

SERVERS, THREADS = ("n1", "n2", "n3"), (0, 1, 2)
CUT = Unit(fault=Fault(unit=0, family="partition", at=0, lasts=1), chosen=("n3",))


class Clients:
    def __init__(self, seed):
        calls = reads_and_writes(Test("raft", keys=5), Random(seed))
        self.guard = KeyGuard(PendingReads(calls.final, SERVERS))
        self.now = 0
        self._requests = GuardReads(self.guard, FreeKeys(self.guard, calls.faults))

    def work(self, operations, refusing=""):
        """The server, the f and the key of each operation that has succeeded."""
        done = []
        for number in range(operations):
            self.now += 20 * MILLISECOND
            request = self._requests.next(Context(self.now, THREADS, THREADS))
            assert isinstance(request, Request)
            thread = number % 3 if request.thread is None else request.thread
            op = Invocation(operation=number, process=thread, f=request.f, key=request.key, time=self.now)
            outcome = "info" if SERVERS[thread] == refusing else "ok"
            self._requests.update(Update(thread, op))
            answer = Completion(operation=number, process=thread, outcome=outcome, time=self.now)
            self._requests.update(Update(thread, op, answer))
            done += [(SERVERS[thread], op.f, op.key)] * (outcome == "ok")
        return done


def written_keys(operations):
    return [key for _, f, key in operations if f == "write" and key != "x"]


@pytest.mark.parametrize("seed", range(5))
def test_a_key_of_a_fault_is_read_at_each_server_before_its_next_write(seed):
    clients = Clients(seed)
    last = written_keys(clients.work(50))[-1]
    clients.guard.began(CUT)
    during = [last, *written_keys(clients.work(200))]
    assert sorted(during) == ["k3", "k4", "y", "z"]
    clients.guard.ended(0, clients.now)
    after = clients.work(30, refusing="n3") + clients.work(300)
    for key in during:
        first_write = [each[1:] for each in after].index(("write", key))
        assert {server for server, _, read in after[:first_write] if read == key} == {*SERVERS}


def test_an_unresponsive_server_does_not_block_keys_forever():
    clients = Clients(0)
    clients.guard.began(CUT)
    clients.work(200)
    clients.guard.ended(0, clients.now)
    assert not written_keys(clients.work(100, refusing="n3"))
    assert len({*written_keys(clients.work(400, refusing="n3"))}) == 4


def test_servers_that_differ_are_read_until_the_history_shows_it_and_no_longer():
    owed, values, read = PendingReads([Request("read", key="x")], SERVERS), (1, 2, 2), []
    owed.add(SERVERS, ["x"], 0)
    for now in range(20):
        for thread in [each for each in THREADS if owed.keys_for(SERVERS[each])][:1]:
            op = Invocation(operation=now, process=thread, f="read", key="x", time=now)
            answer = Completion(operation=now, process=thread, outcome="ok", output=values[thread], time=now)
            owed.update(Update(thread, op, answer))
            read.append(values[thread])
    assert read == [1, 2, 1, 2]


def test_a_restarted_server_is_also_asked_for_keys_written_before_its_fault():
    owed = PendingReads(reads_and_writes(Test("raft", keys=3), Random(0)).final, SERVERS)
    guard = KeyGuard(owed)
    for number, key in enumerate("yz"):
        op = Invocation(operation=number, process=0, f="write", key=key, time=number)
        guard.update(Update(0, op))
        guard.update(Update(0, op, Completion(operation=number, process=0, outcome="ok", time=number)))
    for server in SERVERS:
        owed.clear(server)
    guard.began(Unit(fault=Fault(unit=0, family="kill", at=0, lasts=1), nodes=("n3",), chosen=("n3",)))
    guard.ended(0, MILLISECOND)
    assert [sorted(owed.keys_for(server)) for server in SERVERS] == [["z"], ["z"], ["y", "z"]]
