"""Declares `kvd` with a client process."""

from splitbrain import Process, store

client = Process(
    command="python3 {here}/client.py {address} {port}",
    write="set {key} {value}",
    read="get {key}",
    ok="ok",
    missing="null",
    unknown="closed",
)
system = store("./kvd {address} {port}", port=7000, servers=1, client=client)
