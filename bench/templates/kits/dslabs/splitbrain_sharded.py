"""The sharded store lab: `splitbrain run splitbrain_sharded.py`.

The admin changes the configuration every second, with Move, Leave and Join. For a third
replica group, add "server3".
"""

from splitbrain import Group, Tolerance, minority
from splitbrain_dslabs import lab

replicas = Group(tolerance=Tolerance(pause=minority))
system = lab(
    "sharded",
    {
        "shardmaster": Group(1, clients=False, tolerance=Tolerance()),
        "server1": replicas,
        "server2": replicas,
        "admin": Group(1, clients=False, tolerance=Tolerance()),
    },
)
