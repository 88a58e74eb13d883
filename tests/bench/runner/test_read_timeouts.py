"""An operation without an answer is recorded as failed only if it is a read for sure."""

from dataclasses import replace

import pytest
from adapters import TICKETS

from splitbrain import Invocation, Verdict, linearizable, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.workloads import register, set
from splitbrain.checkers.verdict import Validity

pytestmark = pytest.mark.real_time


class OwnChecker:
    name = "own"

    def check(self, history, budget):
        return Verdict(self.name, Validity.VALID, "")


def op(f):
    return Invocation(operation=0, process=0, f=f, key="x", time=0)


@pytest.mark.parametrize(
    ("checkers", "f", "is_read"),
    [
        ([linearizable(TICKETS)], "get", False),
        ([linearizable(replace(TICKETS, is_read=lambda operation: True))], "get", True),
        ([linearizable(replace(TICKETS, is_read=lambda operation: operation.output[0]))], "get", False),
        ([OwnChecker()], "read", False),
        ([*register.WORKLOAD.checkers, OwnChecker()], "read", True),
        (register.WORKLOAD.checkers, "get", True),
        (register.WORKLOAD.checkers, "write", False),
        (set.WORKLOAD.checkers, "read", True),
    ],
)
def test_checkers_determine_which_operations_are_read_only(checkers, f, is_read):
    assert replace(register.WORKLOAD, checkers=checkers).changes_nothing(op(f)) is is_read


@pytest.mark.parametrize(
    ("name", "f"), [("kv", "get"), ("objects", "get"), ("versioned", "get"), ("bank", "read"), ("read_write", "read")]
)
def test_the_reads_of_bundled_workloads_are_known(name, f):
    assert catalogue.workload(name).changes_nothing(op(f))


@pytest.mark.slow
def test_a_counter_that_loses_responses_is_correct_although_its_operation_is_named_get():
    options = {"seed": 1, "faults": "none", "network": "loopback", "operations": 40, "clients": 1}
    result = run("adapters:of_Tickets", workload="adapters:tickets", **options)
    assert result, result.record.sentence
    assert {each.outcome for each in result.history.operations} == {"ok", "info"}


@pytest.mark.slow
@pytest.mark.long
def test_a_simulated_service_asks_the_workload_too():
    def outcomes(workload):
        history = run("erasing_services:silent", workload=workload, seed=1, faults="none", operations=10).history
        return {each.outcome for each in history.operations if each.f == "get"}

    assert (outcomes("adapters:tickets"), outcomes("splitbrain.bench.workloads.kv:WORKLOAD")) == ({"info"}, {"fail"})
