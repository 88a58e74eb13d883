"""Nomad's variables as registers, on three servers without client agents.

    splitbrain run benchmarks/databases/servers/nomad.py
    splitbrain run benchmarks/databases/servers/nomad.py -o reads=stale   # allows stale reads

Nomad has no linearizable read: by default the leader answers from its own copy (`-o reads=leader`), and with `?stale`
any server does. So `reads=log` sends a check-and-set that must fail, and takes the variable from the response.
"""

import http.client
import json
from contextlib import closing
from types import MappingProxyType
from typing import Any

from splitbrain import Adapter, Invocation, Program, Refused, Site, Unknown, Value, external

SETTINGS = {
    "disable_update_check": True,
    "consul": {"auto_advertise": False, "server_auto_join": False, "client_auto_join": False},
}
NO_SUCH_INDEX = 2**62


def request(site: Site, method: str, path: str, body: object = None) -> tuple[int, Any]:
    """The status and the content of the response. A failed check-and-set (409) returns the current variable."""
    with closing(http.client.HTTPConnection(site.address, site.port, timeout=site.timeout)) as link:
        link.request(method, f"/v1/{path}", None if body is None else json.dumps(body))
        response = link.getresponse()
        is_missing = method == "GET" and response.status == 404
        is_conflict = "?cas=" in path and response.status == 409  # Nomad's command/agent/variable_endpoint.go
        if not (response.status == 200 or is_missing or is_conflict):
            raise Unknown(response.read().decode())
        return response.status, {} if is_missing else json.load(response)


class Client:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.answered_by = site.name

    def invoke(self, op: Invocation) -> Value:
        path = f"var/{op.key}"
        if op.f == "write":
            self.put(path, op.input)
            return None
        value, index = self.get(path)
        if op.f == "read":
            return value
        assert isinstance(op.input, tuple)
        expected, new = op.input
        if value != expected:
            return False
        status, _ = self.put(f"{path}?cas={index}", new)
        if status == 409:
            raise Refused("the variable has changed since it was read")
        return True

    def put(self, path: str, value: Value) -> tuple[int, Any]:
        return request(self.site, "PUT", path, {"Items": {"value": json.dumps(value)}})

    def get(self, path: str) -> tuple[Value, int]:
        """The variable's value, and the index of its last change."""
        reads = self.site.options["reads"]
        if reads == "log":
            _, variable = self.put(f"{path}?cas={NO_SUCH_INDEX}", None)
        else:
            _, variable = request(self.site, "GET", f"{path}?stale" if reads == "stale" else path)
        if not variable.get("Items"):
            return None, 0
        return json.loads(variable["Items"]["value"]), variable["ModifyIndex"]

    def close(self) -> None:
        """Each request has its own connection, so nothing is open."""


class Nomad(Adapter):
    programs = MappingProxyType({"nomad": Program(install="install nomad from conda-forge")})
    ports = (4646, 4647, 4648)
    unknown = (http.client.HTTPException,)
    failover = "5s"

    def prepare(self, site: Site) -> None:
        join = {"retry_join": [other.address for other in site.others], "retry_interval": "1s"}
        own = {
            "name": site.name,
            "data_dir": str(site.directory / "data"),
            "bind_addr": site.address,
            "server": {"enabled": True, "bootstrap_expect": len(site.servers()), "server_join": join},
        }
        (site.directory / "nomad.json").write_text(json.dumps(SETTINGS | own))

    def commands(self, site: Site) -> list[list[str]]:
        return [[site.binary("nomad"), "agent", "-config=nomad.json"]]

    def role(self, site: Site) -> str:
        _, leader = request(site, "GET", "status/leader?stale")
        return "leader" if leader.startswith(f"{site.address}:") else "follower"

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external(
    "nomad",
    "three servers of Nomad",
    Nomad(),
    workloads=("register",),
    options={"reads": ("log", "leader", "stale")},
    defaults={"rate": 20},
)
