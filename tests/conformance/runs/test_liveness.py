"""Liveness covers every key, without false alarms for many keys or slow servers."""

from dataclasses import replace
from functools import partial

import pytest

from splitbrain.bench.workloads.register import READ_WRITE
from splitbrain.support.units import SECOND

from .cluster import run_against
from .data_types import REGISTERS
from .stores import CLIENTS, NO_RESPONSE, REJECTED, Correct, ReadOnlyKey

SEEDS = range(3)

custom_workload = replace(READ_WRITE, calls=lambda test, random: replace(READ_WRITE.calls(test, random), write_to=None))


class HangingKey(ReadOnlyKey):
    def execute(self, call):
        response = super().execute(call)
        return NO_RESPONSE if response == REJECTED else response


class ReadOnlyKeyForOneClient(Correct):
    """The first key that client 0 writes after the faults stays read-only for that client."""

    key = None

    def execute(self, call):
        if self.faults_are_over and call.f == "write" and call.process % CLIENTS == 0:
            self.key = self.key or call.key
            if call.key == self.key:
                return REJECTED
        return super().execute(call)


class SlowShards(Correct):
    """After the faults, each key becomes writable 4 s after its first write attempt. The bound is 5 s."""

    def after_faults(self):
        self.ready_at = {}

    def execute(self, call):
        if self.faults_are_over and call.f == "write":
            ready_at = self.ready_at.setdefault(call.key, call.start + 4 * SECOND)
            if call.start < ready_at:
                return REJECTED
        return super().execute(call)


def records(store, workload="read_write", **options):
    return [run_against(partial(store, REGISTERS, seed), workload, seed, **options)[0].record for seed in SEEDS]


@pytest.mark.parametrize("workload", ["read_write", f"{__name__}:custom_workload"])
@pytest.mark.parametrize("store", [ReadOnlyKey, HangingKey, ReadOnlyKeyForOneClient])
def test_one_unwritable_key_among_many_violates_liveness(store, workload):
    for record in records(store, workload, keys=50):
        assert (record.grade, record.liveness.reason) == ("invalid", "write")


@pytest.mark.slow
def test_each_key_gets_the_whole_liveness_deadline():
    for record in records(SlowShards, keys=20):
        assert (record.grade, record.liveness.met) == ("valid", True)
