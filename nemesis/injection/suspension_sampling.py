"""Randomly decides where to suspend a thread, and for how long, to expose races in an external program.

A *stall* suspends one thread at a *point*: a code location, whose name is its `site`. A point in a hot loop may be
visited a million times for each visit to a point in a compaction. Two rules give both a similar number of stalls:

- After a sampled visit, a point *rests*: it is ignored for a time that grows with the number of points in use.
- The more stalls a point has had compared with the others, the lower is its chance of another one.

A suspended thread may block all others, so stalls also have a time budget: the fraction `Stalls.share` of the run.

Stalls interfere with each other, so a run alternates between three types of phases:

- All points are eligible. This finds races between two requests fastest.
- Few points are eligible, so that a compaction can reach its race. After a stall at every point, it would find all keys
  overwritten.
- Only *open* points are eligible: points at which a suspended thread did not block other threads' writes. These stalls
  overlap and ignore the budget, so that some thread is suspended whenever a compaction or a checkpoint runs.
"""

import heapq
from collections import Counter, defaultdict, deque
from random import Random
from typing import NamedTuple

from splitbrain.systems.random_streams import stream

from .. import search_tuning
from ..cluster.suspension_points import NEVER, SuspensionPoint
from ..plan import Stalls
from ..sampling import log_uniform


class StallSample(NamedTuple):
    duration: int
    """How long the thread is suspended. With 0 it continues."""
    rest: int  # The time from now until the point is sampled again. It includes the stall.


class StallSampler:
    """Samples stalls. Each visit is seeded by its server, site and number, so other visits do not shift its stream."""

    def __init__(self, settings: Stalls, seed: int) -> None:
        self._settings = settings
        self._seed = seed
        self._tries = Counter(dict(settings.tried))
        """The number of stalls at each site, including earlier runs."""
        self._latest: deque[tuple[str, float]] = deque(maxlen=search_tuning.COMPARED_VISITS)
        """The site and the weight of each of the latest visits."""
        self._visits: Counter[tuple[str, str]] = Counter()
        self._resting: defaultdict[str, list[int]] = defaultdict(list)
        """For each server, a heap of the times at which its points' rests end."""
        self._open: set[str] = set()
        self._next_open = 0
        """The earliest time of the next stall in a phase of open points."""
        self._covered_until = self._paid_until = 0
        """The end of the last stall, and the time by which the stalls so far fit within `Stalls.share`."""

    def sample(
        self, server: str, point: SuspensionPoint, now: int, *, may_suspend: bool, suspended_count: int = 0
    ) -> StallSample:
        """Sample the stall and the next rest for a visit, in nanoseconds.

        `suspended_count` is the number of this server's threads that are already suspended.
        """
        settings, site = self._settings, point.site
        # `spared` sites have a known failure. `only` restricts a run to some sites, and turns the phases off.
        if site in settings.spared or (settings.only and site not in settings.only):
            return StallSample(0, NEVER)
        self._visits[server, site] += 1
        random = stream(self._seed, "stall", server, site, str(self._visits[server, site]))
        is_first = self._visits[server, site] == 1
        chance, is_behind = self._chance(point, is_first=is_first)

        # Propose a duration. It is 0 if the current phase excludes this point.
        is_open_phase = self._is_open_phase(now)
        if is_open_phase:
            proposed = settings.longest if site in self._open and now >= self._next_open else 0
        else:
            proposed = self._sample_length(random, now, is_behind=is_behind) if self._is_eligible(site, now) else 0

        # Accept it with the point's chance. A point that is far behind in its tries may suspend one thread more.
        max_suspended = search_tuning.MAX_SUSPENDED_THREADS + (1 if is_behind else 0)
        has_room = suspended_count < max_suspended and proposed >= settings.shortest
        duration = proposed if may_suspend and has_room and random.random() < chance else 0
        if duration:
            self._tries[site] += 1
            if is_open_phase:
                self._next_open = now + round(duration * search_tuning.BETWEEN_OPEN)
            else:
                self._charge_budget(now, duration)
        return StallSample(duration, duration + 1 + self._sample_rest(server, now, random, is_first=is_first))

    def mark_open(self, site: str) -> None:
        """Mark a site as open: other threads kept writing while one was suspended there."""
        self._open.add(site)

    def _sample_length(self, random: Random, now: int, *, is_behind: bool) -> int:
        length = round(log_uniform(random, self._settings.shortest, self._settings.longest))
        allowed_overdraft = self._settings.longest * (search_tuning.CREDIT_OF_RARE if is_behind else 1)
        # Over budget: use only the time in which another thread is suspended anyway.
        if self._paid_until > now + allowed_overdraft:
            return min(length, self._covered_until - now)
        return length

    def _is_open_phase(self, now: int) -> bool:
        # Only runs that look for races with a checkpoint have such phases.
        if not self._settings.after_checkpoints or not self._open or self._settings.only:
            return False
        phase_in_cycle = now // search_tuning.PHASE_NS % search_tuning.PHASES_PER_CYCLE
        return phase_in_cycle >= search_tuning.PHASES_PER_CYCLE - search_tuning.OPEN_PHASES

    def _chance(self, point: SuspensionPoint, *, is_first: bool) -> tuple[float, bool]:
        """Return the probability of a stall, and whether the site has had far fewer tries than the average.

        The probability halves with each try by which the site is ahead of the average.
        """
        if self._settings.only:
            return 1, False
        if is_first and not self._tries[point.site]:
            return search_tuning.FIRST_VISIT_CHANCE, False
        # Points that are not known to synchronize, or are in the standard library, get fewer tries.
        weight = search_tuning.PLAIN_POINT_WEIGHT if point.is_plain or point.is_standard else 1
        weighted_tries = self._tries[point.site] / weight
        self._latest.append((point.site, weight))
        average = sum(self._tries[site] / its_weight for site, its_weight in self._latest) / len(self._latest)
        chance = weight * 0.5 ** max(0, weighted_tries - average)
        is_behind = weighted_tries + 1 < average * search_tuning.FAR_BEHIND
        return chance, is_behind

    def _is_eligible(self, site: str, now: int) -> bool:
        """Return whether the site is in the current phase's random subset, whose size is random too."""
        phase = str(now // search_tuning.PHASE_NS)
        fraction = stream(self._seed, "stall", "phase", phase).choice(search_tuning.POINTS_OF_PHASE)
        fraction = max(fraction, search_tuning.MIN_POINTS / len(self._visits))
        return bool(self._settings.only) or stream(self._seed, "stall", "phase", phase, site).random() < fraction

    def _charge_budget(self, now: int, length: int) -> None:
        """Charge a stall to the time budget. Overlapping stalls count once."""
        added = max(0, now + length - max(now, self._covered_until))
        self._covered_until = max(self._covered_until, now + length)
        # With a share of 1/10, a stall of 20 ms uses the budget of 200 ms.
        self._paid_until = max(self._paid_until, now) + int(added / self._settings.share)

    def _sample_rest(self, server: str, now: int, random: Random, *, is_first: bool) -> int:
        if is_first and not self._settings.only:
            return random.randrange(search_tuning.MAX_FIRST_REST_NS)
        rest_ends = self._resting[server]
        while rest_ends and rest_ends[0] <= now:
            heapq.heappop(rest_ends)
        # With n points resting for n intervals on average, the server has one sampled visit per interval.
        rest = random.randrange(2 * search_tuning.VISIT_INTERVAL_NS * (len(rest_ends) + 1))
        heapq.heappush(rest_ends, now + rest)
        return rest
