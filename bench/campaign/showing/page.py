"""Collects the content of a campaign's page from the campaign's directory."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final
from urllib.parse import quote

from splitbrain.reports import overview as view
from splitbrain.reports.judged_run import shrinkage
from splitbrain.reports.picture import picture_of
from splitbrain.reports.times import TimeFormat
from splitbrain.reports.words import counted as number_of

from ...directories.names import REPORT, SMALLEST
from ...driving.replay_command import replay_command
from ...exits import INVALID
from ..counting.causes import Cause, Part
from ..counting.examples import place_of
from ..counting.tally import Tally
from ..remembering.memory import tone_of
from ..remembering.triage import Absent, Triage
from ..running.plan import CampaignPlan
from ..running.row import Row
from ..running.store import PAGE, read_rows
from .words import (
    TOLERATED,
    absence,
    counted,
    faults,
    is_tolerated,
    length,
    mark,
    needs,
    repeated,
    table,
    tested_sentence,
)

MOST: Final = 500
"""How many causes the page shows; the results have them all."""
PARTS: Final = 60
"""Into how many equal parts the time of the campaign is cut."""


def overview(
    directory: Path, plan: CampaignPlan, triage: Triage, spent: str, origin: str, shrinking: Callable[[Row], str]
) -> view.Overview:
    """The page of a campaign. `spent` is its length in words, and `origin` says which code ran it.

    `shrinking` says for an example why shrinking ended early or did not begin.
    """
    tally, causes = triage.tally, triage.causes[:MOST]
    cards = [(cause, _card(directory, plan, triage, cause, n, shrinking)) for n, cause in enumerate(causes, 1)]
    systems = []
    for system in dict.fromkeys((*(cause.system for cause in causes), *sorted(kind.system for kind in tally.kinds))):
        own = [(cause, card) for cause, card in cards if cause.system == system]
        grades = {kind.options: Counter[str]() for cause, _ in own for kind in cause.kinds} | tally.variants(system)
        variants = [_variant(plan, options, each, own) for options, each in grades.items()]
        tested = tested_sentence(tally.by_system[system]) if system in tally.by_system else ""
        shares = tally.assertions.get(system, ())
        systems.append(view.SystemResults(tally.name_of(system), variants, tested, tally.coverage.get(system), shares))
    tests = number_of(plan.size or tally.count, "test")
    return view.Overview(
        name=directory.name,
        extent=f"{tally.count:,} of " * (plan.size not in (None, tally.count)) + f"{tests} in {spent}",
        title="; ".join(filter(None, (triage.headline or _without_causes(tally), triage.caveat))),
        outcome=tally.outcome,
        grades=counted(tally),
        systems=systems,
        causes=[card for _, card in cards],
        more_causes=len(triage.causes) - len(causes),
        previous=triage.previous,
        absent=[_absence(directory, each) for each in triage.absent[:MOST]],
        columns=table(tally)[0],
        kinds=table(tally)[1:],
        times=_times(directory, tally.ended),
        origin=origin,
    )


def redirect_to(directory: Path) -> str:
    """A page beside the directory that leads to its page. Unlike a symbolic link, it survives in an archive."""
    target = quote(f"{directory.name}/{PAGE}")
    return (
        f'<!doctype html><meta charset="utf-8"><meta http-equiv="refresh" content="0; url={target}">\n'
        f'<title>Newest campaign</title><a href="{target}">The newest campaign</a>\n'
    )


def _without_causes(tally: Tally) -> str:
    return "No test failed" if tally.groups else "All tests passed" if tally.count else "No test has ended"


def _variant(
    plan: CampaignPlan, options: str, grades: Counter[str], cards: Sequence[tuple[Cause, view.Cause]]
) -> view.Variant:
    """The tests of a system with these options. `cards` are those of all causes of the system."""
    variants = plan.variants
    own, shared, known, failed = [], [], 0, 0
    for cause, card in cards:
        count = sum(count for kind, count in cause.kinds.items() if kind.options == options)
        known += count * cause.known
        failed += count * (cause.failed and not cause.known)
        if variants[cause.explanation.row.number % len(variants)] == options:
            own.append(card)
        elif count:
            shared.append((card, count))
    undecided = grades.total() - grades["valid"] - failed - known
    return view.Variant(options, grades["valid"], failed, known, undecided, own, shared)


def _card(
    directory: Path, plan: CampaignPlan, triage: Triage, cause: Cause, number: int, shrinking: Callable[[Row], str]
) -> view.Cause:
    shown = cause.explanation
    violation = None if shown.results is None else shown.results.violation
    unfinished = shrinking(shown.row)
    is_done = shown.is_shrunk and shown.needs is not None and not unfinished
    can_shrink = cause.failed and not is_done and not plan.job_of(shown.row).alone
    run = shown.report and shown.report.parent / (SMALLEST if shown.is_shrunk else "")

    def example(row: Row) -> view.Example:
        report = place_of(directory, plan, row) / REPORT
        return view.Example(row.seed, report.relative_to(directory).as_posix() if report.exists() else "")

    def symptom(part: Part) -> view.Symptom:
        return view.Symptom(part.group.name, part.group.count, part.explanation.sentence, example(part.explanation.row))

    return view.Cause(
        anchor=f"cause-{number}",
        name=cause.name,
        system=cause.system_name,
        options=cause.options,
        grade=shown.row.grade,
        failed=cause.failed,
        count=cause.count,
        mark=mark(triage, cause),
        tone=tone_of(triage.status(cause)),
        needs=needs(cause),
        function=shown.function,
        sentence=shown.sentence,
        facts=list(_facts(plan, triage, cause, unfinished)),
        story=shown.story,
        suspects=shown.suspects,
        clock=TimeFormat(shown.results.record.started_at if shown.results else 0, 4),
        evidence=violation.evidence if violation else (),
        picture=picture_of(shown.story, violation),
        command=shown.command,
        is_shrunk=shown.is_shrunk,
        remedy=replay_command(run, "shrink") if can_shrink and run else "",
        examples=[example(row) for row in cause.parts[0].group.examples],
        others=[symptom(part) for part in cause.parts[1:]],
    )


def _facts(plan: CampaignPlan, triage: Triage, cause: Cause, unfinished: str) -> Iterator[tuple[str, str]]:
    runs = sum(triage.tally.runs[place].count for place in cause.tests if place in triage.tally.runs)
    workloads = ", ".join(sorted({kind.workload for kind in cause.kinds}))
    chosen = "; ".join(sorted({kind.faults for kind in cause.kinds}))
    often = f"{cause.count:,} of {number_of(runs, 'run')} with the workload {workloads} and faults {chosen}"
    yield "How often", "; ".join(filter(None, (often, repeated(cause))))
    if cause.explanation.place:
        yield "Place", cause.explanation.place
    if is_tolerated(triage, cause):
        yield "Effect", TOLERATED
    if earlier := triage.earlier.get(cause.symptom):
        count, runs = earlier.frequency
        yield "Before", f"{count:,} of {number_of(runs, 'run')}, last in the campaign {earlier.last_seen}"
    if cause.failed:
        yield from filter(None, [faults(cause)])
        yield "Example", _size(plan, cause, unfinished)


def _size(plan: CampaignPlan, cause: Cause, unfinished: str) -> str:
    """How far the example was shrunk, or why it was not. `unfinished` is the reason that shrinking itself gives."""
    shown = cause.explanation
    if shown.results is not None and shown.recorded_size is not None:
        is_smaller = shown.results.size != shown.recorded_size
        size = shrinkage(shown.results.size, shown.recorded_size) if is_smaller else "It could not be made smaller"
        return f"{size}; then shrinking stopped, because {unfinished}" if unfinished else size
    if plan.job_of(shown.row).alone:
        return "Not shrunk, because a run in real time cannot be repeated exactly"
    if shown.report is None:
        return "Not shrunk, because no run was kept"
    if shown.results is None:
        return "Not shrunk, because a repeat did not fail in the same way"
    return f"Not shrunk, because {unfinished}" if unfinished else "Not shrunk"


def _absence(directory: Path, absent: Absent) -> view.Absence:
    cause, example = absent.cause, absent.cause.examples[0]
    is_kept = example.directory and (directory.parent / example.directory / REPORT).exists()
    return view.Absence(
        name=cause.full_name,
        options=cause.options,
        sentence=example.sentence,
        mark=absent.status,
        tone=tone_of(absent.status),
        evidence=" ".join(absence(absent)),
        report=quote(f"../{example.directory}/{REPORT}") if is_kept else "",
    )


def _times(directory: Path, ended: float) -> list[tuple[str, tuple[int, int, int]]]:
    """How many tests were valid, failed, and neither, in each part of the time."""
    part = ended / PARTS or 1.0
    counts = [[0, 0, 0] for _ in range(PARTS)]
    for row in read_rows(directory):
        tone = 0 if row.passed else 1 if row.exit_code == INVALID else 2
        counts[min(PARTS - 1, int(row.at / part))][tone] += 1
    return [
        (f"after {length(place * part)}: {good:,} valid, {bad:,} failed, {others:,} others", (good, bad, others))
        for place, (good, bad, others) in enumerate(counts)
    ]
