"""The Raft library alone: `splitbrain run splitbrain_raft_library.py`."""

from splitbrain import Group
from splitbrain_go import lab

# Remove "persistence" or "snapshots" from this list once your Raft has that part.
UNFINISHED = "@@unfinished@@"
# Searches also try lower thresholds. None: the library has no standard Snapshot method.
SNAPSHOT_THRESHOLD = "@@threshold@@"

system = lab(
    "raft_library",
    {"server": Group()},
    durable="persistence" not in UNFINISHED,
    maxraftstate=None if "snapshots" in UNFINISHED else SNAPSHOT_THRESHOLD,
    unfinished=UNFINISHED,
)
