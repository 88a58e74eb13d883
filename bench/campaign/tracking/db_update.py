"""Updates the failure database with the results of a campaign run."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property

from msgspec.structs import replace

from ..execution.row import ResultRow
from ..grouping.examples import place_of
from ..grouping.failure_groups import FailureGroup
from ..grouping.statuses import Status
from .campaign_run import CampaignRun
from .failure_db import RETAINED_CAMPAIGNS, Example, RerunCounts, Sample, StatusEntry, TrackedFailure
from .reruns import measured, with_plan
from .resolution import Outcome, is_gone, with_failures, with_passes
from .tracker import FailureTracker, as_rarest, setting_of, stored_test


class Remembering:
    """Computes the database entries after a finished campaign run, whose failure groups are `causes`."""

    def __init__(self, night: CampaignRun, causes: Sequence[FailureGroup]) -> None:
        self._night, self._causes = night, causes
        self._name = night.directory.name
        self._recent = {each.directory for each in night.before.nights[1 - RETAINED_CAMPAIGNS :]}

    def earlier(self, cause: FailureGroup) -> list[FailureTracker]:
        """Return the trackers of the stored groups that match this one, open groups first."""
        matching = (tracker for tracker in self._night.watches if _is_seen(tracker, cause))
        return sorted(matching, key=lambda tracker: not tracker.cause.is_open)

    def seen(self, cause: FailureGroup) -> TrackedFailure:
        """Build the entry for a group that this campaign run has seen."""
        watches = self.earlier(cause)
        status = "back" if watches and cause.status == "new" else cause.status
        history = {name: mark for watch in reversed(watches) for name, mark in watch.cause.status_history.items()}
        examples, repeats, test_index = self._examples(cause, watches)
        return TrackedFailure(
            system=cause.system,
            system_name=cause.system_name,
            bug=cause.bug,
            options=cause.options,
            failed=cause.failed,
            examples=examples,
            samples=tuple(self._samples(cause, watches, test_index)),
            repeats=repeats,
            last_seen=self._name,
            status_history=self._with_mark(
                history, StatusEntry(status, cause.count, cause.repeats, self._night.tally.runs_of(cause.tests))
            ),
        )

    def absent(self) -> Iterator[tuple[FailureTracker, TrackedFailure]]:
        """Yield the stored failures that did not recur, with updated entries.

        A resolved or untested group is dropped once no retained campaign run has tested for it.
        """
        for tracker in self._night.watches:
            cause = tracker.cause
            if not cause.failed or any(_is_seen(tracker, each) for each in self._causes):
                continue
            if cause.is_open:
                cause = self._with_passes(tracker) if tracker.places else cause
                status = _status(tracker, cause)
                cause = replace(cause, status_history=self._with_mark(cause.status_history, StatusEntry(status)))
            if any(
                name in {*self._recent, self._name} and mark.status != "not tested"
                for name, mark in cause.status_history.items()
            ):
                yield tracker, cause

    @cached_property
    def _outcomes(self) -> Mapping[int, Sequence[Outcome]]:
        return self._night.outcomes()

    def _runs(self, test_indices: Sequence[int]) -> list[Outcome]:
        return [outcome for index in test_indices for outcome in self._outcomes[index]]

    def _with_passes(self, tracker: FailureTracker) -> TrackedFailure:
        """Add the passing runs to the group's samples. Each test contributes to at most one sample."""
        cause, samples, used = tracker.with_repeats(), [], set[int]()
        total_passes = cause.passes_since_seen
        for sample in cause.samples:
            indices = [index for index in tracker.looking(sample) if index not in used]
            used.update(indices)
            updated, passes = with_passes(sample, self._runs(indices))
            samples.append(updated)
            total_passes += passes
        return replace(cause, samples=tuple(samples), passes_since_seen=total_passes)

    def _with_mark(self, marks: Mapping[str, StatusEntry], mark: StatusEntry) -> dict[str, StatusEntry]:
        return {name: each for name, each in marks.items() if name in self._recent} | {self._name: mark}

    def _examples(
        self, cause: FailureGroup, watches: Sequence[FailureTracker]
    ) -> tuple[tuple[Example, ...], RerunCounts, int]:
        """Return the examples, and the rerun counts and test index of the first one.

        The example whose fault schedule fails most often comes first. An old example stays if its signature did not
        recur.
        """
        counts = [measured(self._night, row, cause) for row in cause.examples]
        best = max(range(len(counts)), key=lambda each: (counts[each][0] / (counts[each][1] or 1), counts[each][1]))
        rows = cause.examples
        rows.insert(0, rows.pop(best))
        examples = [self._example(row) for row in rows]
        seen_keys = {key for symptom, _ in self._night.tally.groups for key in symptom.keys}
        for tracker in watches:
            if tracker.cause.is_open and cause is next(each for each in self._causes if _is_seen(tracker, each)):
                unseen = (each for each in tracker.cause.examples if seen_keys.isdisjoint(tracker.keys_of(each)))
                examples += [each for each in unseen if not tracker.fails_again(each)]
        failures, runs = counts[best]
        return tuple(examples), RerunCounts(failures=failures, runs=runs), rows[0].number % len(self._night.plan.tests)

    def _example(self, row: ResultRow) -> Example:
        campaign = self._night
        directory = place_of(campaign.directory, campaign.plan, row)
        return Example(
            cause=row.cause,
            place=row.place,
            formerly=row.formerly,
            failure=row.key,
            origin=row.group_origin,
            failed_at=row.failed_at,
            name=row.name,
            sentence=row.sentence,
            test=stored_test(with_plan(campaign.plan.job_of(row).test)),
            directory=f"{self._name}/{directory.name}" if directory.is_dir() else "",
        )

    def _samples(self, cause: FailureGroup, watches: Sequence[FailureTracker], first: int) -> Iterator[Sample]:
        """Yield a sample for each test that has had this failure, starting with the test at index `first`."""
        tests = [job.test for job in self._night.plan.tests]
        symptoms = {part.group.symptom for part in cause.parts}
        samples: dict[object, Sample] = {}
        for index in sorted((each for each, count in cause.tests.items() if count), key=lambda each: each != first):
            samples.setdefault(setting_of(tests[index]), Sample(test=stored_test(tests[index])))
        samples |= dict(self._inherited(cause, watches))
        for setting, sample in (samples or {setting_of(tests[first]): Sample(test=stored_test(tests[first]))}).items():
            indices = [index for index, test in enumerate(tests) if setting_of(test) == setting]
            yield with_failures(sample, self._runs(indices), symptoms)

    def _inherited(self, cause: FailureGroup, watches: Sequence[FailureTracker]) -> Iterator[tuple[object, Sample]]:
        """Yield the stored group's samples with their settings, if a rerun reproduced its failure.

        If only new tests had the failure, the old bug may be fixed, and a rarer one may have the same signature.
        """
        for watch in watches[:1]:
            if watch.is_reproduced:
                is_split = sum(_is_seen(watch, each) for each in self._causes) > 1
                for sample in (as_rarest(watch.cause) if is_split else watch.cause).samples:
                    if (test := watch.updated(sample.test)) is not None:
                        yield setting_of(test), replace(sample, test=stored_test(test))


def _is_seen(watch: FailureTracker, cause: FailureGroup) -> bool:
    return any(watch.has(part.group.symptom) for part in cause.parts)


def _status(watch: FailureTracker, cause: TrackedFailure) -> Status:
    return "not tested" if not watch.places else "gone" if is_gone(cause) else "known" if watch.known else "not seen"
