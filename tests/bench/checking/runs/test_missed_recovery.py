"""A run that did not recover, where no probe could decide that, passes only by a declaration."""

from dataclasses import replace

import pytest

from splitbrain import Calls, Repeat, Request, run
from splitbrain.bench.workloads.ping import WORKLOAD
from splitbrain.reports.model.pass_rule import permits_pass


def pings(test, random):
    return Calls(Repeat(lambda: Request("ping", input=1)), probes=(), final=(Request("ping", input=1),))


without_probes = replace(WORKLOAD, name="without_probes", calls=pings)


def record_of(**options):
    workload = f"{__name__}:without_probes"
    return run("echo_services:stops_late", workload=workload, seed=2, operations=100, time="60s", **options).record


@pytest.mark.slow
def test_with_a_bound_it_is_an_unconfirmed_failure():
    record = record_of(faults="none")
    assert (record.grade, record.reason_code, record.unconfirmed_failure) == ("unknown", "stopped-serving", "liveness")
    assert not permits_pass(record)
    assert record.tested.unrecovered == 0


@pytest.mark.slow
def test_beyond_tolerance_it_is_counted_and_tolerated():
    record = record_of(faults="none", beyond_tolerance=True)
    assert (record.grade, record.tested.unrecovered) == ("vacuous", 1)
    assert permits_pass(record)
