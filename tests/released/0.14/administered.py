"""A store with an administrative operation that continues after its response, and a knob with text values."""

import sys

from splitbrain import Admin, Choice, Lines, Tolerance, store

system = store(
    f"{sys.executable} -S -B server.py {{address}} {{port}} {{bug}} {{separator}}",
    port=7000,
    servers=1,
    client=Lines(write="SET {key} {value}", read="GET {key}", ok="OK", missing="NONE"),
    admin={"compact": Admin("COMPACT", done="SETTLED")},
    knobs={"separator": Choice("=", ":")},
    options={"bug": ("none", "compaction")},
    tolerance=Tolerance(kill=1, pause=1),
)
