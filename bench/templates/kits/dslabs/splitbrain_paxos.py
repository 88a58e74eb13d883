"""The Paxos lab: `splitbrain run splitbrain_paxos.py`."""

from splitbrain import Group, Tolerance, minority
from splitbrain_dslabs import lab

system = lab("paxos", {"server": Group(tolerance=Tolerance(pause=minority))})
