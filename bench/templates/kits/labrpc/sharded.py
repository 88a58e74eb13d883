"""The sharded lab: `splitbrain run splitbrain_sharded.py`.

The admin lets the replica groups leave and join in turn. For a third group, add "g3".
"""

from splitbrain import Group, Tolerance
from splitbrain_go import lab

system = lab(
    "sharded",
    {
        # The course never restarts the servers that keep the configuration.
        "config": Group("@@config_servers@@", clients=False, tolerance=Tolerance()),
        "g1": Group(3),
        "g2": Group(3),
        "admin": Group(1, clients=False, tolerance=Tolerance()),
    },
    maxraftstate=1000,  # Searches also try lower values. -1 turns snapshots off.
)
