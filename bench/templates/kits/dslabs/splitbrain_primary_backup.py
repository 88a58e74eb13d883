"""The primary-backup lab: `splitbrain run splitbrain_primary_backup.py`.

Servers are paused and partitioned, but never crash. The lab's design makes no progress
if a primary crashes before it has acknowledged its view.
"""

from splitbrain import Group, Tolerance
from splitbrain_dslabs import lab

system = lab(
    "primary-backup",
    {
        "viewserver": Group(1, clients=False, tolerance=Tolerance()),
        "server": Group(tolerance=Tolerance(pause=1)),
    },
)
