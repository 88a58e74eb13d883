"""The progress and the summary of a campaign, as text for the terminal.

The other output formats reuse these sentences. A `Tally` has the counts so far, with one *bucket* of runs per failure
signature. A `Triage` is the final result: failure groups with their statuses, and the *absent* groups, which are
earlier failures that did not recur. A `Line` has a *tone*, which selects its colour. `verdict=True` prints it even with
`-q`.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from splitbrain.nemesis.fault import Effect
from splitbrain.reports.formatting.labels import group_name, status_name, verdict_label, verdict_name
from splitbrain.reports.formatting.text import pluralize as number_of
from splitbrain.reports.formatting.text import sanitize_text
from splitbrain.reports.model.assertions import Share, shares_sentence
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.reports.terminal.line import TONES, Line, Tone
from splitbrain.reports.trace.fault_fields import fault_label

from ...exit_codes import INVALID
from ...runner.replay_command import replay_command
from ..execution.row import RerunRow
from ..grouping.failure_groups import FailureGroup
from ..grouping.tally import SignatureBucket, Tally
from ..tracking.failure_db import tone_of
from ..tracking.resolution import missing_passes
from ..tracking.triage import Triage, UnseenFailure
from .search_coverage import coverage_sentences
from .totals_table import totals_table

MAX_GROUPS: Final = 20
"""The maximum number of failure groups in the terminal. The HTML report lists more."""
NO_FAILOVER: Final = (
    "no failover was tested, although faults hit the leader: try more seeds, and check that the system can fail over"
)


def format_verdict_counts(tally: Tally) -> str:
    """Format the number of runs with each verdict."""
    return _format_counts(tally.grades) or "no run has finished yet"


def _format_counts(grades: Counter[str]) -> str:
    return ", ".join(f"{count:,} {grade}" for grade, count in sorted(_by_verdict(grades).items()))


def _by_verdict(grades: Counter[str]) -> Counter[str]:
    """The counts by display name, which all inconclusive grades share."""
    return sum((Counter({verdict_name(grade): count}) for grade, count in grades.items()), Counter())


def progress(tally: Tally, done: int, size: int | None, seconds: float, left: float | None) -> str:
    """Format the progress line. This session finished `done` runs in `seconds`, and has `left` seconds remaining."""
    rate = done / seconds if seconds > 0 else 0.0
    if left is None and size is not None and rate:
        left = (size - tally.count) / rate
    total = "" if size is None else f" of {size:,}"
    remaining = "" if left is None else f"; {rounded_duration(left)} left"
    if not done:
        return f"{tally.count:,}{total} runs finished{_clock(seconds, left)}"
    speed = f"{rate:.{0 if rate >= 10 else 1}f} per second" if rate >= 1 else f"{rounded_duration(1 / rate)} each"
    return f"{tally.count:,}{total} runs, {speed}{remaining}; {format_verdict_counts(tally)}"


def step_progress(step: str, done: int, size: int, seconds: float, left: float | None) -> str:
    """Format the progress line of a step before or after the tests, such as "rerunning earlier failures"."""
    return f"{step}, {done:,} of {size:,} done{_clock(seconds, left)}"


def time_spent(seconds: float, saving_seconds: float) -> str:
    """The length of a campaign, such as `2 min, including 40 s of analysis`."""
    whole = f"{seconds:.1f} s" if seconds < 10 else rounded_duration(seconds)
    return f"{whole}, including {saving_seconds:.0f} s of analysis" if saving_seconds >= 1 else whole


def rounded_duration(seconds: float) -> str:
    """Format a rounded duration, such as `4 min`."""
    for size, name in ((3600, "h"), (60, "min")):
        if seconds >= 2 * size:
            return f"{seconds / size:.0f} {name}"
    return f"{max(0, seconds):.0f} s"


def first_occurrence_lines(bucket: SignatureBucket) -> list[Line]:
    """Announce the first occurrence of a failure signature. Inconclusive runs are not announced."""
    if bucket.is_inconclusive:
        return []
    row = bucket.examples[0]
    is_rerun = isinstance(row, RerunRow)
    labels = (("known", bucket.known), ("still there", bucket.is_old), ("new", bucket.new and not is_rerun))
    status = next((word for word, applies in labels if applies), "found")
    seed = f"seed {row.seed}, rerun" if is_rerun else row.seed_label
    text = (
        f"{status}: {verdict_label(row.grade)} {sanitize_text(bucket.system_name)}: "
        f"{sanitize_text(group_name(bucket.name))} ({seed})"
    )
    return [Line(text, "dim" if bucket.known else TONES.get(row.grade, "unsure"))]


def table(tally: Tally) -> list[tuple[str, ...]]:
    """Return a header row, followed by the verdict counts of each configuration."""
    rows = [(*tally.headings, *tally.columns)]
    for kind, grades in sorted(tally.configurations.items()):
        names = (name or "-" for name in kind._replace(system=tally.name_of(kind.system))[: len(tally.headings)])
        counts = _by_verdict(grades)
        rows.append((*names, *(f"{counts[verdict]:,}" if counts[verdict] else "-" for verdict in tally.columns)))
    return rows


def verbose_table(tally: Tally) -> Iterator[Line]:
    """Yield the verdict counts of each configuration."""
    yield Line("")
    rows = table(tally)
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for index, row in enumerate(rows):
        cells = (
            sanitize_text(cell).ljust(width) if column < len(tally.headings) else cell.rjust(width)
            for column, (cell, width) in enumerate(zip(row, widths, strict=True))
        )
        yield Line("  ".join(cells).rstrip(), "dim" if index == 0 else "plain")
    yield Line("")


def brief_table(tally: Tally) -> Iterator[Line]:
    """Yield the totals of each system, and the verdict counts of its variants."""
    yield from totals_table(tally)
    for system in sorted({kind.system for kind in tally.configurations}):
        if len(variants := tally.variants(system)) > 1:
            for options, grades in variants.items():
                yield Line(
                    f"{sanitize_text(tally.name_of(system))} with {sanitize_text(options) or 'no options'}: "
                    f"{_format_counts(grades)}"
                )


def summary(triage: Triage) -> Iterator[Line]:
    """Yield the verbose summary below the table: the totals, and each failure group with its reproduction command."""
    yield from totals(triage.tally, verbose=True)
    yield from _group_sections(triage, _verbose_group_lines)
    for unseen in triage.absent[:MAX_GROUPS]:
        yield Line("")
        yield Line(f"{status_name(unseen.status)}: {sanitize_text(unseen.tracked.full_name)}", tone_of(unseen.status))
        if unseen.tracked.options:
            yield Line(f"  with {sanitize_text(unseen.tracked.options)}", "dim")
        yield from (Line(f"  {sanitize_text(sentence, 1_000)}") for sentence in absence_sentences(unseen))


def digest(triage: Triage) -> Iterator[Line]:
    """Yield the default summary below the table: warnings, and each failure group with the command that opens it."""
    yield from totals(triage.tally)
    yield from _group_sections(triage, _brief_group_lines)
    if triage.absent:
        yield Line("")
        yield from map(_absence_line, triage.absent)
    yield Line("")


def last_line(tally: Tally, seconds: float, *, interrupted: bool) -> Line:
    """The outcome of many tests, such as `680 passed, 2 failed in 20 s`."""
    result = tally.result()
    has_passed = not (result.exit_code or interrupted)
    tone: Tone = "good" if has_passed else "unsure"
    if tally.failures:
        tone = "bad"
    ending = "the search was interrupted" if interrupted else result.reason
    return Line("; ".join(filter(None, (f"{tally.outcome} in {time_spent(seconds, 0.0)}", ending))), tone, verdict=True)


def verdict_line(triage: Triage, spent: str) -> Line:
    """The outcome of a campaign, such as `1 new failure group, 1 known: 680 passed, 2 failed, 4 known in 20 s`."""
    text = ": ".join(filter(None, (triage.headline, f"{triage.tally.outcome} in {spent}")))
    is_doubtful = triage.exit_code or triage.shortfall  # `shortfall` is set if not all planned runs have finished.
    tone: Tone = "unsure" if is_doubtful else "good"
    if triage.exit_code == INVALID:
        tone = "bad"
    return Line("; ".join(filter(None, (text, triage.caveat))), tone, verdict=True)


def warning_sentences(tally: Tally) -> Iterator[str]:
    """Yield each distinct warning of the passing runs, with one run that has it."""
    for key, (runs, example) in sorted(tally.warned.items()):
        others = f" ({number_of(runs - 1, 'other passing run')} also had it)" if runs > 1 else ""
        saved = f"; saved in {example.warning_dir}" if example.warning_dir else ""
        name, text = sanitize_text(tally.name_of(example.system)), sanitize_text(example.warnings_of_pass[key], 1_000)
        yield f"warning: {name}, seed {example.seed}: {text}{others}{sanitize_text(saved, 1_000)}"


def listed_groups(triage: Triage) -> list[FailureGroup]:
    """The groups to show. Inconclusive runs are only counted, unless there are too many for the campaign to pass."""
    return [group for group in triage.failure_groups if triage.inconclusive_reason or not group.is_inconclusive]


def _group_sections(triage: Triage, lines_of: Callable[[FailureGroup, str], Iterator[Line]]) -> Iterator[Line]:
    failure_groups = listed_groups(triage)
    for group in failure_groups[:MAX_GROUPS]:
        yield Line("")
        yield from lines_of(group, group_status_label(triage, group))
    if len(failure_groups) > MAX_GROUPS:
        yield Line("")
        yield Line(f"… and {len(failure_groups) - MAX_GROUPS:,} more failure groups in the report", "dim")


def _absence_line(absent: UnseenFailure) -> Line:
    """Such as `not seen: raft: stale read; failed 1 of 10 runs, then 42 passed`."""
    group = absent.tracked
    failures, runs = group.frequency
    name = f"{group.full_name} ({group.options})" if group.options else group.full_name
    if kinds := group.examples[0].kinds:
        name += f", which requires {' and '.join(kinds)}"
    text = f"{status_name(absent.status)}: {sanitize_text(name, 400)}; failed {failures:,} of {number_of(runs, 'run')}"
    if absent.status != "not tested":
        text += f", then {group.passes_since_seen:,} passed"
    if absent.symptom_recurs:
        text += "; the old failure is fixed, but there is a new one like it"
    if absent.status == "not seen" and absent.missing_seeds is None:
        reasons = (row.confirmation.reason for row in absent.reruns if row.confirmation and row.confirmation.reason)
        text += f"; {next(reasons, 'too few runs of this campaign test for it')} (see the report)"
    return Line(text, tone_of(absent.status))


def tested_sentence(tested: RunCounts) -> str:
    """Format the summed run counters of one system."""
    phrase = tested.phrase + (f"; faults with an effect: {tested.families}" if tested.episodes else "")
    return f"{NO_FAILOVER}; {phrase}" if tested.failover_missed else phrase


def totals(tally: Tally, *, verbose: bool = False) -> Iterator[Line]:
    """What the runs covered, and each system's warnings, assertions and branches. `verbose` adds all counts."""

    def name(system: str) -> str:
        return sanitize_text(tally.name_of(system))

    with_failover_caveat = {each.system for each in tally.caveats.warnings() if each.code == "no-failover"}
    for system, tested in sorted(tally.by_system.items()):
        if verbose:
            yield Line(f"{name(system)}: {tested_sentence(tested)}", "unsure" if tested.failover_missed else "plain")
        elif tested.failover_missed and system not in with_failover_caveat:
            yield Line(f"{name(system)}: {NO_FAILOVER}", "unsure")
    yield from map(Line, coverage_sentences(tally, verbose=verbose))
    for system, sites in sorted(tally.sites.items()):
        if verbose and sites.tried:
            yield Line(f"{name(system)}: {sites.sentence}")
            yield from (Line(f"  {sanitize_text(row, 1_000)}", "dim") for row in sites.rows())
    yield from (Line(text, "unsure") for text in (*warning_sentences(tally), *tally.caveat_sentences))
    yield from ignored_lines(tally)
    for system, shares in tally.assertions.items():
        yield from _assertion_lines(tally.name_of(system), shares)
    for system, branches in tally.coverage.items():
        yield Line("")
        yield Line(f"Coverage of {name(system)}: {branches.sentence}", "strong")
        for each in branches.unreached:
            yield Line(f"  {sanitize_text(each.file, 1_000)}:{each.line}  {sanitize_text(each.sentence)}")


def ignored_lines(tally: Tally) -> Iterator[Line]:
    """Yield the ignored failures. Even `-q` prints them."""
    for (system, _), (seed, text) in sorted(tally.ignored.items()):
        yield Line(f"{sanitize_text(tally.name_of(system))}, seed {seed}: {text}", "unsure", verdict=True)
    yield from (Line(sanitize_text(text), "unsure", verdict=True) for text in tally.recovery_sentences)


def _assertion_lines(system: str, shares: Sequence[Share]) -> Iterator[Line]:
    yield Line("")
    yield Line(f"Assertions in {sanitize_text(system)}: {shares_sentence(shares)}", "strong")
    width = max(len(share.words) for share in shares)
    for share in shares:
        where = f" ({share.location})" if share.location else ""
        text = f"  {share.words:{width}}  {share.kind:9}  {share.message}{where}"
        yield Line(sanitize_text(text, 1_000), "plain" if share.met else "unsure")


def group_status_label(triage: Triage, group: FailureGroup) -> str:
    """Return a group's status label, such as `new`. In a campaign's first run, only known groups have one."""
    if group.known or (triage.previous and group.failed):
        return status_name(triage.status(group))
    if not triage.previous:
        return ""
    return "new" if group.new else "still there"


def is_tolerated(triage: Triage, group: FailureGroup) -> bool:
    """Return whether the group consists of inconclusive runs within the campaign's limit."""
    return group.is_inconclusive and not (group.known or triage.caveat)


def counted_name(group: FailureGroup) -> str:
    """Return a title such as `3 × raft: stale read`. A group seen only in reruns has no count."""
    return f"{group.count:,} × {group.full_name}" if group.count else group.full_name


def rerun_sentence(group: FailureGroup) -> str:
    """Describe how many reruns reproduced the failure. Return "" if none did."""
    return f"{number_of(group.rerun_count, 'rerun')} of earlier examples reproduced it" if group.rerun_count else ""


def required_faults_text(group: FailureGroup) -> str:
    """The faults that the shrunk run needs, such as `2 × kill, partition`, or else their kinds; "" if unknown."""
    return fault_list(group.explanation.required_effects) or kind_list(group.required_kinds)


def kind_list(kinds: Sequence[str] | None) -> str:
    """Such as `kill, network (by kind)`; "" if the required kinds are unknown."""
    if kinds is None:
        return ""
    return f"{', '.join(kinds)} (by kind)" if kinds else "none"


def _advice_lines(group: FailureGroup, indent: str) -> Iterator[Line]:
    if group.exclusion and not group.known:
        yield Line(indent + group.exclusion, "dim")


def fault_list(needed: tuple[Effect, ...] | None) -> str:
    """Such as `2 × kill, partition` or `none`; "" for None."""
    counts = sorted(Counter(map(fault_label, needed or ())).items())
    listed = ", ".join(family if count == 1 else f"{count} × {family}" for family, count in counts)
    return "none" if needed == () else listed


def labelled_faults(group: FailureGroup) -> tuple[str, str] | None:
    """Return a label and the required faults, or else the faults common to all the group's runs, or else None."""
    if required_faults_text(group):
        return "Required faults", required_faults_text(group)
    if not group.failed or not group.common_fault_types:
        return None
    label = "Faults in its run" if group.count + group.rerun_count == 1 else "Faults in all its runs"
    return label, ", ".join(sorted(group.common_fault_types))


def absence_sentences(absent: UnseenFailure) -> Iterator[str]:
    """Explain why a tracked failure that did not recur is resolved or still open."""
    group = absent.tracked
    failures, runs = group.frequency
    yield f"Seen in {failures:,} of {number_of(runs, 'run')}, most recently in campaign {group.last_seen}."
    if absent.status == "not tested":
        yield f"This campaign does not test {group.system_name}{f' with the bug {group.bug}' if group.bug else ''}."
        return
    last_reruns = {row.of: row for row in absent.reruns}.values()  # A confirmation replaces its example's rerun.
    confirmed = sum(row.confirmation.status == "passed" for row in last_reruns if row.confirmation)
    if confirmed:
        yield f"The fix is confirmed for {number_of(confirmed, 'example')}."
    yield from dict.fromkeys(filter(None, map(_objection, last_reruns)))
    if absent.symptom_recurs:
        yield "The old failure is fixed, but there is a new one like it."
    passed = f"Since then, {number_of(group.passes_since_seen, 'relevant run')} passed"
    if absent.status != "gone" and absent.needs_statistics:
        yield f"{passed}; up to {missing_passes(group):,} more must pass before it counts as resolved."
    else:
        yield f"{passed}."
    if absent.status == "not seen":
        yield f'To let the campaign pass until it is resolved, add "{group.full_name}" to `known` in a campaign file.'


def _objection(row: RerunRow) -> str:
    """Return why the rerun of an example does not show a fix, or ""."""
    confirmation = row.confirmation or None
    if row.exit_code == INVALID:
        return f"An example now fails differently: {group_name(row.name)}."
    if confirmation and confirmation.status == "out of time":
        return "An example passes, but the time for its variations ran out."
    if confirmation and confirmation.reason:
        return f"An example does not fail, but {confirmation.reason}."
    if row.passed or (confirmation and confirmation.status == "passed"):
        return ""
    return f"The example with seed {row.seed} now has no verdict ({verdict_name(row.grade)}): {row.sentence}."


def _brief_group_lines(group: FailureGroup, label: str) -> Iterator[Line]:
    """Yield a line such as `new  3 × paxos: lost write (bug lazy-disk); required faults: kill`, and a command."""
    example = group.explanation
    prefix = f"{label}  " if label else ""
    indent = " " * max(2, len(prefix))
    text = sanitize_text(counted_name(group), 400)
    if group.options:
        text += f" ({sanitize_text(group.options)})"
    if required_faults_text(group):
        text += f"; required faults: {required_faults_text(group)}"
    yield Line(prefix + text, "dim" if group.known else TONES.get(example.row.grade, "unsure"))
    if not group.failed or example.report is None:
        yield Line(f"{indent}{example.row.seed_label}: {sanitize_text(example.sentence, 1_000)}")
    yield from (Line(f"{indent}  {sanitize_text(line, 1_000)}") for line in example.row.traceback or ())
    if group.other_names and group.required_kinds is not None:
        yield Line(f"{indent}also seen as {sanitize_text('; '.join(group.other_names))}", "dim")
    yield from _advice_lines(group, indent)
    if example.location:
        yield Line(f"{indent}location: {sanitize_text(example.location, 1_000)}")
    command = example.command if example.report is None else replay_command(example.report.parent, "show")
    yield Line(indent + command, "command")


def _verbose_group_lines(group: FailureGroup, label: str) -> Iterator[Line]:
    example = group.explanation
    tone: Tone = "dim" if group.known else TONES.get(example.row.grade, "unsure")
    yield Line(", ".join(filter(None, (sanitize_text(counted_name(group), 400), label))), tone)
    if group.options:
        yield Line(f"  with {sanitize_text(group.options)}", "dim")
    if group.rerun_count:
        yield Line(f"  {rerun_sentence(group)}", "dim")
    if group.other_names:
        yield Line(f"  also seen as {sanitize_text('; '.join(group.other_names))}", "dim")
    if example.sentence:
        shrunk = ", shrunk" if example.is_shrunk else ""
        yield Line(f"  {example.row.seed_label}{shrunk}: {sanitize_text(example.sentence, 1_000)}")
    yield from (Line(f"    {sanitize_text(line, 1_000)}") for line in example.row.traceback or ())
    if example.location:
        yield Line(f"  location: {sanitize_text(example.location, 1_000)}")
    if required_faults_text(group):
        yield Line(f"  required faults: {required_faults_text(group)}")
    yield from _advice_lines(group, "  ")
    yield Line(f"  {example.command}", "command")


def _clock(seconds: float, left: float | None) -> str:
    ends = ""
    if left is not None:
        ends = f", {rounded_duration(left)} left" if left > 0 else ", past the time limit"
    return f"; {seconds // 60:.0f}:{int(seconds % 60):02} elapsed{ends} (Ctrl-C keeps the results)"
