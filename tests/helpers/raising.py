"""Correct systems, whose code raises at the place that the variable RAISES names, as in `monitor KeyError`."""

import builtins
import os
import sys
from dataclasses import replace
from pathlib import Path

import small_services

from splitbrain import ClientNode, Deployment, FaultModel, Node, System, Tolerance, service
from splitbrain.bench.definition.generators import Each
from splitbrain.bench.definition.workload import Calls
from splitbrain.bench.workloads.ping import WORKLOAD as PING
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.verdict import Validity, Verdict

sys.path.append(str(Path(__file__).with_name("single_server")))
import registers


def reach(place):
    chosen, _, error = os.environ.get("RAISES", "").partition(" ")
    if place == chosen:
        raise SystemExit(0) if error == "SystemExit" else getattr(builtins, error)("charged twice")


# Nodes, and what judges them


class Server(Node):
    def __init__(self):
        reach("node")

    def start(self, ctx):
        reach("handler")

    def role(self):
        reach("role")
        return "leader"


class Client(ClientNode):
    def on_invoke(self, ctx, op):
        reach("client")
        ctx.complete(op, "ok", op.input)


class Monitor:
    name, initial, events = "monitor", None, frozenset({str})

    def observe(self, state, event, node, node_id):
        reach("monitor")


class Checker:
    name = "checker"

    def signatures(self, history):
        reach("signatures")

    def check(self, history, budget):
        reach("checker")
        return Verdict(self.name, Validity.VALID, "nothing is wrong")


class Generator:
    def __init__(self, place, requests):
        self.place, self.requests = place, requests

    def next(self, context):
        reach(self.place)
        return self.requests.next(context)

    def update(self, update):
        reach(f"{self.place}_update")
        self.requests.update(update)


def calls(test, random):
    reach("calls")
    usual = PING.calls(test, random)
    return Calls(
        Generator("generator", usual.faults),
        (lambda: reach("probe") or usual.probes[0](),),
        Generator("final", Each([usual.probes[0]()])),
    )


def step(state, operation):
    reach("model")
    return [(operation.input, state)]


def deploy(servers, bug):
    reach("deploy")
    return Deployment({"s1": Server}, {"s1": "server"}, Client)


def spare(up, name):
    reach("spare")
    return True


def excerpt(node):
    reach("excerpt")


workload = replace(PING, calls=calls, checkers=(Checker(), linearizable(Model("any", frozenset({"ping"}), 0, step))))
nodes = System(
    name="nodes",
    summary="a server that nobody needs",
    deploy=deploy,
    fault_model=FaultModel({"server": Tolerance(kill=1)}, liveness="1s", note="", spare=spare, excerpt=excerpt),
    workloads=("raising:workload",),
    servers=1,
    monitors=(Monitor(),),
)


# A service


async def main(*_):
    reach("main")
    await small_services.atomic()


async def ready(site):
    reach("ready")
    return True


def leads():
    reach("leads")


class Session(small_services.Session):
    async def open(self, site):
        reach("open")
        await super().open(site)

    async def invoke(self, op):
        reach("invoke")
        return await super().invoke(op)


asyncio_service = service("service", main, Session, servers=1, ready=ready, leads=leads)


# A database


class Connection(registers.Client):
    def invoke(self, op):
        reach("invoke")
        return super().invoke(op)


def reaching(method):
    def reached(self, sites):
        reach(method)
        return getattr(registers.Registerd, method)(self, sites)

    return reached


class Adapter(registers.Registerd):
    prepare = reaching("prepare")
    commands = reaching("commands")
    environment = reaching("environment")
    ready = reaching("ready")
    set_up = reaching("set_up")
    role = reaching("role")
    reads_by_quorum = reaching("reads_by_quorum")
    differences = reaching("differences")

    def connect(self, site):
        reach("connect")
        return Connection(site)


database = replace(registers.system, database=Adapter())
