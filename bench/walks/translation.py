"""Translates the other ways to write a walk into moves: `Scene`, `NarrowStep`, `CombinedStep` and `hot_operations`."""

from collections.abc import Iterator, Mapping
from math import ceil
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.scene import Scene
from splitbrain.nemesis.walk_steps import CombinedStep, NarrowStep, WalkStep

HAMMER_SIZE: Final = 25
MESSAGE_FAULTS: Final = {
    "duplicate": "duplicate",
    "loss": "lose",
    "delay": "delay",
    "old-messages": "redeliver-often",
    "old-requests": "duplicate-requests",
}
ACTIVITIES: Final = {
    "write": "heal, serve, count 4, requests 3, wait",
    "election": "heal, serve, isolate leader, count 8, wait",
    "admin": "heal, serve, count 4, administer leader, wait",
    "compaction": "heal, serve, watch rare, burst 40",
    "catch-up": "heal, serve, isolate follower, burst 40, heal, count 4, wait",
    "restart": "heal, serve, count 4, restart any, wait",
}
FAULTS: Final = {
    "isolation": "isolate actor",
    "cut link": "cut actor",
    "one-way cut": "deafen actor",
    "pause": "pause actor",
    "kill": "kill actor",
    "power failure": "power actor",
    "disk error": "fail-disk actor, write leader",
    "clock jump": "jump all",
    "no jump": "linger",
    "lost response": "lose-response",
}
SEQUELS: Final = {
    "read elsewhere": "serve",
    "promote": "serve, heal, restart actor, isolate leader, serve",
    "none": "linger",
}


def steps_of(plan: Plan) -> list[WalkStep]:
    """Raises UsageError for an unknown name in a `CombinedStep`."""
    hammers = ceil(plan.hot_operations / HAMMER_SIZE)
    return [
        *plan.steps,
        *(WalkStep(", ".join(_scene(step)), seed, plan.walk[0].group) for seed, step in enumerate(plan.walk)),
        *(WalkStep(", ".join(_narrow(step)), step.seed, plan.narrow[0].group) for step in plan.narrow),
        *(WalkStep(", ".join(_combined(step)), step.seed, plan.combined[0].group) for step in plan.combined),
        *(WalkStep(f"hammer {ceil(plan.hot_operations / hammers)}", seed) for seed in range(hammers)),
    ]


def _scene(scene: Scene) -> Iterator[str]:
    moment = {"packets": f"count {scene.packets}", "response": "watch response", "broadcast": "watch election"}
    rule = {"restart": "watch reply, wait, restart actor", "redeliver": "redeliver", "admin": "administer leader"}
    restarted = {"survivor": "follower" if scene.leaves == "leader" else "leader", "absent": "victim", "all": "all"}
    parts = {
        f"serve, burst {scene.writes}": scene.writes,
        "heal, race": scene.races,
        rule.get(scene.rule, ""): scene.rule != "none",
        "restart writer, burst 3": scene.interrupts_writes,
        moment[scene.ends_at]: True,
        "write leader": scene.writes or scene.ends_at == "response",
        "wait": True,
        "kill followers, rest, rest, rest": scene.loses_quorum,
        "heal": True,
        f"{'power' if scene.loses_power else 'restart'} {restarted.get(scene.restarts)}": scene.restarts != "nobody",
        f"{'isolate' if scene.by == 'partition' or scene.splits else scene.by} {scene.leaves}": True,
        "trap": scene.keeps_clients,
        f"requests {scene.stranded}": scene.stranded,
        "hide": scene.hides,
    }
    yield from (MESSAGE_FAULTS[name] for name in scene.message_faults)
    yield from (moves for moves, applies in parts.items() if applies)


def _narrow(step: NarrowStep) -> Iterator[str]:
    bridge = "serve, rest, bridge leader, restart leader" if step.races else "bridge any"
    change = {"bridge": bridge, "other": "isolate follower"}.get(step.change, f"isolate {step.change}")
    parts = {
        f"heal, {change}": True,
        f"{'power' if step.loses_power else 'restart'} {step.restart}": step.restart != "nobody",
        f"requests {step.requests}": step.requests,
        "watch reply, wait, restart actor": step.restarts_replier,
        f"watch {step.ending}": step.ending != "operations",
        "wait" if step.ending == "election" else "serve": True,
        f"burst {step.operations}": step.operations,
    }
    return (moves for moves, applies in parts.items() if applies)


def _combined(step: CombinedStep) -> Iterator[str]:
    yield _look_up("activity", step.activity, ACTIVITIES)
    yield from (_look_up("fault", name, FAULTS) for name in step.faults)
    yield "count 60"  # The moment has come, so the sequel needs another.
    yield _look_up("sequel", step.sequel, SEQUELS)


def _look_up(noun: str, name: str, table: Mapping[str, str]) -> str:
    if name not in table:
        raise UsageError(f"CombinedStep: unknown {noun} {name!r}: choose from {', '.join(table)}")
    return table[name]
