"""Declares habit_server.py, as the README declares its store."""

import sys

from splitbrain import Http, store

system = store(
    f"{sys.executable} -S habit_server.py {{address}} {{first.address}} {{habit}}",
    port=7000,
    servers=2,
    failover=0,
    options={"habit": ("none", "stale", "tail", "slow", "endless")},
    client=Http(write="PUT /{key}/{value}", read="GET /{key}", value="{value}", not_leader=409),
)
