"""Declares routing_server.py. `tuned` is only for planning a search."""

from splitbrain import Knob, Lines, store


def declare(knobs=(), **requests):
    return store(
        "python3 -S routing_server.py {address} {cluster} {routing}" + "".join(f" {{{name}}}" for name in knobs),
        port=7000,
        peer="{address}",
        client=Lines(
            write="SET {key} {value}",
            append="APPEND {key} {value}",
            read="GET {key}",
            ok="OK",
            missing="NONE",
            not_leader="FOLLOWER",
            keep_alive=False,
            **requests,
        ),
        options={"routing": ("rejects", "forwards", "shards")},
        knobs=dict.fromkeys(knobs, Knob(default=1000, low=1, high=1000)),
    )


system = declare()
with_status = declare(status="STATUS", leader="leader")
tuned = declare("ab", cas="CAS {key} {expected} {value}", mismatch="MISMATCH")
