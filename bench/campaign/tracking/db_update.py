"""Updates the remembered causes with the runs of a campaign."""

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
    """A campaign that has ended, with the `causes` that it has seen."""

    def __init__(self, night: CampaignRun, causes: Sequence[FailureGroup]) -> None:
        self._night, self._causes = night, causes
        self._name = night.directory.name
        self._recent = {each.directory for each in night.before.nights[1 - RETAINED_CAMPAIGNS :]}

    def earlier(self, cause: FailureGroup) -> list[FailureTracker]:
        """The remembered causes that have come again as this one, open ones first."""
        found = (watch for watch in self._night.watches if _is_seen(watch, cause))
        return sorted(found, key=lambda watch: not watch.cause.is_open)

    def seen(self, cause: FailureGroup) -> TrackedFailure:
        """A cause of this campaign."""
        watches = self.earlier(cause)
        status = "back" if watches and cause.status == "new" else cause.status
        marks = {name: mark for watch in reversed(watches) for name, mark in watch.cause.status_history.items()}
        examples, repeats, place = self._examples(cause, watches)
        return TrackedFailure(
            system=cause.system,
            system_name=cause.system_name,
            bug=cause.bug,
            options=cause.options,
            failed=cause.failed,
            examples=examples,
            samples=tuple(self._samples(cause, watches, place)),
            repeats=repeats,
            last_seen=self._name,
            status_history=self._with_mark(
                marks, StatusEntry(status, cause.count, cause.repeats, self._night.tally.runs_of(cause.tests))
            ),
        )

    def absent(self) -> Iterator[tuple[FailureTracker, TrackedFailure]]:
        """The remembered failures that this campaign has not seen.

        A cause that is gone or not tested is forgotten when no recent campaign has looked for it.
        """
        for watch in self._night.watches:
            cause = watch.cause
            if not cause.failed or any(_is_seen(watch, each) for each in self._causes):
                continue
            if cause.is_open:
                cause = self._with_passes(watch) if watch.places else cause
                status = _status(watch, cause)
                cause = replace(cause, status_history=self._with_mark(cause.status_history, StatusEntry(status)))
            if any(
                name in {*self._recent, self._name} and mark.status != "not tested"
                for name, mark in cause.status_history.items()
            ):
                yield watch, cause

    @cached_property
    def _outcomes(self) -> Mapping[int, Sequence[Outcome]]:
        return self._night.outcomes()

    def _runs(self, places: Sequence[int]) -> list[Outcome]:
        return [outcome for place in places for outcome in self._outcomes[place]]

    def _with_passes(self, watch: FailureTracker) -> TrackedFailure:
        """The runs of a test count for one sample only."""
        cause, samples, used = watch.with_repeats(), [], set[int]()
        looked = cause.passes_since_seen
        for sample in cause.samples:
            places = [place for place in watch.looking(sample) if place not in used]
            used.update(places)
            added, passes = with_passes(sample, self._runs(places))
            samples.append(added)
            looked += passes
        return replace(cause, samples=tuple(samples), passes_since_seen=looked)

    def _with_mark(self, marks: Mapping[str, StatusEntry], mark: StatusEntry) -> dict[str, StatusEntry]:
        return {name: each for name, each in marks.items() if name in self._recent} | {self._name: mark}

    def _examples(
        self, cause: FailureGroup, watches: Sequence[FailureTracker]
    ) -> tuple[tuple[Example, ...], RerunCounts, int]:
        """The examples, the measurement of the first, and the place of its test.

        The first is the one whose plan fails most often. An old example stays if its symptom was not seen today.
        """
        counts = [measured(self._night, row, cause) for row in cause.examples]
        best = max(range(len(counts)), key=lambda each: (counts[each][0] / (counts[each][1] or 1), counts[each][1]))
        rows = cause.examples
        rows.insert(0, rows.pop(best))
        examples = [self._example(row) for row in rows]
        today = {key for symptom, _ in self._night.tally.groups for key in symptom.keys}
        for watch in watches:
            if watch.cause.is_open and cause is next(each for each in self._causes if _is_seen(watch, each)):
                unseen = (each for each in watch.cause.examples if today.isdisjoint(watch.keys_of(each)))
                examples += [each for each in unseen if not watch.fails_again(each)]
        failures, runs = counts[best]
        return tuple(examples), RerunCounts(failures=failures, runs=runs), rows[0].number % len(self._night.plan.tests)

    def _example(self, row: ResultRow) -> Example:
        night = self._night
        where = place_of(night.directory, night.plan, row)
        return Example(
            cause=row.cause,
            place=row.place,
            formerly=row.formerly,
            failure=row.key,
            origin=row.group_origin,
            failed_at=row.failed_at,
            name=row.name,
            sentence=row.sentence,
            test=stored_test(with_plan(night.plan.job_of(row).test)),
            directory=f"{self._name}/{where.name}" if where.is_dir() else "",
        )

    def _samples(self, cause: FailureGroup, watches: Sequence[FailureTracker], first: int) -> Iterator[Sample]:
        """A sample for each test that has had the cause, beginning with the test at the place `first`."""
        tests = [job.test for job in self._night.plan.tests]
        symptoms = {part.group.symptom for part in cause.parts}
        samples: dict[object, Sample] = {}
        for place in sorted((each for each, count in cause.tests.items() if count), key=lambda each: each != first):
            samples.setdefault(setting_of(tests[place]), Sample(test=stored_test(tests[place])))
        samples |= dict(self._inherited(cause, watches))
        for setting, sample in (samples or {setting_of(tests[first]): Sample(test=stored_test(tests[first]))}).items():
            places = [place for place, test in enumerate(tests) if setting_of(test) == setting]
            yield with_failures(sample, self._runs(places), symptoms)

    def _inherited(self, cause: FailureGroup, watches: Sequence[FailureTracker]) -> Iterator[tuple[object, Sample]]:
        """The samples of the earlier cause, by their settings, if its examples show that it is the same bug.

        If only the tests have seen it, one bug may be fixed, and a rarer one may have the same symptom.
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
