"""A workload of ping_pong whose checker finds every history invalid."""

from dataclasses import replace

from splitbrain import Budget, History, Validity, Verdict
from splitbrain.bench.definition import catalogue


class Refuses:
    name = "refuses"

    def check(self, history: History, budget: Budget) -> Verdict:
        return Verdict(validity=Validity.INVALID, checker=self.name, reason="no answer is right")


workload = replace(catalogue.workload(catalogue.system("ping_pong").workloads[0]), checkers=(Refuses(),))
