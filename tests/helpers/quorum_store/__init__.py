"""Declarations of a quorum store. server.py describes its flaws."""

import shlex
import sys

from splitbrain import Admin, Group, Lines, store

FLAWS = ("none", "stuck", "late-2", "late-5", "livelock", "never-settles", "hangs", "nonvoter", "unreplicated")


def declare(join="", failover="1s", **settings):
    requests = {"join": "ADD {name}", "leave": "REMOVE {name}"} if join else {}
    return store(
        f"{shlex.quote(sys.executable)} -S -B server.py {{flaw}} {{group}} {{address}} {{cluster}}",
        port=7000,
        peer="{address}",
        join=join,
        client=Lines(
            write="SET {key} {value}",
            read="GET {key}",
            value="VALUE {value}",
            ok="OK",
            missing="NONE",
            unknown="BUSY",
            not_leader="MOVED",
            status="STATUS",
            leader="LEADER",
            nonvoter="LEARNER",
            **requests,
        ),
        options={"flaw": FLAWS},
        liveness="6s",
        failover=failover,
        defaults={"rate": 10, "clients": 4},
        **settings,
    )


def verify(site, key, other):
    assert other.name == site.name, f"{other.name} lacks {key}"


system = declare(admin={"compact": "COMPACT"})
undeclared = declare(failover=None)
with_members = declare(join="--joins", admin={"drop": ("REMOVE {other.name}", "ADD {other.name}")})
with_assertion = declare(admin={"verify": verify})
coordinated = declare(
    groups={"coordinator": Group(1, clients=False), "replica": Group(3)},
    admin={
        "move": Admin(
            "MOVE {key} {other.name}", "BACK {key}", done="SETTLED", group="coordinator", other_group="replica"
        )
    },
)
