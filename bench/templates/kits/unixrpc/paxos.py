"""The Paxos key-value lab: `splitbrain run splitbrain_paxos.py`."""

from splitbrain import Group
from splitbrain_go import lab

system = lab(
    "paxos",
    {"server": Group()},
    has_append="@@has_append@@",
    durable=False,  # The lab keeps nothing on disk, so servers are not restarted.
)
