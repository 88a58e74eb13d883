"""Ping: each response must echo the number in its request."""

import random
from itertools import count

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.findings import anomaly_details
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.models.values import same
from splitbrain.checkers.signatures import SOMETHING, Signature, Signatures
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History

from ..definition.generators import Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload


class Echo:
    """Checks that each successful response equals its request."""

    name = "echo"
    as_model = Model("echo", {"ping"}, None, lambda state, operation: ((operation.input, state),))
    """The same rule as a model, for `splitbrain explore`."""

    def signatures(self, history: History) -> Signatures:
        return {"ping": Signature(SOMETHING)}

    def check(self, history: History, budget: Budget) -> Verdict:
        succeeded = [operation for operation in history.operations if operation.outcome == "ok"]
        for operation in succeeded:
            if not same(operation.output, operation.input):
                reason = f"operation {operation.index} sent {operation.input} but received {operation.output}"
                return Verdict(self.name, Validity.INVALID, reason, details=anomaly_details("wrong answer", operation))
        return Verdict(self.name, Validity.VALID, f"all {len(succeeded)} responses match their requests")


def calls(test: Test, random: random.Random) -> Calls:
    """Ping with consecutive numbers from 1."""
    numbers = count(1)

    def ping() -> Request:
        return Request("ping", input=next(numbers))

    return Calls(faults=Repeat(ping), probes=(ping,))


WORKLOAD = Workload(
    name="ping", summary="each response must echo the number in its request", calls=calls, checkers=(Echo(),)
)
