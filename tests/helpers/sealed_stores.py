"""Declarations of sealed_server.py."""

import sys
from dataclasses import replace
from typing import Any

from splitbrain import Adapter, Http, Refused, Site, System, Unknown, external, store

COMMAND = f"{sys.executable} -S sealed_server.py {{address}} {{port}}"
PASSWORD = "marmaladewombat"
CLIENT = Http(
    write="PUT /{key}/{value}?token={secrets.token}",
    read="GET /{key}?token={secrets.token}",
    value="{value}",
    status="GET /status",
    leader="leader",
    headers={"Token": "{secrets.token}"},
)


def request(site: Site, line: str, token: str = "none") -> str:
    with site.connect() as link:
        link.sendall(f"{line} Token: {token}".encode())
        head, _, body = link.recv(10_000).decode().partition("\r\n\r\n")
    if head.split()[1] not in ("200", "404"):  # An IndexError if the server is killed.
        raise Unknown(body)
    return body


def initialize(site: Site) -> dict[str, Any]:
    return {"token": request(site, "PUT /init")}


def unseal(site: Site) -> None:
    request(site, "PUT /unseal", site.secrets["token"])


def refuse(site: Site) -> None:
    raise Refused(f"not with {site.secrets['token']}")


def unseal_only_once(site: Site) -> None:
    (refuse if site.is_restart else unseal)(site)


def unseal_and_complain(site: Site) -> bool:
    unseal(site)
    return not site.is_restart


class Client:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.token = site.secrets["token"]

    def read(self, key: str) -> str:
        return request(self.site, f"GET /{key}", self.token)

    def write(self, key: str, value: str) -> None:
        request(self.site, f"PUT /{key}/{value}", self.token)

    def is_leader(self) -> bool:
        return request(self.site, "GET /status", self.token) == "leader"

    def invoke(self, op: Any) -> int | None:
        if op.f == "write":
            return self.write(op.key, op.input)
        value = self.read(op.key)
        return int(value) if value else None


class Sealed(Adapter):
    ports = (7000,)
    set_up = staticmethod(initialize)
    connect = Client

    def after_start(self, site: Site) -> None:
        raise TypeError("released adapters may use this name for their own purposes")

    def commands(self, site: Site) -> Any:
        return plain.database.commands(site)


def initialize_and_unseal(site: Site) -> dict[str, Any]:
    secrets = initialize(site)
    unseal(replace(site, secrets=secrets))
    return {**secrets, "not plain data": sys.stdout}


def declare(flags: str = "", **arguments: Any) -> System:
    usual = {"client": CLIENT, "set_up": initialize, "after_start": unseal, "liveness": "500ms", "starts_within": "3s"}
    sizes = {"clients": 2, "keys": 1, "rate": 5}
    return store(f"{COMMAND} {flags}", port=7000, servers=1, failover=0, defaults=sizes, **usual | arguments)


plain = declare()
adapter = external("sealed", "", Sealed(), workloads=["read_write"], after_start=unseal, servers=1, mode="simulated")
polled_early = declare(set_up=initialize_and_unseal, after_start=None)
class_polled_early = declare(set_up=initialize_and_unseal, after_start=None, client=Client)
stays_sealed = declare(after_start=unseal_only_once)
complains = declare(after_start=unseal_and_complain)
never_unsealed = declare(after_start=refuse)
not_unsealed = declare(after_start=None)
misspelled = declare(client=replace(CLIENT, headers={"Token": "{secrets.tokn}"}))
buggy = declare(after_start=lambda site: site.tokn)
buggy_set_up = declare(set_up=lambda site: {}["y"])
forgets = declare("forgets", admin={"rotate": refuse, "ping": "PUT /unseal?{secrets.token}"})
prints_its_password = declare(env={"DB_PASSWORD": PASSWORD})
crashes = declare("crashes")
corrupts = declare("corrupts")
refuses_root = declare("no-root")
unprivileged = declare("no-root", unprivileged=True, starts_within="120s", liveness="30s")
prints_its_user = store("setpriv --reuid=65534 /usr/bin/id", port=7000, servers=1, client=Client)
