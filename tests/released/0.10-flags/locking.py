"""Declares a server whose responses show a file's times and the home of `nobody`, beside a server without `status`."""

from servers import python

from splitbrain import Group, Lines, store

system = store(
    {"monitor": lambda site: python("lock_server.py", "monitor"), "data": lambda site: python("lock_server.py", "data")},
    groups={"monitor": Group(1, clients=False), "data": Group(1)},
    client=Lines(write="set {key} {value}", read="get {key}", missing="none", status="status", leader="leader"),
    port=7000,
    durable=False,
    failover=0,
)
