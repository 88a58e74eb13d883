"""Declares server.c as a store."""

import time

from splitbrain import SECOND, Lines, Refused, Tolerance, store

CLIENT = Lines(
    write="SET {key} {value}",
    read="GET {key}",
    append="APPEND {key} {value}",
    ok="OK",
    missing="NONE",
    not_leader="FOLLOWER",
)


class SigningClient:
    """The server must accept its date before each request, as with the signatures of S3."""

    def __init__(self, site):
        self.link = site.connect().makefile("rw")

    def ask(self, request):
        print(request, file=self.link, flush=True)
        return self.link.readline().strip()

    def signed(self, request):
        if self.ask(f"DATE {time.time():.0f}") != "OK":
            raise Refused("wrong date")
        return self.ask(request)

    def write(self, key, value):
        self.signed(f"SET {key} {value}")

    def read(self, key):
        response = self.signed(f"GET {key}")
        return None if response == "NONE" else response


def declare(program, trigger, reaction, *, expiry=None, client=CLIENT, **arguments):
    is_cluster = trigger in ("keys", "servers")  # Only walks change these sizes.
    return store(
        f"{program} {{address}} {{first}} {{count}} {trigger} {reaction}",
        name="files",
        client=client,
        workloads=["kv" if reaction == "repeat" else "read_write"],
        port=7000,
        peer="{address}",
        fields={"count": lambda site: len(site.servers())},
        servers=3 if is_cluster else 1,
        tolerance=Tolerance(kill=0 if is_cluster else 1, expiry=expiry),
        liveness="3s",
        failover="100ms" if is_cluster else 0,
        starts_within="3s",
        defaults={"time": 3 * SECOND, "clients": 3, "keys": 3},
        **arguments,
    )
