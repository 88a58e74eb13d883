"""State outside of nodes: refused once a node changes it, wherever it lies; constants may lie there."""

import copy
import functools
import itertools
import logging
import random
import types
from collections import Counter, defaultdict
from collections.abc import Callable
from enum import Flag
from typing import Any, ClassVar, get_type_hints

import pytest
from scripted import MODEL, MS
from seed_search import passing

from splitbrain.bench.runtimes.node_simulator import Simulation, runtime
from splitbrain.errors import ContractError
from splitbrain.systems.node import ClientNode, Context, Node
from splitbrain.systems.system import Deployment


def simulate(*makers: Callable[[], Node]) -> None:
    """Run nodes for fifty milliseconds."""
    servers = {f"s{number}": make for number, make in enumerate(makers)}
    sim = Simulation(Deployment(servers, dict.fromkeys(servers, "server"), ClientNode), 0, 1, model=MODEL)
    for time in range(50):
        sim.advance(time * MS)


def node_running(act: Callable[[Any], object]) -> type[Node]:
    """A class of nodes that do this every millisecond."""

    class Doer(Node):
        def start(self, ctx: Context) -> None:
            self.own: dict[int, int] = {}
            ctx.set_timer("tick", MS)

        def on_timer_tick(self, ctx: Context) -> None:
            act(self)
            self.own[len(self.own)] = 1
            ctx.set_timer("tick", MS)

    return Doer


class Store:
    shared: ClassVar[list[int]] = []

    def __init__(self) -> None:
        self.rows: list[int] = []


class Slotted:
    __slots__ = ("value",)


TABLE: dict[int, int] = {}
NESTED = ({"inner": [0]},)
STORE, SLOTTED, SPACE, NUMBERS = Store(), Slotted(), types.SimpleNamespace(n=0), itertools.count()
SLOTTED.value = 0  # type: ignore[attr-defined]
RANDOM, SYSTEM = random.Random(1), random.SystemRandom()
count = 0


def rebind(node: object) -> None:
    global count
    count += 1


def default(node: object, seen: list[int] = []) -> None:  # noqa: B006
    seen.append(1)


def own_attribute(node: object) -> None:
    own_attribute.calls += 1  # type: ignore[attr-defined]


own_attribute.calls = 0  # type: ignore[attr-defined]


@functools.cache
def cached() -> list[int]:
    return []


@functools.lru_cache(3)
def lately_cached(number: int) -> dict[int, int]:
    return {}


def closure() -> Callable[[object], None]:
    calls = 0

    def act(node: object) -> None:
        nonlocal calls
        calls += 1

    return act


CHANGES: dict[str, Callable[[Any], object]] = {
    "TABLE": lambda node: TABLE.update({len(TABLE): 1}),
    "NESTED": lambda node: NESTED[0]["inner"].append(1),
    "STORE": lambda node: STORE.rows.append(1),
    "SLOTTED": lambda node: setattr(SLOTTED, "value", SLOTTED.value + 1),  # type: ignore[attr-defined]
    "SPACE": lambda node: setattr(SPACE, "n", SPACE.n + 1),
    "Store.shared": lambda node: Store().shared.append(1),
    "an attribute of .*Doer": lambda node: setattr(type(node), f"n{len(node.own)}", 1),
    "NUMBERS": lambda node: next(NUMBERS),
    "RANDOM": lambda node: RANDOM.random(),
    "SYSTEM": lambda node: SYSTEM.random(),
    "count": rebind,
    "default argument of default": default,
    "an attribute of own_attribute": own_attribute,
    "cached": lambda node: cached().append(1),
    "lately_cached": lambda node: lately_cached(1).update({len(lately_cached(1)): 1}),
    r"calls \(captured by closure": closure(),
}


@pytest.mark.parametrize("where", CHANGES)
def test_mutation_of_shared_state_is_reported(where: str) -> None:
    with pytest.raises(ContractError, match=rf"{where}.* (store it on self|use ctx\.random)"):
        simulate(node_running(CHANGES[where]))


def test_state_shared_by_constructors_counts_as_shared() -> None:
    class Takes(node_running(lambda node: node.data.append(1))):  # type: ignore[misc]
        def __init__(self, data: list[int]) -> None:
            self.data = data

    data: list[int] = []
    one = Takes([])
    for makers in ([lambda: Takes(data)], [functools.partial(Takes, data)], [lambda: one]):
        with pytest.raises(ContractError, match="all servers, restarts and runs share it"):
            simulate(*makers)
    simulate(lambda: Takes([]), lambda: Takes([]))


class Colour(Flag):
    RED = 1
    BLUE = 2


class Config:
    @functools.cached_property
    def routes(self) -> dict[str, int]:
        return {"s1": 1}


CONFIG, MISSING, LIMITS, LOG = Config(), defaultdict(list, {1: [1]}), Counter("abba"), logging.getLogger("node")


@functools.cache
def squares(number: int) -> list[int]:
    return [each * each for each in range(number)]


def test_read_only_shared_state_is_allowed() -> None:
    def read(node: Any) -> None:
        assert CONFIG.routes["s1"] + LIMITS["a"] == 3
        assert not MISSING[len(node.own) + 2]
        assert squares(len(node.own) + 1)[0] == 0
        assert Colour.RED | Colour.BLUE
        LOG.debug("tick")

    simulate(node_running(read), node_running(read))


@pytest.mark.parametrize("use", [copy.deepcopy, lambda entry: get_type_hints(type(entry))], ids=["copy", "hints"])
def test_caches_that_python_adds_to_a_class_are_allowed(use):
    class Entry:
        term: int

        def __init__(self, term: int) -> None:
            self.term = term

    simulate(node_running(lambda node: use(Entry(1))))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["primary_backup", "raft_membership", "mapreduce", "transactions", "broadcast"])
def test_bundled_systems_share_no_state(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runtime, "_SPLITBRAIN_PACKAGE", "nobody")
    assert passing(name, operations=40)


def node_of_module(source: str) -> type[Node]:
    """A class whose timer runs `act` of a new module, in which no lazy import has been used yet."""
    namespace = {"__name__": "lazy_user", "Node": Node, "MS": MS}
    node = "class Doer(Node):\n def start(self, ctx): ctx.set_timer('tick', MS)\n def on_timer_tick(self, ctx): act()"
    exec(f"{source}\n{node}", namespace)
    return namespace["Doer"]


@pytest.mark.parametrize(
    "source",
    [
        "lazy import json\ndef act(): json.dumps(1)",
        "lazy from colorsys import ONE_THIRD\ndef act(): ONE_THIRD",
        "lazy import not_installed\ndef act(wanted=False): wanted and not_installed",
    ],
)
def test_resolving_a_lazy_import_changes_no_shared_state(source: str) -> None:
    simulate(node_of_module(source))


@pytest.mark.parametrize(
    ("source", "error"),
    [
        ("lazy from copyreg import dispatch_table\ndef act(): dispatch_table[Doer] = repr", "changed by a node"),
        ("lazy from time import monotonic\ndef act(): monotonic()", "calls time.monotonic"),
    ],
)
def test_a_lazy_import_is_checked_like_any_other(source: str, error: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("copyreg.dispatch_table", {})
    with pytest.raises(ContractError, match=error):
        simulate(node_of_module(source))
