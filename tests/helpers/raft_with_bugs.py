"""The Raft store with any combination of three bugs. Each has a knob, as in `-o lazy=1`."""

from dataclasses import replace
from functools import partial

from splitbrain import Knob
from splitbrain.systems.raft import bugs
from splitbrain.systems.raft.system import system as raft

BUGS = ("lazy", "local", "twice")


def deploy(servers, bug, lazy=0, local=0, twice=0):
    bases = [bugs.ReadsLocally] * local + [bugs.ProposesDuplicates] * twice
    parts = {"replica": bugs.LazyDisk} if lazy else {}
    parts |= {"store": bugs.ForgetsDuplicates} if twice else {}
    correct = raft.deploy(servers, None)
    names = tuple(correct.servers)
    server = partial(type("Server", (*bases, bugs.Server), {}), names, **parts)
    return replace(correct, servers=dict.fromkeys(names, server))


system = replace(raft, deploy=deploy, bugs={}, knobs=dict.fromkeys(BUGS, Knob(default=0, low=0, high=1)))
