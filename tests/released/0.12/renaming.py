"""A store whose log is searched for failures."""

import sys

from splitbrain import Lines, store

system = store(
    f"{sys.executable} -S -B server.py {{address}} {{port}} {{bug}}",
    port=7000,
    servers=1,
    client=Lines(write="SET {key} {value}", read="GET {key}", ok="OK", missing="NONE"),
    options={"bug": ("none", "rename", "log")},
    fail_on_log=["ALARM"],
    ignore_in_log=["false alarm"],
)
