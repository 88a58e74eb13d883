"""Generates the random steps of a quorum churn run for Python nodes and asyncio services.

In each step (`Scene`), one server leaves the cluster and an absent one returns. For example:

    Scene(writes=1, ends_at="response", stranded=2, hides=True)

This waits for one acknowledged write, and cuts off the leader from its peers at its next response to a client. That
server gets two *stranded* writes, which it cannot commit, and is then hidden from clients. A step can also end at the
"broadcast" of a newly elected server, or after a number of any "packets".

Consecutive steps share a *style*, a set of probabilities, because a deep bug usually needs the same kind of step
several times in a row.
"""

from collections.abc import Collection, Iterator
from random import Random

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.sampling import weighted
from splitbrain.nemesis.scene import Ending, Rule, Scene


def node_scenes(
    families: Collection[str], servers: int, random: Random, *, has_message_classes: bool
) -> Iterator[Scene]:
    """Yield endless steps for a group of this many servers, using only these fault types."""
    rules: list[Rule] = ["none"]
    if has_message_classes:
        rules += [rule for rule, family in search_tuning.RULE_FAMILIES.items() if family in families]
    yield Scene(writes=1, ends_at="response")
    while True:
        if random.random() < search_tuning.PLAIN_STYLES:
            scenes = _plain_style(search_tuning.ENDINGS[0], servers, random)
        else:
            scenes = _mixed_style(families, servers, random)
        yield from _with_rule(scenes, random.choice(rules), families, random)


def _plain_style(ending_weights: dict[Ending, int], servers: int, random: Random) -> Iterator[Scene]:
    """Yield the steps of one style that isolates leader after leader. `ending_weights` chooses each `ends_at`."""
    write_probability = random.choice(search_tuning.SERVED_SCENES)
    hide_probability = random.choice(search_tuning.HIDES)
    max_writes = random.choice(search_tuning.NODE_WRITES)
    stranded = random.choice(search_tuning.NODE_STRANDED)
    for _ in range(search_tuning.NODE_STEPS_PER_STYLE):
        ending = weighted(ending_weights, random)
        yield Scene(
            writes=random.randint(1, max_writes) if random.random() < write_probability else 0,
            ends_at=ending,
            # An election involves the `servers // 2` followers of a smallest majority.
            packets=random.randint(1, search_tuning.ELECTION_PACKETS * (servers // 2)) if ending == "packets" else 1,
            stranded=stranded,
            hides=random.random() < hide_probability,
            # Only with five or more servers can several be absent.
            returns=random.choice(("first", "last")) if servers > 4 else "first",
        )


def _mixed_style(families: Collection[str], servers: int, random: Random) -> Iterator[Scene]:
    """Yield the steps of a plain style, varied with kills, pauses, restarts and departures of followers."""
    fault_weights = {
        fault_type: weight
        for fault_type, weight in random.choice(search_tuning.DEPARTURE_WEIGHTS).items()
        if fault_type in families
    }
    restart_probability = random.choice(search_tuning.NODE_RESTARTS) if "kill" in families else 0
    follower_probability = random.choice(search_tuning.FOLLOWER_LEAVES)
    keeps_key = random.random() < search_tuning.KEEPS_KEY
    for scene in _plain_style(random.choice(search_tuning.ENDINGS), servers, random):
        fault_type = weighted(fault_weights, random)
        # Only a partition allows a concurrent restart.
        has_restart = fault_type == "partition" and random.random() < restart_probability
        yield replace(
            scene,
            leaves="follower" if random.random() < follower_probability else "leader",
            by=fault_type,
            restarts=weighted(search_tuning.RESTARTED, random) if has_restart else "nobody",
            keeps_key=keeps_key,
        )


def _with_rule(scenes: Iterator[Scene], rule: Rule, families: Collection[str], random: Random) -> Iterator[Scene]:
    """Add a rule to all steps, and an election race to some: all servers pause, so that their timers fire together.

    A *rule* is an extra fault during a step, such as a restart after each reply of one message class. That rule gets
    the most races, because a forgotten vote matters only if there is a second candidate.
    """
    reply_class = random.choice(search_tuning.REPLY_CLASSES) if rule in ("restart", "redeliver") else 0
    race_probability = max(search_tuning.RACES) if rule == "restart" else random.choice(search_tuning.RACES)
    for scene in scenes:
        if "pause" in families and random.random() < race_probability:
            # Isolate the first winner before it stops a second one.
            scene = replace(scene, races=True, ends_at="broadcast", packets=1)
        yield replace(scene, rule=rule, reply_class=reply_class)
