"""A system that issues serial numbers, with a model and checkers that raise exceptions or call `sys.exit(0)`."""

import os
import sys
from dataclasses import replace
from traceback import walk_stack

from splitbrain import (
    Calls,
    ClientNode,
    Deployment,
    FaultModel,
    Model,
    Node,
    Repeat,
    Request,
    System,
    Tolerance,
    Verdict,
    Workload,
    linearizable,
)

EXPLAINING = ("splitbrain.checkers.linearizability.counterexample", "splitbrain.checkers.consistency")


class Server(Node):
    pass


class Client(ClientNode):
    """Counts from 1. With the variable BUG set, it repeats the number 2, and may later crash."""

    count = 0

    def on_invoke(self, ctx, op):
        self.count += 1
        bug = os.environ.get("BUG")
        if bug == "crash" and self.count == 5:
            raise KeyError("no more numbers")
        ctx.complete(op, "ok", 2 if bug == "repeat" and self.count == 3 else self.count)


def step(last, operation):
    """With MODEL_FAILS="early", this fails during the check. With "late", it fails while a violation is explained."""
    when = os.environ.get("MODEL_FAILS")
    if (when == "early" and last > 2) or (when == "late" and _is_explaining()):
        if os.environ.get("MODEL_ERROR") == "KeyError":
            raise KeyError("bad model")
        sys.exit(0)
    return ((last + 1, last + 1),)


def _is_explaining():
    packages = {frame.f_globals.get("__package__") for frame, _ in walk_stack(None)}
    return not packages.isdisjoint(EXPLAINING)


class BadVerdict:
    """Its verdict's constructor raises UsageError."""

    name = "bad"

    def check(self, history, budget):
        return Verdict(self.name, "fine", "nothing is wrong")

    def stream(self):
        raise NotImplementedError  # The method only makes it a checker of interrupted runs.


def request():
    return Request("next", key="serial")


model = Model("serials", frozenset({"next"}), 0, step)
workload = Workload(
    name="serials",
    summary="takes serial numbers",
    calls=lambda test, random: Calls(Repeat(request), (request,)),
    checkers=(linearizable(model),),
)
bad_first = replace(workload, checkers=(BadVerdict(), *workload.checkers))
bad_last = replace(workload, checkers=(*workload.checkers, BadVerdict()))
system = System(
    name="serials",
    summary="issues serial numbers",
    deploy=lambda servers, bug: Deployment({"s1": Server}, {"s1": "server"}, Client),
    fault_model=FaultModel({"server": Tolerance(kill=1)}, liveness="1s", note=""),
    workloads=("faulty_checkers:workload", "faulty_checkers:bad_first", "faulty_checkers:bad_last"),
    servers=1,
)
