"""Raft with a stated failover of four seconds and clocks that may jump far. It gets the plans of slow systems."""

from dataclasses import replace

from splitbrain import SECOND
from splitbrain.bench.definition.catalogue import system as bundled

raft = bundled("raft")
tolerance = replace(raft.fault_model.groups["server"], jump=600 * SECOND)
system = replace(
    raft, servers=3, fault_model=replace(raft.fault_model, failover=4 * SECOND, groups={"server": tolerance})
)
