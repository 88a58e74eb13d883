"""A store that loses its data at each restart."""

from splitbrain import Lines, store

system = store(
    command="sh -c 'rm -f data; exec {here}/kvd {address} {port}'",
    port=7000,
    servers=1,
    client=Lines(write="set {key} {value}", read="get {key}", ok="ok", missing="null"),
)
