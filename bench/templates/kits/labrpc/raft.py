"""The Raft key-value lab: `splitbrain run splitbrain_raft.py`."""

from splitbrain import Group
from splitbrain_go import lab

# Searches also try lower snapshot thresholds. -1 turns snapshots off.
system = lab("raft", {"server": Group()}, maxraftstate="@@threshold@@")
