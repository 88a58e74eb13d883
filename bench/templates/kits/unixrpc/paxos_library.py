"""The Paxos library alone: `splitbrain run splitbrain_paxos_library.py`."""

from splitbrain import Group
from splitbrain_go import lab

system = lab(
    "paxos_library",
    {"server": Group()},
    durable=False,  # The lab keeps nothing on disk, so servers are not restarted.
)
