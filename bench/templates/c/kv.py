"""Tells Splitbrain how to start `kvd`, and how a client uses it."""

import json
from pathlib import Path

from splitbrain import Database, Invocation, Site, Unknown, Value, external

KVD = Path(__file__).resolve().with_name("kvd")


class Client:
    def __init__(self, site: Site) -> None:
        self.file = site.connect().makefile("rw")

    def invoke(self, op: Invocation) -> Value:
        if op.f == "write":
            self.ask(f"set {op.key} {json.dumps(op.input)}")
            return None
        value: Value = json.loads(self.ask(f"get {op.key}"))
        return value

    def ask(self, request: str) -> str:
        print(request, file=self.file, flush=True)
        answer = self.file.readline()
        if not answer.endswith("\n"):
            raise Unknown("the connection has ended")
        return answer

    def close(self) -> None:
        self.file.close()


class Kvd(Database):
    ports = (7000,)

    def commands(self, site: Site) -> list[list[str]]:
        return [[str(KVD), site.address, str(site.port)]]

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external(
    "kv",
    "keys and values in a file",
    Kvd(),
    workloads=("read_write",),
    servers=1,
    defaults={"clients": 1, "keys": 1, "operations": 20},
)
