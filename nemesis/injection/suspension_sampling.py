"""Draws the visits of stall points at which a thread stands, and for how long.

A point rests after each visit, and the longer the more points are in use. So each gets about equally many stalls,
however often threads come by: a rare point is tried at most visits, and one in a loop hardly more often.

A run has three kinds of phases, because stalls get in each other's way:

all points     finds the races between two requests soonest.
few points     lets a compaction come to its race. After a stall at each point, it would find all keys overwritten.
open points    are those at which a standing thread has not held up the writes of others. Some threads stand all the
               time, so they do when a compaction or a checkpoint passes.
"""

import heapq
from collections import Counter, defaultdict, deque
from random import Random
from typing import NamedTuple

from splitbrain.systems.random_streams import stream

from .. import search_tuning
from ..plan import Stalls
from ..sampling import log_uniform
from .suspension_points import NEVER, SuspensionPoint


class Draw(NamedTuple):
    stands: int
    """0 if the thread goes on."""
    rests: int


class StallDraws:
    """Each draw depends on its server, site and visit, so a further visit elsewhere does not shift it."""

    def __init__(self, rules: Stalls, seed: int) -> None:
        self._rules, self._seed = rules, seed
        self._tries = Counter(dict(rules.tried))
        """The stalls at each site, in this run and in earlier ones."""
        self._latest: deque[tuple[str, float]] = deque(maxlen=search_tuning.COMPARED_VISITS)
        """The site and the weight of each of the latest visits."""
        self._visits: Counter[tuple[str, str]] = Counter()
        self._resting: defaultdict[str, list[int]] = defaultdict(list)
        """For each server, a heap of the times at which its points in use come back."""
        self._open: set[str] = set()
        self._next_open = 0
        """The earliest time of the next stall in a phase of open points."""
        self._covered_until = self._paid_until = 0
        """The end of the last stall, and the time by which the stalls so far are within their share of the time."""

    def draw(self, server: str, point: SuspensionPoint, now: int, *, may_stand: bool, standing: int = 0) -> Draw:
        """A thread has come to a point whose rest is over, while others are `standing`. Times are nanoseconds."""
        rules, site = self._rules, point.site
        if site in rules.spared or (rules.only and site not in rules.only):
            return Draw(0, NEVER)
        self._visits[server, site] += 1
        random = stream(self._seed, "stall", server, site, str(self._visits[server, site]))
        is_first = self._visits[server, site] == 1
        chance, is_behind = self._chance(point, is_first=is_first)
        is_open_phase = self._is_open_phase(now)
        if is_open_phase:
            length = rules.longest if site in self._open and now >= self._next_open else 0
        else:
            length = self._length(random, now, is_behind=is_behind) if self._is_in_turn(site, now) else 0
        has_room = standing < search_tuning.TOGETHER + is_behind and length >= rules.shortest
        stands = length if may_stand and has_room and random.random() < chance else 0
        if stands:
            self._tries[site] += 1
            if is_open_phase:
                self._next_open = now + round(stands * search_tuning.BETWEEN_OPEN)
            else:
                self._pay(now, stands)
        return Draw(stands, stands + 1 + self._rest(server, now, random, is_first=is_first))

    def learn_open(self, site: str) -> None:
        """Other threads have gone on writing while one stood at this site."""
        self._open.add(site)

    def _length(self, random: Random, now: int, *, is_behind: bool) -> int:
        length = round(log_uniform(random, self._rules.shortest, self._rules.longest))
        credit = self._rules.longest * (search_tuning.CREDIT_OF_RARE if is_behind else 1)
        if self._paid_until > now + credit:  # Only the time is left in which another thread stands anyway.
            return min(length, self._covered_until - now)
        return length

    def _is_open_phase(self, now: int) -> bool:
        is_possible = self._rules.after_checkpoints and self._open and not self._rules.only
        return (
            bool(is_possible)
            and now // search_tuning.PHASE % search_tuning.CYCLE >= search_tuning.CYCLE - search_tuning.OPEN_PHASES
        )

    def _chance(self, point: SuspensionPoint, *, is_first: bool) -> tuple[float, bool]:
        """The chance halves with each try that the site is ahead of the others. Also says whether it is far behind."""
        if self._rules.only:
            return 1, False
        if is_first and not self._tries[point.site]:
            return search_tuning.AT_FIRST_VISIT, False
        weight = search_tuning.PLAIN_POINT if point.is_plain or point.is_standard else 1
        level = self._tries[point.site] / weight
        self._latest.append((point.site, weight))
        usual = sum(self._tries[site] / its_weight for site, its_weight in self._latest) / len(self._latest)
        return weight * 0.5 ** max(0, level - usual), level + 1 < usual * search_tuning.FAR_BEHIND

    def _is_in_turn(self, site: str, now: int) -> bool:
        """Whether the site is among those of this phase."""
        phase = str(now // search_tuning.PHASE)
        share = stream(self._seed, "stall", "phase", phase).choice(search_tuning.POINTS_OF_PHASE)
        share = max(share, search_tuning.LEAST_POINTS / len(self._visits))
        return bool(self._rules.only) or stream(self._seed, "stall", "phase", phase, site).random() < share

    def _pay(self, now: int, length: int) -> None:
        """Time in which several threads stand counts once."""
        added = max(0, now + length - max(now, self._covered_until))
        self._covered_until = max(self._covered_until, now + length)
        self._paid_until = max(self._paid_until, now) + int(added / self._rules.share)

    def _rest(self, server: str, now: int, random: Random, *, is_first: bool) -> int:
        if is_first and not self._rules.only:
            return random.randrange(search_tuning.FIRST_REST)
        resting = self._resting[server]
        while resting and resting[0] <= now:
            heapq.heappop(resting)
        rest = random.randrange(2 * search_tuning.BETWEEN_VISITS * (len(resting) + 1))
        heapq.heappush(resting, now + rest)
        return rest
