"""The simulator's loop is there twice, in Python and in C++: the same seed gives the same events in both."""

from typing import Any

import pytest
import scripted
from scripted import Cluster, Said, Scripted, fault, trigger

from splitbrain import Test, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.runtimes.actions import Arm
from splitbrain.bench.runtimes.node_simulator.loop import NATIVE, Loop
from splitbrain.nemesis.fault import Effect


@pytest.mark.slow
@pytest.mark.skipif(not NATIVE, reason="native code was not built, or is turned off")
@pytest.mark.parametrize("system", catalogue.SYSTEMS)
def test_native_and_python_loops_agree(system: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def runs() -> list[tuple[object, ...]]:
        records = [run(Test(system=system, seed=seed)) for seed in range(2)]
        return [(one.record.event_log, one.record.grade, one.events, one.record.effects) for one in records]

    natively = runs()
    monkeypatch.setattr(Loop, "_native", False)
    assert runs() == natively


@pytest.mark.slow
@pytest.mark.skipif(not NATIVE, reason="native code was not built, or is turned off")
@pytest.mark.parametrize("system", ["raft", "snapshot"])  # the links of the second keep their order
@pytest.mark.parametrize("faults", ["messages.hold,links.hold", "messages.loss,messages.delay,messages.duplicate"])
def test_message_faults_agree_in_both_loops(system: str, faults: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def runs() -> list[tuple[str, tuple[Effect, ...], object]]:
        tests = [Test(system=system, seed=seed, faults=faults, beyond_tolerance=True) for seed in range(3)]
        return [(one.record.event_log, one.record.effects, one.timing.affected_messages) for one in map(run, tests)]

    natively = runs()
    assert any(effect.count for _, effects, _ in natively for effect in effects)
    monkeypatch.setattr(Loop, "_native", False)
    assert runs() == natively


class ByName(Scripted):
    """Gives the arguments of the context's methods by name."""

    def on_timer_say(self, ctx: Any, word: str) -> None:
        ctx.send(self.boss, msg=Said(word))
        ctx.set_timer(name="again", delay=1)

    def on_timer_again(self, ctx: Any) -> None:
        ctx.send(dst=self.boss, msg=Said("again"))


@pytest.mark.parametrize("native", [False, True])
def test_arguments_may_be_given_by_name(native: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Loop, "_native", native and NATIVE)
    monkeypatch.setattr(scripted, "Scripted", ByName)
    cluster = Cluster()
    cluster.tell("s1", "timer first 5")
    cluster.run(20)
    assert sorted(word for word, _ in cluster.said()) == ["again", "first"]


@pytest.mark.parametrize("native", [False, True])
def test_a_timer_may_be_set_for_later_than_any_run(native: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Loop, "_native", native and NATIVE)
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


@pytest.mark.parametrize("native", [False, True])
@pytest.mark.parametrize("family", ["pause", "kill"])
def test_a_node_stopped_in_a_timer_handler_sends_nothing_more(
    family: str, native: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Loop, "_native", native and NATIVE)
    monkeypatch.setattr(scripted, "Scripted", TwoSteps)
    cluster = Cluster(monitors=(Heard(),))
    cluster.tell("s1", "timer first 5")
    cluster.sim.perform(Arm(fault(0, family, on="s1", at=trigger("after_send", "Said"))))
    cluster.run(20)
    assert [word for word, _ in cluster.said()] == ["first"]
