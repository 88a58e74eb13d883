"""Systems whose servers print without end."""

import sys
from dataclasses import replace

import forgetful_nodes

from splitbrain import Deployment, Lines, service, store

LINE = "retrying the connection to a peer " * 100
FLOOD = f"{sys.executable} -S -c 'while True: print(\"retrying\" * 1000)'"


class FloodingNode(forgetful_nodes.Server):
    def on_Request(self, ctx, src, msg: forgetful_nodes.Request):
        while True:
            ctx.log(LINE)


def deploy(servers, bug):
    return Deployment(servers={"s1": FloodingNode}, groups={"s1": "server"}, client=forgetful_nodes.Client)


async def flood(name, port, peers, directory):
    while True:
        print(LINE)  # noqa: T201


class Session:
    async def invoke(self, op): ...


nodes = replace(forgetful_nodes.system, deploy=deploy)
in_service = service("flood", flood, Session, servers=1)
in_store = store(FLOOD, port=7000, servers=1, client=Lines(write="SET {key} {value}", read="GET {key}"))
