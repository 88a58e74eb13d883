"""Declares migrating_server.py."""

from splitbrain import Lines, store

system = store(
    "./migrating_server.py {address} {migration}",
    port=7000,
    servers=1,
    client=Lines(write="SET {key} {value}", read="GET {key}", ok="OK", missing="NONE", keep_alive=False),
    options={"migration": ("correct", "lossy")},
)
