"""The sharded lab: `splitbrain run splitbrain_sharded.py`.

The admin moves one shard at a time. For a third replica group, add "g3".
"""

from splitbrain import Group, Tolerance
from splitbrain_go import lab

system = lab(
    "sharded",
    {
        # Each Query is a Paxos instance, so three shard masters make runs much slower.
        "config": Group(1, clients=False, tolerance=Tolerance()),
        "g1": Group(3),
        "g2": Group(3),
        "admin": Group(1, clients=False, tolerance=Tolerance()),
    },
    has_append="@@has_append@@",
    durable=False,  # The lab keeps nothing on disk, so servers are not restarted.
)
