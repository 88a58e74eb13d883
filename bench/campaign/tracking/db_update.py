"""Updates the failure database with the results of a campaign run.

A group that occurred gets a new entry, with its current examples and failure counts. A stored group that did not recur
keeps its entry and collects passing runs, until resolution.py considers it resolved.

A `FailureGroup` belongs to this campaign run, and a `TrackedFailure` is a database entry. A `FailureTracker` links an
old entry to the current tests. An entry has *examples*, which are failed runs to rerun, and one *sample* of run counts
per test. It is *open* until it is resolved.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property

from msgspec.structs import replace

from ..execution.row import ResultRow
from ..grouping.examples import example_directory
from ..grouping.failure_groups import FailureGroup
from ..grouping.statuses import Status
from .campaign_run import CampaignRun
from .failure_db import RETAINED_CAMPAIGNS, Example, RerunCounts, Sample, StatusEntry, TrackedFailure
from .reruns import measured_counts, with_plan
from .resolution import Outcome, is_resolved, with_failures, with_passes
from .tracker import FailureTracker, as_rarest, equivalence_key, stored_test


class DatabaseUpdate:
    """Computes the database entries after a finished campaign run, whose failure groups are `failure_groups`."""

    def __init__(self, campaign_run: CampaignRun, failure_groups: Sequence[FailureGroup]) -> None:
        self._campaign_run = campaign_run
        self._failure_groups = failure_groups
        self._name = campaign_run.directory.name
        # The earlier campaign runs that stay in the history. This one takes the remaining place.
        self._recent = {each.directory for each in campaign_run.earlier_db.campaign_runs[1 - RETAINED_CAMPAIGNS :]}

    def matching_trackers(self, group: FailureGroup) -> list[FailureTracker]:
        """Return the trackers of the stored groups that match this one, open groups first."""
        matching = (tracker for tracker in self._campaign_run.trackers if _is_seen(tracker, group))
        return sorted(matching, key=lambda tracker: not tracker.tracked.is_open)

    def entry_for(self, group: FailureGroup) -> TrackedFailure:
        """Build the entry for a group that this campaign run has seen."""
        trackers = self.matching_trackers(group)
        # A group is "new" unless it matches an open entry. If it still has a tracker, that entry was resolved.
        status = "back" if trackers and group.status == "new" else group.status
        history = {
            name: entry for tracker in reversed(trackers) for name, entry in tracker.tracked.status_history.items()
        }
        examples, reruns, test_index = self._examples(group, trackers)
        return TrackedFailure(
            system=group.system,
            system_name=group.system_name,
            bug=group.bug,
            options=group.options,
            failed=group.failed,
            examples=examples,
            samples=tuple(self._samples(group, trackers, test_index)),
            rerun_counts=reruns,
            last_seen=self._name,
            status_history=self._with_status(
                history,
                StatusEntry(status, group.count, group.rerun_count, self._campaign_run.tally.runs_of(group.tests)),
            ),
        )

    def unseen_entries(self) -> Iterator[tuple[FailureTracker, TrackedFailure]]:
        """Yield the stored failures that did not recur, with updated entries.

        A resolved or untested group is dropped once no retained campaign run has tested for it.
        """
        for tracker in self._campaign_run.trackers:
            group = tracker.tracked
            if not group.failed or any(_is_seen(tracker, each) for each in self._failure_groups):
                continue
            if group.is_open:
                group = self._with_passes(tracker) if tracker.test_indices else group
                status = _status(tracker, group)
                group = replace(group, status_history=self._with_status(group.status_history, StatusEntry(status)))
            tested_in = {name for name, entry in group.status_history.items() if entry.status != "not tested"}
            if tested_in & {*self._recent, self._name}:
                yield tracker, group

    @cached_property
    def _outcomes(self) -> Mapping[int, Sequence[Outcome]]:
        return self._campaign_run.outcomes()

    def _runs(self, test_indices: Sequence[int]) -> list[Outcome]:
        return [outcome for index in test_indices for outcome in self._outcomes[index]]

    def _with_passes(self, tracker: FailureTracker) -> TrackedFailure:
        """Add the passing runs to the group's samples. Each test contributes to at most one sample."""
        group = tracker.with_reruns()
        samples = []
        used: set[int] = set()
        total_passes = group.passes_since_seen
        for sample in group.samples:
            indices = [index for index in tracker.equivalent_tests(sample) if index not in used]
            used.update(indices)
            updated, passes = with_passes(sample, self._runs(indices))
            samples.append(updated)
            total_passes += passes
        return replace(group, samples=tuple(samples), passes_since_seen=total_passes)

    def _with_status(self, entries: Mapping[str, StatusEntry], entry: StatusEntry) -> dict[str, StatusEntry]:
        return {name: each for name, each in entries.items() if name in self._recent} | {self._name: entry}

    def _examples(
        self, group: FailureGroup, trackers: Sequence[FailureTracker]
    ) -> tuple[tuple[Example, ...], RerunCounts, int]:
        """Return the examples, and the rerun counts and test index of the first one.

        The example whose fault schedule fails most often comes first. An old example stays if its signature did not
        recur.
        """
        counts = [measured_counts(self._campaign_run, row, group) for row in group.examples]
        rates = [(failures / (runs or 1), runs) for failures, runs in counts]
        best = rates.index(max(rates))
        rows = group.examples
        rows.insert(0, rows.pop(best))
        examples = [self._example(row) for row in rows]
        seen_keys = {key for signature, _ in self._campaign_run.tally.buckets for key in signature.keys}
        for tracker in trackers:
            # If a stored group matches several current groups, only the first inherits its examples.
            first_match = next(other for other in self._failure_groups if _is_seen(tracker, other))
            if tracker.tracked.is_open and group is first_match:
                unseen = (each for each in tracker.tracked.examples if seen_keys.isdisjoint(tracker.keys_of(each)))
                examples += [each for each in unseen if not tracker.has_reproduced(each)]

        failures, runs = counts[best]
        return (
            tuple(examples),
            RerunCounts(failures=failures, runs=runs),
            rows[0].number % len(self._campaign_run.plan.tests),
        )

    def _example(self, row: ResultRow) -> Example:
        campaign = self._campaign_run
        directory = example_directory(campaign.directory, campaign.plan, row)
        return Example(
            cause=row.cause,
            crash_points=row.crash_points,
            formerly=row.formerly,
            failure=row.key,
            origin=row.group_origin,
            failed_at=row.failed_at,
            name=row.name,
            sentence=row.sentence,
            test=stored_test(with_plan(campaign.plan.job_of(row).test)),
            directory=f"{self._name}/{directory.name}" if directory.is_dir() else "",
        )

    def _samples(self, group: FailureGroup, trackers: Sequence[FailureTracker], first: int) -> Iterator[Sample]:
        """Yield a sample for each test that has had this failure, starting with the test at index `first`."""
        tests = [job.test for job in self._campaign_run.plan.tests]
        signatures = {part.bucket.signature for part in group.parts}
        samples: dict[object, Sample] = {}
        failed_tests = [index for index, count in group.tests.items() if count]
        failed_tests.sort(key=lambda index: index != first)
        for index in failed_tests:
            samples.setdefault(equivalence_key(tests[index]), Sample(test=stored_test(tests[index])))
        samples |= dict(self._inherited_samples(group, trackers))
        if not samples:  # Only reruns failed.
            samples[equivalence_key(tests[first])] = Sample(test=stored_test(tests[first]))

        for setting, sample in samples.items():
            indices = [index for index, test in enumerate(tests) if equivalence_key(test) == setting]
            yield with_failures(sample, self._runs(indices), signatures)

    def _inherited_samples(
        self, group: FailureGroup, trackers: Sequence[FailureTracker]
    ) -> Iterator[tuple[object, Sample]]:
        """Yield the stored group's samples with their settings, if a rerun reproduced its failure.

        If only new tests had the failure, the old bug may be fixed, and a rarer one may have the same signature.
        """
        if not trackers or not trackers[0].is_reproduced:
            return
        tracker = trackers[0]
        # If the stored group now matches several groups, its failures cannot be attributed, so assume only one.
        is_split = sum(_is_seen(tracker, other) for other in self._failure_groups) > 1
        stored = as_rarest(tracker.tracked) if is_split else tracker.tracked
        for sample in stored.samples:
            if (test := tracker.adapted_test(sample.test)) is not None:
                yield equivalence_key(test), replace(sample, test=stored_test(test))


def _is_seen(tracker: FailureTracker, group: FailureGroup) -> bool:
    return any(tracker.has(part.bucket.signature) for part in group.parts)


def _status(tracker: FailureTracker, group: TrackedFailure) -> Status:
    if not tracker.test_indices:
        return "not tested"
    if is_resolved(group):
        return "gone"
    return "known" if tracker.known else "not seen"
