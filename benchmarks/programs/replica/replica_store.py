"""The adapter for the servers in this folder."""

from splitbrain import Lines, store

client = Lines(write="set {key} {value}", read="get {key}", missing="none")
system = store("./replica {address} {peers}", peer="{address}", port=7000, servers=2, client=client, durable=False)
