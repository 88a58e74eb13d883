"""Vault's versioned secrets as registers, on three servers with integrated Raft storage.

    splitbrain run benchmarks/databases/servers/vault.py
    splitbrain run benchmarks/databases/servers/vault.py -o reads=leader   # allows stale reads

The active server answers reads from its own copy (`-o reads=leader`), which is stale if it has just been replaced. So
with `reads=barrier`, a client first writes another secret. `log=wal` stores the Raft log with raft-wal, not BoltDB.
With `secrets=large`, each write has 500 kB, so that a short run fills a 64 MB segment of that log.
"""

import http.client
import json
from contextlib import closing
from pathlib import Path
from types import MappingProxyType
from typing import Any

from splitbrain import Adapter, Invocation, Program, Refused, Site, Unknown, Value, external

RAFT = {
    "path": ".",
    "performance_multiplier": 1,
    "autopilot_update_interval": "1s",
    "autopilot_reconcile_interval": "2s",
}


def credentials(site: Site) -> Path:
    """The file with the unseal key and the root token. It lies beside the servers' directories, safe from faults."""
    return site.directory.parent / "credentials.json"


def request(site: Site, method: str, path: str, body: object = None, timeout: float = 0) -> Any:
    token = "" if path == "sys/init" else json.loads(credentials(site).read_text())["root_token"]
    with closing(http.client.HTTPConnection(site.address, site.port, timeout=timeout or site.timeout)) as link:
        link.request(method, f"/v1/{path}", None if body is None else json.dumps(body), {"X-Vault-Token": token})
        response = link.getresponse()
        content = json.loads(response.read() or "{}") if response.status != 307 else {}
    errors = " ".join(content.get("errors", ()))
    if response.status == 307 or "did not match the current version" in errors:
        raise Refused(errors or "redirected")
    is_missing = method == "GET" and response.status == 404
    if errors or not (response.status in (200, 204) or is_missing):
        raise Unknown(errors or response.reason)
    return content


class Client:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.answered_by = site.name
        self.padding = "." * 500_000 if site.options["secrets"] == "large" else ""

    def invoke(self, op: Invocation) -> Value:
        path = f"kv/data/{op.key}"
        if op.f == "write":
            request(self.site, "PUT", path, {"data": {"value": op.input, "padding": self.padding}})
            return None
        value, version = self.get(path)
        if op.f == "read":
            return value
        assert isinstance(op.input, tuple)
        expected, new = op.input
        if value != expected:
            return False
        request(self.site, "PUT", path, {"data": {"value": new}, "options": {"cas": version}})
        return True

    def get(self, path: str) -> tuple[Value, int]:
        """The secret's value and version."""
        if self.site.options["reads"] == "barrier":
            request(self.site, "PUT", "cubbyhole/barrier", {"value": 0})
        secret = request(self.site, "GET", path).get("data")
        return (secret["data"]["value"], secret["metadata"]["version"]) if secret else (None, 0)

    def close(self) -> None:
        """Each request has its own connection, so nothing is open."""


class Vault(Adapter):
    programs = MappingProxyType({"vault": Program(install="install vault from conda-forge")})
    ports = (8200, 8201)
    unknown = (http.client.HTTPException,)
    failover = "5s"
    starts_within = "30s"

    def prepare(self, site: Site) -> None:
        own = {
            "node_id": site.name,
            "retry_join": [{"leader_api_addr": f"http://{site.servers()[0].endpoint}"}],
            "raft_wal": "true" if site.options["log"] == "wal" else "false",
        }
        settings = {
            "storage": {"raft": RAFT | own},
            "listener": {"tcp": {"address": site.endpoint, "tls_disable": True}},
            "api_addr": f"http://{site.endpoint}",
            "cluster_addr": f"https://{site.address}:8201",
            "disable_mlock": True,
        }
        (site.directory / "vault.json").write_text(json.dumps(settings))

    def commands(self, site: Site) -> list[list[str]]:
        return [[site.binary("vault"), "server", "-config=vault.json"]]

    def ready(self, site: Site) -> bool:
        """Initialize the cluster once, and unseal the server after each start."""
        if site.first and not credentials(site).exists():
            # Vault tells the key only once, and only after an election, which takes longer than `site.timeout`.
            response = request(site, "PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1}, timeout=10)
            draft = credentials(site).with_suffix(".new")  # The other servers' `ready` must not see half a file.
            draft.write_text(json.dumps(response))
            draft.rename(credentials(site))
        [key] = json.loads(credentials(site).read_text())["keys"]
        return not request(site, "PUT", "sys/unseal", {"key": key})["sealed"]

    def set_up(self, site: Site) -> None:
        """Wait until all servers vote, because no failover is possible before. Then mount the store."""
        request(site, "PUT", "sys/storage/raft/autopilot/configuration", {"server_stabilization_time": "1s"})
        members = request(site, "GET", "sys/storage/raft/configuration")["data"]["config"]["servers"]
        if sum(member["voter"] for member in members) < len(site.servers()):
            raise Refused("not all servers vote yet")
        if "kv/" not in request(site, "GET", "sys/mounts"):
            request(site, "POST", "sys/mounts/kv", {"type": "kv-v2"})

    def role(self, site: Site) -> str:
        return "leader" if request(site, "GET", "sys/leader")["is_self"] else "follower"

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external(
    "vault",
    "three servers of Vault",
    Vault(),
    workloads=("register",),
    options={"reads": ("barrier", "leader"), "log": ("bolt", "wal"), "secrets": ("small", "large")},
    defaults={"rate": 10},
    mode="simulated",  # On a real network, Vault's built-in plugins may contact cloud metadata services.
)
