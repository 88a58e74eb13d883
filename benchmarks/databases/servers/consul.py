"""Consul's key-value store as registers. Its three servers find each other by host name, and gossip over UDP.

    splitbrain run benchmarks/databases/servers/consul.py
    splitbrain run benchmarks/databases/servers/consul.py -o reads=stale   # allows stale reads

Consul promises linearizable reads only with `?consistent`. With `?stale`, any server answers from its own copy.
"""

import base64
import http.client
import json
from contextlib import closing
from types import MappingProxyType
from typing import Any

from splitbrain import Adapter, Invocation, Program, Site, Unknown, Value, external

SETTINGS = {
    "server": True,
    "data_dir": "data",
    "disable_update_check": True,
    "performance": {"raft_multiplier": 1},
    "limits": {"http_max_conns_per_client": 1000},
    "ports": {"dns": -1},
}


def request(site: Site, method: str, path: str, body: str | None = None) -> Any:
    with closing(http.client.HTTPConnection(site.address, site.port, timeout=site.timeout)) as link:
        link.request(method, f"/v1/{path}", body)
        response = link.getresponse()
        if response.status != 200 and (method, response.status) != ("GET", 404):
            raise Unknown(response.read().decode())
        return json.load(response) if response.status == 200 else None


class Client:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.answered_by = site.name

    def invoke(self, op: Invocation) -> Value:
        if op.f == "write":
            request(self.site, "PUT", f"kv/{op.key}", json.dumps(op.input))
            return None
        rows = request(self.site, "GET", f"kv/{op.key}?{self.site.options['reads']}")
        value: Value = json.loads(base64.b64decode(rows[0]["Value"])) if rows else None
        return value

    def close(self) -> None:
        """Each request has its own connection, so nothing is open."""


class Consul(Adapter):
    programs = MappingProxyType({"consul": Program(install="install consul from conda-forge", version=("version",))})
    ports = (8500,)
    unknown = (http.client.HTTPException,)

    def prepare(self, site: Site) -> None:
        own = {
            "bind_addr": site.address,
            "client_addr": site.address,
            "bootstrap_expect": len(site.servers()),
            "retry_join": [other.name for other in site.others],
            "retry_interval": "1s",
        }
        (site.directory / "consul.json").write_text(json.dumps(SETTINGS | own))

    def commands(self, site: Site) -> list[list[str]]:
        return [[site.binary("consul"), "agent", "-config-file=consul.json", "-disable-host-node-id"]]

    def ready(self, site: Site) -> bool:
        return bool(request(site, "GET", "status/leader"))

    def role(self, site: Site) -> str:
        return "leader" if request(site, "GET", "status/leader").startswith(f"{site.address}:") else "follower"

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external(
    "consul",
    "three servers of Consul",
    Consul(),
    workloads=("read_write",),
    options={"reads": ("consistent", "stale")},
    defaults={"rate": 20},
)
