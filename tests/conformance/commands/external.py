"""Declares server.c as a store."""

from splitbrain import SECOND, Lines, Tolerance, store

CLIENT = Lines(write="SET {key} {value}", read="GET {key}", ok="OK", missing="NONE", not_leader="FOLLOWER")


def declare(program, trigger, reaction, *, expiry=None, **arguments):
    is_cluster = trigger in ("keys", "servers")  # Only quorum churn changes these sizes.
    return store(
        f"{program} {{address}} {{first}} {{count}} {trigger} {reaction}",
        name="files",
        client=CLIENT,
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
