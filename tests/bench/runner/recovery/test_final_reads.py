"""A run passes only if every written key was read after the faults, and before a probe overwrote it."""

from dataclasses import replace

import pytest

from splitbrain import Calls, ClientNode, Deployment, Fault, FaultModel, Message, Node, Request, System, Tolerance, run
from splitbrain.bench.workloads.register import READ_WRITE
from splitbrain.support.units import SECOND

KILL_AT_END = [
    Fault(family="pause", on="s1", at="500ms", lasts="50ms"),
    Fault(family="kill", on="s1", at="2s", lasts="10s"),
]
"""The server restarts only when all faults end, so only the probes and the final reads can reveal a loss."""


class Call(Message, frozen=True):
    operation: int
    key: str
    value: int | None


class Reply(Message, frozen=True):
    operation: int
    outcome: str
    value: int | None = None


class Client(ClientNode):
    op = None

    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Call(op.operation, op.key, op.input))

    def on_Reply(self, ctx, src, msg: Reply):
        if self.op is not None and msg.operation == self.op.operation:
            ctx.complete(self.op, msg.outcome, msg.value)


def sharded_store(*, loses_z: bool, refusals: int, liveness: int | None = 5 * SECOND) -> System:
    """After a restart, the shard of key z refuses so many requests. Other keys are served at once."""

    def deploy(servers, bug):

        class Server(Node):
            def start(self, ctx):
                self.refusals = refusals if ctx.epoch else 0
                if loses_z:
                    ctx.storage.delete("z")

            def on_Call(self, ctx, src, msg: Call):
                if msg.key == "z" and self.refusals:
                    self.refusals -= 1
                    ctx.send(src, Reply(msg.operation, "fail"))
                elif msg.value is None:
                    ctx.send(src, Reply(msg.operation, "ok", ctx.storage.get(msg.key)))
                else:
                    ctx.storage.put(msg.key, msg.value)
                    ctx.storage.sync()
                    ctx.send(src, Reply(msg.operation, "ok"))

        return Deployment({"s1": Server}, {"s1": "server"}, Client)

    model = FaultModel({"server": Tolerance(kill=1, pause=1)}, liveness=liveness, note="")
    return System(name="shards", summary="", deploy=deploy, fault_model=model, workloads=("read_write",), servers=1)


FOREVER = 10**6
loses_and_recovers_soon = sharded_store(loses_z=True, refusals=2)
loses_and_recovers_late = sharded_store(loses_z=True, refusals=18)
recovers_late = sharded_store(loses_z=False, refusals=18)
never_recovers = sharded_store(loses_z=True, refusals=FOREVER)
promises_nothing = sharded_store(loses_z=True, refusals=FOREVER, liveness=None)
without_probes = replace(
    READ_WRITE, calls=lambda test, random: replace(READ_WRITE.calls(test, random), probes=(), write_to=None)
)
omits_z = replace(
    READ_WRITE,
    calls=lambda test, random: Calls(
        READ_WRITE.calls(test, random).faults, probes=(), final=(Request("read", "x"), Request("read", "y"))
    ),
)
without_final_reads = replace(omits_z, calls=lambda test, random: replace(omits_z.calls(test, random), final=()))


def records(system: str, **options):
    options = {"faults": KILL_AT_END, "time": "3s", "rate": 60, **options}
    return [run(f"{__name__}:{system}", seed=seed, **options).record for seed in range(5)]


@pytest.mark.slow
@pytest.mark.parametrize("system", ["loses_and_recovers_soon", "loses_and_recovers_late"])
def test_a_lost_shard_is_reported_whenever_it_recovers(system: str) -> None:
    assert {record.grade for record in records(system)} == {"invalid"}


def test_a_correct_shard_that_recovers_late_passes_without_a_caveat() -> None:
    assert {(record.grade, record.caveats) for record in records("recovers_late")} == {("valid", ())}


def test_liveness_is_not_reported_as_met_without_probes() -> None:
    for record in records("recovers_late", workload=f"{__name__}:omits_z"):
        assert not record.liveness.met
        assert not record.liveness.promised


@pytest.mark.slow
def test_a_key_that_stays_unavailable_violates_liveness() -> None:
    for record in records("never_recovers"):
        assert (record.grade, record.liveness.met) == ("invalid", False)
        assert "key z" in record.sentence


def test_a_key_that_stays_unreadable_for_the_bound_violates_liveness() -> None:
    for record in records("never_recovers", workload=f"{__name__}:without_probes"):
        assert (record.grade, record.liveness.is_violated) == ("invalid", True)
        assert "no final read on key z succeeded within 5 s" in record.sentence
        assert 5 * SECOND <= record.ended_at - record.healed_at < 6 * SECOND


def test_an_unread_key_is_a_caveat_if_recovery_is_not_promised() -> None:
    for record in records("promises_nothing"):
        (caveat,) = record.caveats
        assert (record.grade, caveat.code) == ("valid", "incomplete-final-reads")
        assert "key z" in caveat.text


def test_final_reads_that_omit_a_written_key_are_inconclusive() -> None:
    for record in records("loses_and_recovers_soon", workload=f"{__name__}:omits_z"):
        assert record.reason_code == "unread-keys"
        assert "omit key z" in record.sentence


def test_a_workload_without_final_reads_gets_a_caveat_for_its_unread_keys() -> None:
    for record in records("loses_and_recovers_soon", workload=f"{__name__}:without_final_reads"):
        assert (record.grade, [caveat.code for caveat in record.caveats]) == ("valid", ["incomplete-final-reads"])
