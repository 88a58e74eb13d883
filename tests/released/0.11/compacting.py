"""A store with an administrative operation and a knob."""

import sys

from splitbrain import Knob, Lines, Tolerance, store

system = store(
    f"{sys.executable} -S -B server.py {{address}} {{port}} {{compact_after}} {{bug}}",
    port=7000,
    servers=1,
    client=Lines(write="SET {key} {value}", read="GET {key}", ok="OK", missing="NONE"),
    tolerance=Tolerance(kill=1, expiry=False),
    options={"bug": ("none", "compaction", "shutdown")},
    admin={"compact": "COMPACT"},
    knobs={"compact_after": Knob(default=1000, low=5, high=1000)},
)
