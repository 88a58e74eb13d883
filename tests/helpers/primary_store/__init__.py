"""Declarations of a store whose primary is always n1. server.py describes its behaviors."""

import shlex
import sys

from splitbrain import Lines, store

BEHAVIORS = ("none", "invites", "awaits", "exits", "keeps", "full", "stuck", "forgets")


def declare(suffix="", **converge):
    return store(
        f"{shlex.quote(sys.executable)} -S -B server.py {{behavior}} {{address}} 198.18.0.1 {{returns}}{suffix}",
        name="primary_store",
        port=7000,
        fields={"returns": lambda site: site.joins},
        client=Lines(
            write="SET {key} {value}",
            read="GET {key}",
            value="VALUE {value}",
            missing="NONE",
            not_leader="MOVED",
            status="STATUS",
            leader="LEADER",
            join="ADD {address}",
            leave="REMOVE {address}",
            converge=converge,
        ),
        options={"behavior": BEHAVIORS},
        failover=0,
        starts_within="8s",
        defaults={"rate": 30, "clients": 3},
    )


with_redirection = declare(" 2>&1")
converging = declare(applied="applied={value}", members="members=[{value}]")
misspelled = declare(applied="aplied={value}")
