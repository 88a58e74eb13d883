"""How Splitbrain starts three replicas of `registerd.py`, and how its clients ask them.

splitbrain run registers.py
"""

import json
import sys
from pathlib import Path

from splitbrain import Adapter, Invocation, Site, Unknown, Value, external


class Client:
    def __init__(self, site: Site) -> None:
        self.socket = site.connect()
        self.file = self.socket.makefile("rw")

    def invoke(self, op: Invocation) -> Value:
        print(json.dumps([op.f, op.key, op.input]), file=self.file, flush=True)
        reply = json.loads(self.file.readline())
        if "error" in reply:
            raise Unknown(reply["error"])
        answer: Value = reply["answer"]
        return answer

    def close(self) -> None:
        self.socket.close()


class Registerd(Adapter):
    ports = (7000,)
    unknown = (json.JSONDecodeError,)  # the connection has ended before the answer
    starts_within = "20s"

    def commands(self, site: Site) -> list[list[str]]:
        program = str(Path(__file__).with_name("registerd.py"))
        data = str(site.directory / "registers.json")
        others = [other.address for other in site.others]
        return [[sys.executable, program, site.address, str(site.port), data, *others]]

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external(
    "registers",
    "registers on three replicas, served by registerd",
    Registerd(),
    note="a majority of the replicas must be up and connected",
    workloads=("register",),
    failover=0,  # there is no leader
    mode="simulated",
)
