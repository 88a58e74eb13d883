"""Declares the servers in this folder."""

from splitbrain import Lines, store

client = Lines(write="SET {key} {value}", read="GET {key}", missing="NONE", not_leader="REFUSED")

rotation = store("./rotation {address}", port=7000, servers=1, client=client)
lazy_recovery = store("python3 -S -B lazy_recovery.py {address}", port=7000, servers=1, client=client)
read_replica = store(
    "python3 -S -B read_replica.py {address} {first.address}",
    port=7000,
    servers=2,
    client=client,
    durable=False,
    failover=0,
)
