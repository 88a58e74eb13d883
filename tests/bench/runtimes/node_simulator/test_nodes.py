"""Timers, pauses, discarded clients and monitors."""

from dataclasses import dataclass
from threading import Lock
from typing import Any, ClassVar

import pytest
import scripted
from scripted import MS, Cluster, Do, Said, Scripted, fault, trigger, words

from splitbrain.bench.runtimes.actions import (
    Arm,
    Completed,
    Discard,
    Heal,
    Healed,
    Injected,
    InvariantBroken,
    Undo,
    Undone,
)
from splitbrain.nemesis.fault import Unit
from splitbrain.systems.node import Node
from splitbrain.systems.system import Broken


def test_a_timer_replaces_the_one_of_the_same_name() -> None:
    cluster = Cluster()
    cluster.tell("s1", "timer early 5", "timer late 8")
    cluster.run(20)
    assert cluster.said() == [("late", 9.0)]


def test_a_cancelled_timer_stays_silent() -> None:
    cluster = Cluster()
    cluster.tell("s1", "timer never 5")
    cluster.run(3)
    cluster.tell("s1", "cancel")
    cluster.run(20)
    assert cluster.said() == []


def test_a_timer_can_be_cancelled_before_its_handlers_sync_is_done() -> None:
    cluster = Cluster()
    cluster.tell("s1", "timer never 5", "sync")
    cluster.run(5)
    cluster.tell("s1", "cancel")
    cluster.run(30)
    assert cluster.said() == []


def test_a_timer_dies_with_its_epoch() -> None:
    cluster = Cluster()
    cluster.tell("s1", "timer never 10")
    cluster.run(5)
    cluster.inject(0, "kill")
    cluster.sim.perform(Undo(0))
    cluster.run(30)
    assert cluster.said() == []


def test_a_paused_node_handles_everything_in_order_when_it_continues() -> None:
    cluster = Cluster()
    cluster.tell("s1", "timer ring 5")
    cluster.run(2)
    cluster.inject(0, "pause")
    for word in ("one", "two", "three"):
        cluster.tell("s1", f"tell s2 {word}")
        cluster.run(3)
    cluster.run(20)
    assert cluster.said() == []
    cluster.sim.perform(Undo(0))
    cluster.run(10)
    order = [record["fields"]["steps"] for record in cluster.sim.trace if record["type"] == "Do"]
    assert order[1:] == [["tell s2 one"], ["tell s2 two"], ["tell s2 three"]]
    assert sorted(cluster.said()) == [("one", 31.0), ("ring", 31.0), ("three", 31.0), ("two", 31.0)]


def test_a_paused_node_that_is_killed_comes_back_with_the_end_of_the_kill() -> None:
    cluster = Cluster()
    cluster.inject(0, "pause")
    cluster.inject(1, "kill")
    assert cluster.run(1) == [Injected(unit(0, "pause")), Injected(unit(1, "kill"))]
    cluster.sim.perform(Undo(0))
    assert cluster.sim.roles() == {"s2": ""}
    cluster.sim.perform(Heal())
    assert cluster.run(1) == [Undone(0), Healed()]
    assert cluster.sim.roles() == {"s1": "", "s2": ""}
    cluster.tell("s1", "say alive")
    cluster.run(5)
    assert words(cluster.said()) == ["alive"]


def unit(number: int, family: str) -> Unit:
    return Unit(fault=fault(number, family, on="s1"), nodes=("s1",), chosen=("s1",))


def test_messages_queued_for_a_paused_node_are_lost_when_it_is_killed() -> None:
    cluster = Cluster()
    cluster.inject(0, "pause")
    cluster.tell("s1", "say lost")
    cluster.run(5)
    cluster.inject(1, "kill")
    cluster.sim.perform(Undo(1))
    cluster.sim.perform(Undo(0))
    cluster.inject(2, "pause")
    cluster.sim.perform(Undo(2))
    cluster.run(5)
    assert cluster.said() == []


def test_a_discarded_client_is_replaced_and_its_late_responses_are_dropped() -> None:
    cluster = Cluster()
    cluster.tell("s1", "timer late 5")
    cluster.run(3)
    cluster.sim.perform(Discard(0))
    operation = cluster.tell("s2", "timer done 20")
    reports = cluster.run(40)
    assert reports == [Completed(operation, "ok", "late", None)]
    assert cluster.sim.logs["c0"][0].startswith("0.007")


def test_only_the_first_response_counts() -> None:
    cluster = Cluster()
    operation = cluster.tell("s1", "say one", "say two", "say three")
    (report,) = cluster.run(10)
    assert isinstance(report, Completed)
    assert report.operation == operation
    assert len(cluster.sim.logs["c0"]) == 3


@dataclass(frozen=True)
class Quiet:
    """No server may be told a word twice; the state is the number of handlers seen."""

    name: str = "quiet"
    initial: int = 0
    events: frozenset[type] = frozenset((str, Do, Said))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object:
        assert isinstance(node, Scripted)
        heard = node.heard
        assert isinstance(state, int)
        return Broken(f"{heard[-1]} again") if len(heard) != len(set(heard)) else state + 1


def test_a_monitor_reports_its_first_finding_only() -> None:
    cluster = Cluster(monitors=(Quiet(),))
    cluster.tell("s1", "tell s2 twice")
    assert cluster.run(5) == []
    cluster.tell("s1", "tell s2 twice", "tell s2 twice")
    assert cluster.run(5) == [InvariantBroken("quiet", "twice again", "s2")]
    assert cluster.sim.now == 10 * MS


class Once:
    """No server hears a word that another has heard; the state is changed in place."""

    name = "once"
    initial: ClassVar[dict[str, str]] = {}
    events = frozenset((Said,))

    def observe(self, state: dict[str, str], event: Said, node: Scripted, node_id: str) -> object:
        first = state.setdefault(event.word, node_id)
        return state if first == node_id else Broken(f"{first} has heard {event.word}, too")


def test_every_run_begins_with_a_state_of_its_own() -> None:
    once = Once()
    for server, other in (("s1", "s2"), ("s2", "s1")):
        cluster = Cluster(monitors=(once,))
        cluster.tell(server, f"tell {other} hello")
        assert cluster.run(5) == []
    assert once.initial == {}


class Words:
    """A state that has no `__dict__`, and is equal to nothing but itself."""

    __slots__ = ("first",)

    def __init__(self) -> None:
        self.first: dict[str, str] = {}


class OnceInSlots(Once):
    """The same invariant, with such a state."""

    initial: ClassVar[Any] = Words()

    def observe(self, state: Any, event: Said, node: Scripted, node_id: str) -> object:
        found = super().observe(state.first, event, node, node_id)
        return found if isinstance(found, Broken) else state


def test_monitor_state_with_slots_is_copied_for_each_run() -> None:
    for server, other in (("s1", "s2"), ("s2", "s1")):
        cluster = Cluster(monitors=(OnceInSlots(),))
        cluster.tell(server, f"tell {other} hello")
        assert cluster.run(5) == []


def test_opaque_monitor_state_keeps_its_identity() -> None:
    class Opaque:
        """An invariant of an older program, which knows its first state by identity."""

        name = "opaque"
        events = frozenset((Said,))

        def __init__(self, initial: object) -> None:
            self.initial = initial

        def observe(self, state: object, event: object, node: Node, node_id: str) -> object:
            return state if state is self.initial else Broken("not mine")

    cluster = Cluster(monitors=(Opaque(object()), Opaque(Lock())))
    cluster.tell("s1", "tell s2 hello")
    assert cluster.run(5) == []


class ByName(Scripted):
    """Gives the arguments of the context's methods by name."""

    def on_timer_say(self, ctx: Any, word: str) -> None:
        ctx.send(self.boss, msg=Said(word))
        ctx.set_timer(name="again", delay=1)

    def on_timer_again(self, ctx: Any) -> None:
        ctx.send(dst=self.boss, msg=Said("again"))


def test_arguments_may_be_given_by_name(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scripted, "Scripted", ByName)
    cluster = Cluster()
    cluster.tell("s1", "timer first 5")
    cluster.run(20)
    assert sorted(word for word, _ in cluster.said()) == ["again", "first"]


def test_a_timer_may_be_set_for_later_than_any_run() -> None:
    cluster = Cluster()
    cluster.tell("s1", f"timer never {10**20}")
    cluster.tell("s2", "timer soon 5")
    cluster.run(20)
    assert cluster.sim.advance(None) == []  # it ends
    assert [word for word, _ in cluster.said()] == ["soon"]


class TwoSteps(Scripted):
    """Lets its first word go before it says the second, as a program does that waits for its disk."""

    def on_timer_say(self, ctx: Any, word: str) -> None:
        ctx.send(self.boss, Said(word))
        if ctx.let_go():
            ctx.send(self.boss, Said("then"))


class Heard:
    """A monitor that looks at a server after each timer."""

    name, initial, events = "heard", 0, frozenset((str,))

    def observe(self, state: Any, event: Any, node: Any, node_id: str) -> object:
        return len(node.heard)


@pytest.mark.parametrize("family", ["pause", "kill"])
def test_a_node_stopped_in_a_timer_handler_sends_nothing_more(family: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scripted, "Scripted", TwoSteps)
    cluster = Cluster(monitors=(Heard(),))
    cluster.tell("s1", "timer first 5")
    cluster.sim.perform(Arm(fault(0, family, on="s1", at=trigger("after_send", "Said"))))
    cluster.run(20)
    assert [word for word, _ in cluster.said()] == ["first"]
