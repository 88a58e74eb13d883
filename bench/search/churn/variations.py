"""Adds further faults to the quorum churn steps of node_planning.py.

Each variation has its own random stream, and is off in some runs or styles, because a fault that exposes one bug can
hide another (Groce et al. 2012, "Swarm Testing").

A *style* is a series of consecutive steps (`Scene`) with the same probabilities.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import partial
from random import Random

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.scene import Scene
from splitbrain.systems.random_streams import stream


def with_variations(
    scenes: Iterator[Scene], families: Collection[str], servers: int, seed: int, *, has_message_classes: bool
) -> Iterator[Scene]:
    """Vary the steps for a group of this many servers, using only these fault families."""
    random = partial(stream, seed, "nemesis", "walk")
    if servers > 4:
        scenes = _with_splits(scenes, random("splits"))
    if "kill" in families:
        scenes = _with_quorum_loss(scenes, servers, random("quorum loss"))
        scenes = _with_interrupted_writes(scenes, random("interrupted writes"))
    if has_message_classes:
        scenes = _with_message_faults(scenes, families, random("message faults"))
    return scenes


def _with_splits(scenes: Iterator[Scene], random: Random) -> Iterator[Scene]:
    """Cut off the leader together with a follower. With five or more servers, the rest is still a majority."""
    for scene, is_chosen in zip(scenes, _choices(search_tuning.SPLITS, random), strict=False):
        yield replace(scene, splits=True, by="partition", restarts="nobody") if is_chosen else scene


def _with_quorum_loss(scenes: Iterator[Scene], servers: int, random: Random) -> Iterator[Scene]:
    """The quorum is lost while a write is partly replicated. Afterward, a follower that may have it leaves."""
    for scene, is_chosen in zip(scenes, _choices(search_tuning.QUORUM_LOSSES, random), strict=False):
        if is_chosen and not scene.races:
            during_write = replace(scene, writes=1, ends_at="packets", packets=random.randint(1, servers))
            yield replace(during_write, loses_quorum=True, leaves="follower", splits=False)
        else:
            yield scene


def _with_interrupted_writes(scenes: Iterator[Scene], random: Random) -> Iterator[Scene]:
    """Kill a server between two disk writes of one handler."""
    for scene, is_chosen in zip(scenes, _choices(search_tuning.INTERRUPTED_WRITES, random), strict=False):
        yield replace(scene, interrupts_writes=is_chosen)


def _with_message_faults(scenes: Iterator[Scene], families: Collection[str], random: Random) -> Iterator[Scene]:
    """The faults last for the whole run, because only messages sent since a fault's start can be redelivered."""
    probability = random.choice(search_tuning.MESSAGE_FAULT_SHARES)
    allowed = (name for name, settings in search_tuning.MESSAGE_FAULTS.items() if settings.family in families)
    chosen = tuple(name for name in allowed if random.random() < probability)
    return (replace(scene, message_faults=chosen) for scene in scenes)


def _choices(probabilities: Sequence[float], random: Random) -> Iterator[bool]:
    """Whether each step gets a variation. The first never does, and each later style picks one of the probabilities."""
    yield False
    while True:
        probability = random.choice(probabilities)
        for _ in range(search_tuning.NODE_STEPS_PER_STYLE):
            yield random.random() < probability
