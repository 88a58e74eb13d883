"""The progress and the summary of a campaign, as text for the terminal."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from splitbrain.reports.formatting.labels import fault_name, group_name, status_name, verdict_label, verdict_name
from splitbrain.reports.formatting.text import pluralize as number_of
from splitbrain.reports.formatting.text import sanitize_text
from splitbrain.reports.metrics.crash_points import SiteCoverage
from splitbrain.reports.model.assertions import Share, shares_sentence
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.reports.terminal.line import Line, Tone
from splitbrain.reports.terminal.verbose import TONES

from ...exit_codes import INVALID
from ...runner.replay_command import replay_command
from ..execution.row import RerunRow
from ..grouping.failure_groups import FailureGroup
from ..grouping.tally import SignatureBucket, Tally
from ..tracking.failure_db import tone_of
from ..tracking.resolution import missing_passes
from ..tracking.triage import Triage, UnseenFailure
from .totals_table import totals_table

MOST: Final = 20
"""The maximum number of failure groups in the terminal. The HTML report lists more."""
NO_FAILOVER: Final = (
    "no failover was tested, although faults hit the leader: try more seeds, and check that the system can fail over"
)


def counted(tally: Tally) -> str:
    """Format the number of runs with each verdict."""
    return _counted(tally.grades) or "no run has finished yet"


def _counted(grades: Counter[str]) -> str:
    return ", ".join(f"{count:,} {grade}" for grade, count in sorted(_by_verdict(grades).items()))


def _by_verdict(grades: Counter[str]) -> Counter[str]:
    """The counts by display name, which all inconclusive grades share."""
    return sum((Counter({verdict_name(grade): count}) for grade, count in grades.items()), Counter())


def progress(tally: Tally, done: int, size: int | None, seconds: float, left: float | None) -> str:
    """Format the progress line. This session finished `done` runs in `seconds`, and has `left` seconds remaining."""
    rate = done / seconds if seconds > 0 else 0.0
    if left is None and size is not None and rate:
        left = (size - tally.count) / rate
    of = "" if size is None else f" of {size:,}"
    ends = "" if left is None else f"; {length(left)} left"
    if not done:
        return f"{tally.count:,}{of} runs finished{_clock(seconds, left)}"
    return f"{tally.count:,}{of} runs, {rate:.{0 if rate >= 10 else 1}f} per second{ends}; {counted(tally)}"


def repeating_progress(done: int, size: int, seconds: float, left: float | None) -> str:
    """Format the progress line for reruns."""
    return f"rerunning earlier failures, {done:,} of {size:,} runs done{_clock(seconds, left)}"


def keeping_progress(done: int, size: int, seconds: float, left: float | None, *, shrinks: bool) -> str:
    """Format the progress line for saving and shrinking examples."""
    work = "shrinking and saving" if shrinks else "saving"
    return f"all runs finished; {work} examples, {done} of {size} done{_clock(seconds, left)}"


def time_spent(seconds: float, keeping: float, *, shrinks: bool = True) -> str:
    """The length of a campaign, such as `2 min, including 40 s of shrinking`."""
    whole = f"{seconds:.1f} s" if seconds < 10 else length(seconds)
    work = "shrinking" if shrinks else "saving runs"
    return f"{whole}, including {keeping:.0f} s of {work}" if keeping >= 1 else whole


def length(seconds: float) -> str:
    """Format a rounded duration, such as `4 min`."""
    for size, name in ((3600, "h"), (60, "min")):
        if seconds >= 2 * size:
            return f"{seconds / size:.0f} {name}"
    return f"{max(0, seconds):.0f} s"


def cause_lines(group: SignatureBucket) -> list[Line]:
    """Announce the first occurrence of a failure signature. Inconclusive runs are not announced."""
    if group.is_inconclusive:
        return []
    row = group.examples[0]
    is_repeat = isinstance(row, RerunRow)
    labels = (("known", group.known), ("still there", group.is_old), ("new", group.new and not is_repeat))
    mark = next((word for word, applies in labels if applies), "found")
    seed = f"seed {row.seed}, rerun" if is_repeat else f"seed {row.seed}"
    text = (
        f"{mark}: {verdict_label(row.grade)} {sanitize_text(group.system_name)}: "
        f"{sanitize_text(group_name(group.name))} ({seed})"
    )
    return [Line(text, "dim" if group.known else TONES.get(row.grade, "unsure"))]


def table(tally: Tally) -> list[tuple[str, ...]]:
    """Return a header row, followed by the verdict counts of each configuration."""
    rows = [(*tally.headings, *tally.columns)]
    for kind, grades in sorted(tally.kinds.items()):
        names = (name or "-" for name in kind._replace(system=tally.name_of(kind.system))[: len(tally.headings)])
        counts = _by_verdict(grades)
        rows.append((*names, *(f"{counts[verdict]:,}" if counts[verdict] else "-" for verdict in tally.columns)))
    return rows


def summary(triage: Triage) -> Iterator[Line]:
    """Yield the verbose summary: the table, the totals, and each failure group with its reproduction command."""
    tally = triage.tally
    rows = table(tally)
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for index, row in enumerate(rows):
        cells = (
            sanitize_text(cell).ljust(width) if column < len(tally.headings) else cell.rjust(width)
            for column, (cell, width) in enumerate(zip(row, widths, strict=True))
        )
        yield Line("  ".join(cells).rstrip(), "dim" if index == 0 else "plain")
    yield Line("")
    yield from totals(tally, verbose=True)
    yield from _causes(triage, _cause)


def digest(triage: Triage) -> Iterator[Line]:
    """Yield the default summary: totals, warnings, and each failure group with the command that opens it."""
    tally = triage.tally
    yield from totals_table(tally)
    for system in sorted({kind.system for kind in tally.kinds}):
        if len(variants := tally.variants(system)) > 1:
            for options, grades in variants.items():
                yield Line(
                    f"{sanitize_text(tally.name_of(system))} with {sanitize_text(options) or 'no options'}: "
                    f"{_counted(grades)}"
                )
    yield from totals(tally)
    yield from _causes(triage, _brief_cause)
    yield Line("")


def last_line(tally: Tally, seconds: float, *, interrupted: bool) -> Line:
    """The outcome of many tests, such as `680 passed, 2 failed in 20 s`."""
    has_passed = tally.count and not any(tally.codes) and not interrupted
    tone: Tone = "bad" if tally.failures else "good" if has_passed else "unsure"
    ending = "; the search was interrupted" if interrupted else ""
    return Line(f"{tally.outcome} in {time_spent(seconds, 0.0)}{ending}", tone, verdict=True)


def verdict_line(triage: Triage, spent: str) -> Line:
    """The outcome of a campaign, such as `1 new failure group, 1 known: 680 passed, 2 failed, 4 known in 20 s`."""
    text = ": ".join(filter(None, (triage.headline, f"{triage.tally.outcome} in {spent}")))
    is_doubtful = triage.exit_code or triage.shortfall
    tone: Tone = "bad" if triage.exit_code == INVALID else "unsure" if is_doubtful else "good"
    return Line("; ".join(filter(None, (text, triage.caveat))), tone, verdict=True)


def listed_causes(triage: Triage) -> list[FailureGroup]:
    """The groups to show. Inconclusive runs are only counted, unless there are too many for the campaign to pass."""
    return [cause for cause in triage.causes if triage.objection or not cause.is_inconclusive]


def _causes(triage: Triage, lines_of: Callable[[FailureGroup, str], Iterator[Line]]) -> Iterator[Line]:
    causes = listed_causes(triage)
    for cause in causes[:MOST]:
        yield Line("")
        yield from lines_of(cause, mark(triage, cause))
    if len(causes) > MOST:
        yield Line("")
        yield Line(f"… and {len(causes) - MOST:,} more failure groups in the report", "dim")
    for each in triage.absent[:MOST]:
        yield Line("")
        yield Line(f"{status_name(each.status)}: {sanitize_text(each.cause.full_name)}", tone_of(each.status))
        yield from (Line(f"  with {sanitize_text(each.cause.options)}", "dim"),) if each.cause.options else ()
        yield from (Line(f"  {sanitize_text(sentence, 1_000)}") for sentence in absence(each))


def tested_sentence(tested: RunCounts) -> str:
    """Format the summed run counters of one system."""
    phrase = tested.phrase + (f"; faults with an effect: {tested.families}" if tested.episodes else "")
    return f"{NO_FAILOVER}; {phrase}" if tested.failover_missed else phrase


def totals(tally: Tally, *, verbose: bool = False) -> Iterator[Line]:
    """For each system, its warnings, and the assertions and branches not reached. `verbose` adds all counts."""

    def name(system: str) -> str:
        return sanitize_text(tally.name_of(system))

    with_failover_caveat = {each.system for each in tally.caveats.listed() if each.code == "no-failover"}
    for system, tested in sorted(tally.by_system.items()):
        if verbose:
            yield Line(f"{name(system)}: {tested_sentence(tested)}", "unsure" if tested.failover_missed else "plain")
        elif tested.failover_missed and system not in with_failover_caveat:
            yield Line(f"{name(system)}: {NO_FAILOVER}", "unsure")
    for system, efforts in sorted(tally.efforts.items()):
        if system in tally.sites or (verbose and efforts.runs.keys() != {"drawn"}):
            yield Line(f"{name(system)}: {efforts.sentence(tally.sites.get(system, SiteCoverage()))}")
    for system, sites in sorted(tally.sites.items()):
        if verbose and sites.tried:
            yield Line(f"{name(system)}: {sites.sentence}")
            yield from (Line(f"  {sanitize_text(row, 1_000)}", "dim") for row in sites.rows())
    for system, (runs, example) in sorted(tally.warned.items()):
        others = f" ({number_of(runs - 1, 'other passing run')} also had warnings)" if runs > 1 else ""
        for text in example.other_warnings:
            yield Line(f"warning: {name(system)}, seed {example.seed}: {sanitize_text(text, 1_000)}{others}", "unsure")
    yield from (Line(text, "unsure") for text in tally.caveat_sentences)
    yield from excuse_lines(tally)
    for system, shares in tally.assertions.items():
        yield from _share_lines(tally.name_of(system), shares)
    for system, branches in tally.coverage.items():
        yield Line("")
        yield Line(f"Coverage of {name(system)}: {branches.sentence}", "strong")
        for each in branches.unreached:
            yield Line(f"  {sanitize_text(each.file, 1_000)}:{each.line}  {sanitize_text(each.sentence)}")


def excuse_lines(tally: Tally) -> Iterator[Line]:
    """Yield the ignored failures. Even `-q` prints them."""
    for (system, _), (seed, text) in sorted(tally.excuses.items()):
        yield Line(f"{sanitize_text(tally.name_of(system))}, seed {seed}: {text}", "unsure", verdict=True)


def _share_lines(system: str, shares: Sequence[Share]) -> Iterator[Line]:
    yield Line("")
    yield Line(f"Assertions in {sanitize_text(system)}: {shares_sentence(shares)}", "strong")
    width = max(len(share.words) for share in shares)
    for share in shares:
        where = f" ({share.location})" if share.location else ""
        text = f"  {share.words:{width}}  {share.kind:9}  {share.message}{where}"
        yield Line(sanitize_text(text, 1_000), "plain" if share.met else "unsure")


def mark(triage: Triage, cause: FailureGroup) -> str:
    """Return a group's status label, such as `new`. In a campaign's first run, only known groups have one."""
    if cause.known or (triage.previous and cause.failed):
        return status_name(triage.status(cause))
    return "" if not triage.previous else "new" if cause.new else "still there"


def is_tolerated(triage: Triage, cause: FailureGroup) -> bool:
    """Return whether the group consists of inconclusive runs within the campaign's limit."""
    return cause.is_inconclusive and not (cause.known or triage.caveat)


def counted_name(cause: FailureGroup) -> str:
    """Return a title such as `3 × raft: stale read`. A group seen only in reruns has no count."""
    return f"{cause.count:,} × {cause.full_name}" if cause.count else cause.full_name


def repeated(cause: FailureGroup) -> str:
    """Describe how many reruns reproduced the failure. Return "" if none did."""
    return f"{number_of(cause.repeats, 'rerun')} of earlier examples reproduced it" if cause.repeats else ""


def needs(cause: FailureGroup) -> str:
    """The faults that the shrunk run needs, such as `2 × kill, partition`; "" if that is not known."""
    return fault_list(cause.explanation.needs)


def fault_list(needed: tuple[str, ...] | None) -> str:
    """Such as `2 × kill, partition` or `none`; "" for None."""
    counts = sorted(Counter(map(fault_name, needed or ())).items())
    listed = ", ".join(family if count == 1 else f"{count} × {family}" for family, count in counts)
    return "none" if needed == () else listed


def faults(cause: FailureGroup) -> tuple[str, str] | None:
    """Return a label and the required faults, or else the faults common to all the group's runs, or else None."""
    if needs(cause):
        return "Required faults", needs(cause)
    if not cause.failed or not cause.families:
        return None
    label = "Faults in its run" if cause.count + cause.repeats == 1 else "Faults in all its runs"
    return label, ", ".join(sorted(cause.families))


def absence(absent: UnseenFailure) -> Iterator[str]:
    """Explain why a tracked failure that did not recur is resolved or still open."""
    cause = absent.cause
    failures, runs = cause.frequency
    yield f"Seen in {failures:,} of {number_of(runs, 'run')}, most recently in campaign {cause.last_seen}."
    if absent.status == "not tested":
        yield f"This campaign does not test {cause.system_name}{f' with the bug {cause.bug}' if cause.bug else ''}."
        return
    yield from _repeated_examples([row for row in absent.repeats if row.repeats == "example"])
    if cause.repeats.failures and cause.repeats.passes:
        before = f"{cause.repeats.failures:,} of {number_of(cause.repeats.runs, 'run')}"
        yield f"With other seeds, its faults failed in {before} before, and in 0 of {cause.repeats.passes:,} since."
    passed = f"Since then, {number_of(cause.passes_since_seen, 'relevant run')} passed"
    if absent.status == "gone":
        yield f"{passed}."
    else:
        yield f"{passed}; up to {missing_passes(cause):,} more must pass before it counts as resolved."
    if absent.status == "not seen":
        yield f'To let the campaign pass until then, add "{cause.full_name}" to `known` in the campaign file.'


def _repeated_examples(rows: Sequence[RerunRow]) -> Iterator[str]:
    for row in rows:
        if row.exit_code == INVALID:
            yield f"Its example with seed {row.seed} now fails differently: {group_name(row.name)}."
        elif not row.passed:
            yield f"Its example with seed {row.seed} now has no verdict ({verdict_name(row.grade)}): {row.sentence}."
        elif not row.has_looked:
            yield f"Its example with seed {row.seed} no longer reaches the location of the failure."
    if passed := sum(row.has_looked for row in rows):
        many = "Its" if passed == len(rows) else f"{passed} of its"
        yield "Its example now passes." if len(rows) == 1 else f"{many} {len(rows)} examples now pass."


def _brief_cause(cause: FailureGroup, label: str) -> Iterator[Line]:
    """Yield a line such as `new  3 × paxos: lost write (bug lazy-disk); required faults: kill`, and a command."""
    example = cause.explanation
    prefix = f"{label}  " if label else ""
    indent = " " * max(2, len(prefix))
    text = sanitize_text(counted_name(cause), 400)
    if cause.options:
        text += f" ({sanitize_text(cause.options)})"
    if example.needs is not None:
        text += f"; required faults: {needs(cause)}"
    yield Line(prefix + text, "dim" if cause.known else TONES.get(example.row.grade, "unsure"))
    if not cause.failed or example.report is None:
        yield Line(f"{indent}seed {example.row.seed}: {sanitize_text(example.sentence, 1_000)}")
    if example.place:
        yield Line(f"{indent}location: {sanitize_text(example.place, 1_000)}")
    command = example.command if example.report is None else replay_command(example.report.parent, "show")
    yield Line(indent + command, "command")


def _cause(cause: FailureGroup, label: str) -> Iterator[Line]:
    shown = cause.explanation
    tone: Tone = "dim" if cause.known else TONES.get(shown.row.grade, "unsure")
    yield Line(", ".join(filter(None, (sanitize_text(counted_name(cause), 400), label))), tone)
    if cause.options:
        yield Line(f"  with {sanitize_text(cause.options)}", "dim")
    if cause.repeats:
        yield Line(f"  {repeated(cause)}", "dim")
    if cause.other_names:
        yield Line(f"  also seen as {sanitize_text('; '.join(cause.other_names))}", "dim")
    if shown.sentence:
        yield Line(
            f"  seed {shown.row.seed}{', shrunk' if shown.is_shrunk else ''}: {sanitize_text(shown.sentence, 1_000)}"
        )
    if shown.place:
        yield Line(f"  location: {sanitize_text(shown.place, 1_000)}")
    if shown.needs is not None:
        yield Line(f"  required faults: {needs(cause)}")
    yield Line(f"  {shown.command}", "command")


def _clock(seconds: float, left: float | None) -> str:
    ends = "" if left is None else f", {length(left)} left" if left > 0 else ", past the time limit"
    return f"; {seconds // 60:.0f}:{int(seconds % 60):02} elapsed{ends} (Ctrl-C keeps the results)"
