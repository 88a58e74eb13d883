"""Generates the quorum churn steps for course labs. planning.py explains steps, and has those for other programs.

A run is a random series of *rounds*. Each starts with a step in which clients are served, and then creates one of the
situations that a replicated log must survive. Independent random steps rarely do: a restart, for example, ends the
leadership that the next step needs.
"""

from collections.abc import Collection, Iterator
from random import Random

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.sampling import weighted
from splitbrain.nemesis.scene import Scene


def lab_scenes(families: Collection[str], servers: int, random: Random) -> Iterator[Scene]:
    """Yield endless steps for a group of this many servers, using only these fault families."""
    rounds = _Rounds(families, servers // 2, random)
    types = [rounds.interrupted_requests, rounds.returning_leader, rounds.interrupted_election, rounds.diverging_logs]
    while True:
        for make_round in random.sample(types, len(types)):
            yield from make_round()


class _Rounds:
    """A majority is a leader and `quorum_followers` followers, so packet counts grow with that number."""

    def __init__(self, families: Collection[str], quorum_followers: int, random: Random) -> None:
        self._families = families
        self._quorum_followers = quorum_followers
        self._random = random

    def interrupted_requests(self) -> Iterator[Scene]:
        """Servers restart during requests, so that retries meet a state that was restored from disk."""
        yield self._with_restart(self._with_message_faults(self._served()))

    def returning_leader(self) -> Iterator[Scene]:
        """An old leader returns with waiting requests. The follower leaves, so the old leader must catch up."""
        yield self._served()
        yield replace(self._with_message_faults(self._served()), leaves="follower")

    def interrupted_election(self) -> Iterator[Scene]:
        """Voters restart just after an election. Its winner leaves, so another server may run for the same term."""
        yield self._with_message_faults(self._served())
        # The returning server restarts, or its running election timer would often use up the next term.
        yield replace(self._served(), restarts="absent" if "kill" in self._families else "nobody")
        yield self._with_restart(self._elected(search_tuning.LAB_BRIEF_LEADERSHIP))

    def diverging_logs(self) -> Iterator[Scene]:
        """Successive leaders get writes only once they are cut off. The last has time to spread its old entries."""
        brief = [search_tuning.LAB_BRIEF_LEADERSHIP] * self._random.choice(search_tuning.LAB_BRIEF_LEADERS)
        for scene in (self._served(), *map(self._elected, brief), self._elected(search_tuning.LAB_LONG_LEADERSHIP)):
            yield replace(scene, keeps_clients=True, stranded=self._random.choice(search_tuning.LAB_STRANDED))

    def _served(self) -> Scene:
        writes = self._random.choice(search_tuning.LAB_WRITES)
        packets = self._random.randint(1, search_tuning.LAB_REQUEST_PACKETS * self._quorum_followers)
        return Scene(writes=writes, packets=packets)

    def _elected(self, packet_range: tuple[int, int]) -> Scene:
        return Scene(packets=1 + self._random.randint(*packet_range) * self._quorum_followers)

    def _with_message_faults(self, scene: Scene) -> Scene:
        faults = search_tuning.LAB_MESSAGE_FAULTS
        allowed = (name for name in faults if faults[name].family in self._families)
        chosen = tuple(name for name in allowed if self._random.random() < search_tuning.LAB_MESSAGE_FAULT_SHARE)
        return replace(scene, message_faults=chosen)

    def _with_restart(self, scene: Scene) -> Scene:
        restarts = weighted(search_tuning.LAB_RESTARTED, self._random)
        if restarts == "all" and "power" in self._families:  # Only a power failure may stop a majority.
            return replace(scene, restarts=restarts, loses_power=True)
        return replace(scene, restarts=restarts) if "kill" in self._families else scene
