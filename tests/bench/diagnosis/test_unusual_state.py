"""An attribute that cannot be copied or printed does not affect the rest of the trace."""

import collections
import dataclasses
import enum
import types
import weakref

import forgetful_nodes
import msgspec
import numpy as np
import pytest

from splitbrain import run
from splitbrain.bench.runtimes.services.machine.memory import data_of
from splitbrain.reports.events.values import encode
from splitbrain.reports.trace.storage import read_trace


@dataclasses.dataclass(slots=True, eq=False)
class Unprintable:
    term: int = dataclasses.field(init=False)


class Lru(collections.UserDict):
    def __getitem__(self, key):
        self.data[key] = self.data.pop(key)
        return self.data[key]


class Box(msgspec.Struct, frozen=True):
    content: object


def mesh(size):
    peers = [{} for _ in range(size)]
    for peer in peers:
        peer.update(enumerate(peers))
    return peers


STATES = {
    "empty flag": lambda: enum.Flag("Roles", "leader voter")(0),
    "unset slot": Unprintable,
    "unprintable keys": lambda: [{Unprintable(): 1}, {Unprintable(), Unprintable()}],
    "lru": lambda: Lru(a=1, b=2),
    "dead proxy": lambda: weakref.proxy(Lru()),
    "huge integer": lambda: {1 << 16384: 1 << 16384},
    "mesh": lambda: mesh(12),
    "array in a struct": lambda: Box(np.zeros(3)),
    "mesh in a struct": lambda: Box(mesh(5)),
}


@pytest.mark.slow
@pytest.mark.parametrize("state", STATES)
def test_the_other_attributes_are_still_traced(state, tmp_path, monkeypatch):
    monkeypatch.setattr(forgetful_nodes, "extra_state", STATES[state])
    result = run("forgetful_nodes:system", tmp_path / "run", seed=1, faults="none", keys=1, operations=40, trials=False)

    assert (result.grade, result.unwritten) == ("invalid", ())
    changed = {change.path[1] for event in read_trace(result.directory).events for change in event.changes}
    assert changed >= {".data", ".extra"}
    assert result.report.is_file()


@pytest.mark.parametrize("state", STATES)
def test_the_other_variables_of_a_service_are_still_copied(state):
    module = types.ModuleType(__name__)
    shared = [1]
    module.store = {"extra": STATES[state](), "log": shared, "alias": shared}
    copy = encode(data_of({__name__: module}, None))[".store"]
    assert copy[".log"] == copy[".alias"] == [1]
