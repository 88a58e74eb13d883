"""Merges the failure databases of campaign runs that overlapped in time.

Suppose that `n` finds a stale read while `n-2` passes 100 runs. Those passes must not resolve the group: `n-2` never
reran its example, and may have tested other code. So an entry replaces another only if it was built with knowledge of
all the other's failures. Passes are never added up, because both campaign runs may have used the same seeds.
"""

from collections.abc import Container, Hashable

from msgspec.structs import replace

from .failure_db import RETAINED_CAMPAIGNS, FailureDatabase, StatusEntry, TrackedFailure, in_order
from .resolution import missing_passes
from .tracker import signature_of


def merge_databases(database: FailureDatabase, missed: FailureDatabase) -> FailureDatabase:
    """Add the results of the last campaign run in `missed`, which had not ended when that of `database` started."""
    *earlier, latest = database.campaign_runs
    missed_run = missed.campaign_runs[-1]
    summaries = {summary.directory: summary for summary in (*earlier, missed_run, latest)}
    recent = [*summaries][-RETAINED_CAMPAIGNS:]

    groups = [group for group in database.failure_groups if group.failed]
    for group in missed.failure_groups:
        matching = [other for other in groups if _signature_keys(other) & _signature_keys(group)]
        # An inherited group without a match has expired, or has another signature by now.
        if not group.failed or not (matching or group.last_seen == missed_run.directory):
            continue
        merged = group
        for other in matching:
            groups.remove(other)
            merged = _merge_entries(merged, other, recent)
        groups.append(merged)
    return replace(
        database,
        next_seed=max(database.next_seed, missed.next_seed),
        campaign_runs=tuple(summaries[name] for name in recent),
        failure_groups=tuple(in_order(groups)),
    )


def _merge_entries(first: TrackedFailure, second: TrackedFailure, recent: Container[str]) -> TrackedFailure:
    informed = [entry for entry, other in ((first, second), (second, first)) if _covers(entry, other, recent)]
    if informed:
        merged = min(informed, key=_distance_to_resolution)
    else:
        # These may be two bugs with one signature, so keep all open examples, and the counts of the rarer failure.
        frequent, rare = sorted((first, second), key=_distance_to_resolution)
        keys = {example.key for example in rare.examples}
        others = [example for example in frequent.examples if frequent.is_open and example.key not in keys]
        merged = replace(rare, examples=(*rare.examples, *others))

    history = dict(first.status_history)
    for name, entry in second.status_history.items():
        history[name] = max(history.get(name, entry), entry, key=_counted_runs)
    last = [*merged.status_history][-1]  # The last entry determines the group's status.
    history[last] = replace(history.pop(last), status=merged.status)
    return replace(merged, status_history=history)


def _covers(group: TrackedFailure, other: TrackedFailure, recent: Container[str]) -> bool:
    """Return whether `group` accounts for every failure that `other` records in the recent campaign runs."""
    counted = {name: _counted_runs(entry) for name, entry in group.status_history.items()}
    return _signature_keys(group) >= _signature_keys(other) and all(
        counted.get(name, 0) >= _counted_runs(entry) for name, entry in other.status_history.items() if name in recent
    )


def _counted_runs(entry: StatusEntry) -> int:
    """Return 0 if a campaign run did not see the failure, and otherwise a count that grows until it ends."""
    return (entry.runs or entry.failed_runs) + entry.failed_reruns


def _distance_to_resolution(group: TrackedFailure) -> tuple[bool, int]:
    return group.is_open, missing_passes(group)


def _signature_keys(group: TrackedFailure) -> set[Hashable]:
    return {signature_of(example, group.system, group.bug).key for example in group.examples}
