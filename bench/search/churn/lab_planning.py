"""Generates the quorum churn steps for course labs. planning.py explains steps, and has those for other programs.

Each *round* starts with a step in which clients are served. If the leader leaves in it, the round's further steps
interrupt the next few elections.
"""

from collections.abc import Collection, Iterator
from random import Random

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.sampling import weighted
from splitbrain.nemesis.scene import Scene


def lab_scenes(families: Collection[str], servers: int, random: Random) -> Iterator[Scene]:
    """Yield endless steps for a group of this many servers, using only these fault families."""
    while True:
        restart_weights = random.choice(search_tuning.LAB_RESTARTED)
        for scene in _round(families, servers // 2, random):
            restarts = weighted(restart_weights, random)
            loses_power = restarts == "all"  # Only a power failure may stop a majority.
            is_allowed = ("power" if loses_power else "kill") in families
            yield replace(scene, restarts=restarts, loses_power=loses_power) if is_allowed else scene


def _round(families: Collection[str], quorum_followers: int, random: Random) -> Iterator[Scene]:
    allowed = (name for name, settings in search_tuning.LAB_MESSAGE_FAULTS.items() if settings.family in families)
    served = Scene(
        writes=random.choice(search_tuning.LAB_WRITES),
        packets=random.randint(1, search_tuning.LAB_REQUEST_PACKETS * quorum_followers),
        message_faults=tuple(name for name in allowed if random.random() < search_tuning.LAB_MESSAGE_FAULT_SHARE),
    )
    if random.random() < search_tuning.LAB_FOLLOWER_LEAVES:
        yield replace(served, leaves="follower")
        return
    elections = [
        Scene(packets=random.choice(search_tuning.LAB_ELECTION_PACKETS) * quorum_followers)
        for _ in range(random.choice(search_tuning.LAB_INTERRUPTED_LEADERS))
    ]
    keeps_clients = bool(elections) and random.random() < search_tuning.LAB_KEEPS_CLIENTS
    for scene in (served, *elections):
        yield replace(scene, keeps_clients=keeps_clients, stranded=random.choice(search_tuning.LAB_STRANDED))
