"""Finds the code location of a race, by rerunning a failed test with fewer thread suspensions.

A *stall* is one suspension of a thread, and its *site* is the code location. A run has many stalls, but typically one
matters:

    thread 1   reads x ──────── stall at site A ──────── writes x + 1
    thread 2              a whole increment of x

This stall is *overtaken*: an operation starts and completes during it. If the test still fails with stalls only at A,
and passes without stalls, A is the race location. A stall that is not overtaken is weaker evidence. Its thread may hold
a lock, so that other threads queue up and then race elsewhere.

A rerun changes the plan's `Stalls`: `only` and `spared` list the sites to use and to skip, `most` limits the number of
stalls, and `endings` are the kills that may end one. Such a kill comes KILL_LEAD_NS before the stall's planned end.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace as changed
from itertools import islice
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.operation import Operation
from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.cluster.suspension_points import NEVER, STALL
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.metrics.suspension import kills_during
from splitbrain.reports.model.failure import Failure, failure_of

from ...definition.test import Test
from ...investigation import Investigation
from ...pipeline.run import RunResult
from ...runner.replay_command import command
from ...runner.run_record import with_location
from .planning import with_stalls

NOT_OVERTAKEN: Final = (
    "no operation in the counterexample ran entirely while the thread was suspended. If that thread held a lock, "
    "the race may be between the threads that waited for it"
)


def localize_race(investigation: Investigation, on_result: Callable[[RunResult], None]) -> None:
    """Call `on_result` with each simpler run with the same failure. The last names the race location, if found."""
    result = investigation.subject
    if not _stalls(result):
        return
    localizer = _Localizer(result, investigation, on_result)

    # 1. Try the likeliest sites one by one. Doing this first makes the next rerun cheaper.
    is_localized = localizer.fails_at_one(_suspects(result), search_tuning.FIRST_SUSPECTS)

    # 2. If the other faults fail without any stall, there is no race to locate.
    if localizer.fails(_without_stalls(localizer.result)):
        return

    # 3. Get new suspects from the shortest failing prefix of the stalls. Try them alone, and then together.
    if not is_localized:
        localizer.drop_later_stalls()
        suspects = list(_last_stalls(localizer.result))
        is_localized = localizer.fails_at_one(suspects, search_tuning.LAST_SUSPECTS)
        is_localized = is_localized or localizer.fails_at_several(suspects)

    # 4. Simplify the run, and report its sites.
    if is_localized:
        localizer.drop_needless_kills()
        localizer.drop_later_stalls()
        if _is_in_window(localizer.result):
            on_result(_with_required_sites(localizer.result))
            return
        on_result(_with_required_sites(localizer.result, NOT_OVERTAKEN))

    # 5. No site was found, or its thread may only have held a lock. Look for a better one.
    racing = _find_race_behind_lock(result, _sites(_stalls(localizer.result)) if is_localized else [], investigation)
    if racing is not None:
        on_result(_with_required_sites(racing))


def likeliest_site(result: RunResult) -> str:
    """Return the site that `localize_race` would try first, or "" if no suspension can have caused the failure."""
    return next(iter(_sites(_suspects(result))), "")


class _Localizer:
    """Reruns a failure with fewer stalls. `result` is the latest run that reproduced it."""

    def __init__(self, result: RunResult, investigation: Investigation, on_result: Callable[[RunResult], None]) -> None:
        self.result = result
        self._investigation = investigation
        self._on_result = on_result
        self._passing_sites: set[str] = set()

    def fails(self, test: Test) -> bool:
        """Rerun, and adopt the run as the result if it reproduces the failure."""
        rerun = self._investigation.reproduces(test, in_race=True)
        if rerun is None:
            return False
        self.result = rerun
        self._on_result(rerun)
        return True

    def fails_at_one(self, suspects: Iterable[Effect], most: int) -> bool:
        """Try up to `most` untried sites of the suspects individually. Return whether one reproduces the failure."""
        untried = [site for site in _sites(suspects) if site not in self._passing_sites]
        for site in islice(untried, most):
            if self._fails_at([site]):
                return True
            self._passing_sites.add(site)
        return False

    def fails_at_several(self, suspects: Iterable[Effect]) -> bool:
        """Return whether the likeliest sites fail together, as a race may need two threads. Drop unneeded sites."""
        sites = _sites(suspects)[: search_tuning.EXPLAINED_SITES]
        if not self._fails_at(sites):
            return False
        for site in sites[::-1]:
            fewer = [other for other in sites if other != site]
            # Skip the empty set, and a single site that has already passed.
            if (len(fewer) > 1 or not self._passing_sites.issuperset(fewer)) and self._fails_at(fewer):
                sites = fewer
        return True

    def drop_needless_kills(self) -> None:
        """Retry without kills, so that an in-memory race is not attributed to a kill."""
        if any(any(kills_during(stall, self.result.record.effects)) for stall in _stalls(self.result)):
            self.fails(with_stalls(self.result.test, endings=()))

    def drop_later_stalls(self) -> None:
        """Bisect for the shortest failing prefix of the stalls. The run is unchanged up to the last of them."""
        stalls = _stalls(self.result)
        longest_passing, shortest_failing = 0, len(stalls)
        guesses = []
        if suspects := _suspects(self.result):  # First try the prefixes with and without the main suspect.
            index = stalls.index(suspects[0])
            guesses = [index + 1, index]
        while shortest_failing - longest_passing > 1:
            middle = (longest_passing + shortest_failing) // 2
            count = next((guess for guess in guesses if longest_passing < guess < shortest_failing), middle)
            if self.fails(with_stalls(self.result.test, most=count)):
                shortest_failing = count
            else:
                longest_passing = count

    def _fails_at(self, sites: list[str]) -> bool:
        """Rerun with stalls only at these sites, each at least half the maximum length to widen the race window."""
        stalls = self.result.plan.stalls
        assert stalls is not None
        kills_often = stalls.endings and not stalls.after_checkpoints  # A checkpoint is rare, but a sync is not.
        max_stalls = (
            search_tuning.KILLS_AT_SUSPECT * len(sites) if kills_often and _fails_after_recovery(self.result) else None
        )
        settings = {
            "only": tuple(sites),
            "most": max_stalls,
            "tried": (),
            "spared": (),
            "shortest": stalls.longest // 2,
        }
        return self.fails(with_stalls(self.result.test, **settings))


def _find_race_behind_lock(
    original: RunResult, lock_sites: Sequence[str], investigation: Investigation
) -> RunResult | None:
    """Try other seeds without the sites that may hold a lock, to find a failing stall inside the race window."""
    assert original.plan.stalls is not None
    spared = {*original.plan.stalls.spared, *lock_sites}
    latest = original
    for seed_offset in range(1, search_tuning.LOCK_SEARCH_RUNS + 1):
        excluded = tuple(sorted(spared | _blocking_sites(latest)))
        reseeded = replace(original.test, seed=original.test.seed + seed_offset)
        latest = investigation.rerun(with_stalls(reseeded, spared=excluded, only=()))
        if not investigation.is_reproduction(latest, in_race=True):
            continue
        localizer = _Localizer(latest, investigation, on_result=lambda _: None)
        overtaken = [stall for stall in _suspects(latest) if _is_overtaken(stall, _failed_operations(latest))]
        if localizer.fails_at_one(overtaken, search_tuning.FIRST_SUSPECTS):
            localizer.drop_needless_kills()
            localizer.drop_later_stalls()
            if _is_in_window(localizer.result) and not localizer.fails(_without_stalls(localizer.result)):
                return localizer.result
            spared.update(_sites(_stalls(localizer.result)))
    return None


def _is_in_window(result: RunResult) -> bool:
    """Return whether the last stall itself exposed the race: it had a kill, or was overtaken on the failure's keys."""
    stalls = _stalls(result)
    if not stalls:  # A rerun can fail without reaching any of its sites.
        return False
    last = stalls[-1]
    is_killed = any(kills_during(last, result.record.effects))
    return is_killed or _is_overtaken(last, _failed_operations(result))


def _failed_operations(result: RunResult) -> Sequence[Operation]:
    """Return the operations on the failure's keys, or all without keys. The counterexample may omit the racing one."""
    failure = failure_of(result)
    keys = [op.key for op in failure.operations] if failure else []
    return [op for op in result.history.operations if not keys or op.key in keys]


def _is_overtaken(stall: Effect, operations: Iterable[Operation]) -> bool:
    """Return whether one of the operations started and completed while the thread was suspended."""
    start, end = stall.started or 0, (stall.stopped or NEVER) - search_tuning.KILL_LEAD_NS
    return any(start <= op.invoked and (op.completed or NEVER) <= end for op in operations)


def _blocking_sites(result: RunResult) -> set[str]:
    """Return the sites where no stall was overtaken. That thread, or another suspended one, may have held a lock."""
    stalls = _stalls(result)
    operations = result.history.operations
    overtaken = {*_sites(stall for stall in stalls if _is_overtaken(stall, operations))}
    return {*_sites(stalls)} - overtaken


def _without_stalls(result: RunResult) -> Test:
    """Remove the stalls, but keep the kills that ended them, at their recorded times."""
    plan = result.plan
    begun = {effect.unit: effect.started or 0 for effect in result.record.effects}
    # `timing.chosen` lists the planned faults, and then those that were added during the run.
    kills = [fault for fault in result.timing.chosen[len(plan.faults) :] if fault.family != STALL]
    for fault in kills:
        plan = plan.with_fault(replace(fault, at=begun[fault.unit]))
    # A run with only a limited number of stalls ends soon after the last. Give the rerun the same length.
    if not result.plan.faults and result.plan.stalls and result.plan.stalls.most:
        length = (result.record.healed_at or result.record.ended_at) - result.record.started_at
        plan = replace(plan, outline=replace(plan.outline, time=length))
    return replace(result.test, plan=replace(plan, stalls=None))


def _suspects(result: RunResult) -> list[Effect]:
    """Return the stalls that may have caused the failure, the most likely first.

    A race needs an operation that starts and completes during the stall. The suspended thread is often handling another
    operation.
    """
    failure = failure_of(result)
    assert failure is not None
    if _fails_after_recovery(result) and (killed := _killed_in_writes(result, failure)):
        return killed
    spans = [(op.invoked, op.completed or failure.time) for op in failure.operations]

    def weight(stall: Effect) -> tuple[int, int]:
        start, end = stall.started or 0, stall.stopped or failure.time
        # Being overtaken or killed counts most, then lying within an operation. The later stall wins a tie.
        is_in_operation = any(first <= start and end - search_tuning.KILL_LEAD_NS <= last for first, last in spans)
        is_overtaken = any(start <= first and last <= end for first, last in spans)
        is_killed = is_in_operation and any(kills_during(stall, result.record.effects))
        return is_in_operation + 2 * (is_overtaken or is_killed), end

    return sorted((stall for stall in _stalls(result) if (stall.started or 0) < failure.time), key=weight, reverse=True)


def _killed_in_writes(result: RunResult, failure: Failure) -> list[Effect]:
    """The stalls that began during the write of a missing value, and ended in a kill."""
    findings = failure.source.details.get("findings") if isinstance(failure.source, Verdict) else None
    missing_values = (
        [finding.get("value") for finding in findings if isinstance(finding, dict)]
        if isinstance(findings, list)
        else []
    )
    operations = (op for op in result.history.operations if op.input in missing_values or op in failure.operations)
    spans = [(op.invoked, op.completed or op.invoked) for op in operations if op.input is not None]
    killed = (stall for stall in _stalls(result) if any(kills_during(stall, result.record.effects)))
    lag = search_tuning.FOLLOWER_LAG_NS
    return [effect for effect in killed if any(first <= (effect.started or 0) <= last + lag for first, last in spans)]


def _fails_after_recovery(result: RunResult) -> bool:
    failure = failure_of(result)
    return failure is not None and failure.time > (result.record.healed_at or failure.time)


def _last_stalls(result: RunResult) -> Iterator[Effect]:
    """Yield the suspects of a shortest failing prefix, the most likely first, with duplicates.

    Its last stall is needed, but perhaps only because it shifts an operation into an earlier stall.
    """
    stalls = _stalls(result)
    yield stalls[-1]
    yield from _suspects(result)
    yield from (stall for stall in reversed(stalls) if any(kills_during(stall, result.record.effects)))
    yield from reversed(stalls)


def _with_required_sites(result: RunResult, *warnings: str) -> RunResult:
    """Record the remaining suspension points as the cause in the result's plan and record, without rerunning."""
    test = with_stalls(result.test, is_blamed=True)
    assert test.plan is not None
    record = replace(with_location(result.record, len(test.plan.blamed)), command=command(test))
    record = replace(record, warnings=(*record.warnings, *warnings))
    return changed(result, test=test, plan=test.plan, record=record)


def _sites(stalls: Iterable[Effect]) -> list[str]:
    return list(dict.fromkeys(stall.place.site for stall in stalls if stall.place))


def _stalls(result: RunResult) -> list[Effect]:
    return [effect for effect in result.record.effects if effect.family == STALL]
