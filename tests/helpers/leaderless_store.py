"""Declares leaderless_server.py as a leaderless register whose servers coordinate the requests."""

from splitbrain import Lines, store

system = store(
    "python3 -S leaderless_server.py {address} {cluster} {reads}",
    port=7000,
    peer="{address}",
    client=Lines(write="SET {key} {value}", read="GET {key}", ok="OK", value="VALUE {value}", missing="NONE"),
    options={"reads": ("write-back", "plain")},
    durable=False,
    failover=0,
)
