"""Declares `kvd` without an adapter class."""

from splitbrain import Lines, store

system = store(
    command="./kvd {address} {port}",
    port=7000,
    servers=1,
    client=Lines(write="set {key} {value}", read="get {key}", ok="ok", missing="null"),
)
