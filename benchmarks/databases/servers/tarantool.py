"""One Tarantool with `wal_mode = 'fsync'`. Clients send Lua to its console.

splitbrain run benchmarks/databases/servers/tarantool.py --until-failure
"""

import re

from splitbrain import Adapter, Invocation, Site, Unknown, Value, external

PROGRAM = """
box.cfg{wal_mode = 'fsync', feedback_enabled = false}
set = box.schema.space.create('set', {if_not_exists = true})
set:create_index('primary', {if_not_exists = true})
require('console').listen(arg[1])
"""


class Client:
    def __init__(self, site: Site) -> None:
        with site.connect() as link:
            self.stream = link.makefile("rwb")

    def invoke(self, op: Invocation) -> Value:
        if op.f == "add":
            self.request(f"set:replace{{{op.input}}}")
            return None
        return tuple(map(int, re.findall(r"\[(\d+)\]", self.request("set:select()"))))

    def request(self, code: str) -> str:
        self.stream.write(f"{code}\n".encode())
        self.stream.flush()
        response = ""
        while not response.endswith("\n...\n"):
            line = self.stream.readline().decode()
            if not line or line.startswith("- error"):
                raise Unknown(line or "the server has closed the connection")
            response += line
        return response

    def close(self) -> None:
        self.stream.close()


class Tarantool(Adapter):
    programs = ("tarantool",)
    ports = (3301,)

    def prepare(self, site: Site) -> None:
        (site.directory / "main.lua").write_text(PROGRAM)

    def commands(self, site: Site) -> list[list[str]]:
        return [[site.binary("tarantool"), "main.lua", site.endpoint]]

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external("tarantool", "one Tarantool", Tarantool(), workloads=("set",), servers=1)
