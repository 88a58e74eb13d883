"""On the links of a fault model with `fifo`, no mix of faults lets a message overtake another."""

import sys
from dataclasses import replace
from random import Random

import pytest

from splitbrain import Context, Deployment, Fault, FaultModel, Message, Node, Test, Tolerance, Trigger, run
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.ping_pong.system import system as ping_pong


class Even(Message):
    number: int


class Odd(Message):
    number: int


class Counter(Node):
    """Sends the numbers from 0 on to the other server, three at a time, and raises if those that it gets go back."""

    def __init__(self) -> None:
        self.sent = self.got = 0

    def start(self, ctx: Context) -> None:
        ctx.set_timer("send", MILLISECOND)

    def on_timer_send(self, ctx: Context) -> None:
        for number in range(self.sent, self.sent + 3):
            ctx.send("a" if ctx.id == "b" else "b", (Odd if number % 2 else Even)(number))
        self.sent += 3
        if self.sent < 300:
            ctx.set_timer("send", 4 * MILLISECOND)

    def on_Even(self, ctx: Context, src: str, msg: Even) -> None:
        assert msg.number >= self.got, f"{msg.number} came after {self.got}"
        self.got = msg.number

    def on_Odd(self, ctx: Context, src: str, msg: Odd) -> None:
        self.on_Even(ctx, src, Even(msg.number))


def deploy(servers: int, bug: str | None) -> Deployment:
    pinged = ping_pong.deploy(ping_pong.servers, None)
    counters = {"a": Counter, "b": Counter}
    return replace(
        pinged, servers={**pinged.servers, **counters}, groups=dict.fromkeys([*pinged.servers, *counters], "server")
    )


model = FaultModel({"server": Tolerance(cut=True)}, liveness=None, note="", fifo=True)
lossy = replace(ping_pong, deploy=deploy, fault_model=model, monitors=(), bugs={})
reliable = replace(lossy, fault_model=replace(model, reliable=True))


def overlapping_faults(random: Random) -> list[Fault]:
    kinds = [
        {"family": "partition", "shape": "isolate", "on": "a"},
        {"family": "links.hold", "on": "a > b"},
        {"family": "messages.hold", "rate": 0.2},
        {"family": "messages.hold", "rate": 0.2, "type": "Odd"},
        {"family": "messages.delay", "rate": 0.2, "delay": 100 * MILLISECOND},
    ]
    faults = []
    for unit in range(8):
        at = random.randint(1, 300) * MILLISECOND
        between_sends = Trigger(moment="after_send", node="a", after=at)
        lasts = random.choice((2, 20, 100)) * MILLISECOND
        faults.append(Fault(unit=unit, at=random.choice((at, between_sends)), lasts=lasts, **random.choice(kinds)))
    return faults


@pytest.mark.slow
@pytest.mark.parametrize("name", ["lossy", "reliable"])
def test_no_message_overtakes_another(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "ordered_links", sys.modules[__name__])
    for seed in range(30):
        test = Test(system=f"ordered_links:{name}", seed=seed, operations=30, faults=overlapping_faults(Random(seed)))
        result = run(test)
        assert result.record.grade != "crashed", (seed, result.record.sentence)
        assert sum(effect.count for effect in result.record.effects) > 0
