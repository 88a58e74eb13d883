"""The progress and the summary of a campaign, as text for the terminal."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.reports.assertions import Share, shares_sentence
from splitbrain.reports.summary import TONES, Line, Tone
from splitbrain.reports.tested import Tested
from splitbrain.reports.words import counted as number_of
from splitbrain.reports.words import plain

from .causes import Cause
from .previous import Absent
from .tally import Group, Tally
from .triage import Triage

MOST: Final = 20
"""How many causes the terminal shows; the page has them all."""


def counted(tally: Tally) -> str:
    """How many tests there were of each grade."""
    return _counted(tally.grades) or "no test has finished yet"


def _counted(grades: Counter[str]) -> str:
    return ", ".join(f"{count:,} {grade}" for grade, count in sorted(grades.items()))


def progress(tally: Tally, done: int, size: int | None, seconds: float, left: float | None) -> str:
    """How far it is, after so many seconds in which `done` tests were over. `left` is what remains of its time."""
    rate = done / seconds if seconds > 0 else 0.0
    if left is None and size is not None and rate:
        left = (size - tally.count) / rate
    of = "" if size is None else f" of {size:,}"
    ends = "" if left is None else f"; {length(left)} left"
    return f"{tally.count:,}{of} tests, {rate:.{0 if rate >= 10 else 1}f} a second{ends}; {counted(tally)}"


def keeping_progress(done: int, size: int, left: float | None) -> str:
    """How far it is with the runs that are repeated after the tests."""
    ends = "" if left is None else f"; {length(left)} left"
    return f"the tests are over; shrinking and keeping examples, {done} of {size} done{ends}"


def time_spent(seconds: float, shrinking: float) -> str:
    """The length of a campaign, such as `2 min, of which 40 s to keep and shrink examples`."""
    whole = f"{seconds:.1f} s" if seconds < 10 else length(seconds)
    return f"{whole}, of which {length(shrinking)} to keep and shrink examples" if shrinking >= 1 else whole


def length(seconds: float) -> str:
    """A length of time in words, as exact as it matters: `4 min`."""
    for size, name in ((3600, "h"), (60, "min")):
        if seconds >= 2 * size:
            return f"{seconds / size:.0f} {name}"
    return f"{max(0, seconds):.0f} s"


def cause_lines(group: Group) -> list[Line]:
    """A symptom, the moment it is seen for the first time."""
    row = group.examples[0]
    mark = "known" if group.known else "new" if group.new else "found"
    text = f"{mark}: {row.grade.upper()} {plain(row.system)}: {plain(group.name)} (seed {row.seed})"
    return [Line(text, "dim" if group.known else TONES.get(row.grade, "unsure"))]


def table(tally: Tally) -> list[tuple[str, ...]]:
    """The kinds of tests with how often they came to what; the first row has the names of the columns."""
    rows = [(*tally.headings, *tally.columns)]
    for kind, grades in sorted(tally.kinds.items()):
        names = (name or "-" for name in kind[: len(tally.headings)])
        rows.append((*names, *(f"{grades[grade]:,}" if grades[grade] else "-" for grade in tally.columns)))
    return rows


def summary(triage: Triage) -> Iterator[Line]:
    """The whole campaign: the table, then the causes of failures with the command that shows each."""
    tally = triage.tally
    rows = table(tally)
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for place, row in enumerate(rows):
        cells = (
            plain(cell).ljust(width) if column < len(tally.headings) else cell.rjust(width)
            for column, (cell, width) in enumerate(zip(row, widths, strict=True))
        )
        yield Line("  ".join(cells).rstrip(), "dim" if place == 0 else "plain")
    yield Line("")
    yield from totals(tally)
    yield from _causes(triage)


def digest(triage: Triage) -> Iterator[Line]:
    """The summary without the table. The totals of many systems are left out, unless they ask for attention."""
    tally = triage.tally
    few = len(tally.by_system) <= 2
    for system in sorted({kind.system for kind in tally.kinds}):
        if len(variants := tally.variants(system)) > 1:
            for options, grades in variants.items():
                yield Line(f"{plain(system)} with {plain(options) or 'no options'}: {_counted(grades)}")
    is_wanted = few or tally.coverage or tally.assertions
    yield from (line for line in totals(tally) if is_wanted or line.tone == "unsure")
    yield from _causes(triage)
    yield from (Line(""),) if triage.causes or triage.absent else ()


def last_line(tally: Tally, seconds: float, interrupted: bool = False, shrinking: float = 0.0) -> Line:
    """The outcome of many tests, such as `680 passed, 2 failed in 20 s`."""
    counts = Counter({"passed": sum(grades["valid"] for grades in tally.kinds.values()), "failed": 0})
    for group in tally.groups.values():
        grade = group.examples[0].grade
        other = "inconclusive" if grade in ("unknown", "vacuous", "inert") else grade
        counts["known" if group.known else "failed" if group.failed else other] += group.count
    said = ", ".join(f"{count:,} {word}" for word, count in counts.items() if count) or "no test finished"
    passed = tally.count and counts["passed"] + counts["known"] == tally.count and not interrupted
    tone: Tone = "bad" if counts["failed"] else "good" if passed else "unsure"
    time = time_spent(seconds, shrinking)
    return Line(f"{said} in {time}{', then interrupted' if interrupted else ''}", tone, verdict=True)


def _causes(triage: Triage) -> Iterator[Line]:
    for cause in triage.causes[:MOST]:
        yield Line("")
        yield from _cause(cause, triage.comparison is not None)
    if len(triage.causes) > MOST:
        yield Line("")
        yield Line(f"… and {len(triage.causes) - MOST:,} more causes in the report", "dim")
    yield from (Line(""),) if triage.absent else ()
    for each in triage.absent[:MOST]:
        text = f"{each.status}: {plain(each.cause.full_name)}{_with_bug(each.cause)}. {absence(each)}"
        yield Line(text, "good" if each.is_gone else "dim")


def tested_sentence(tested: Tested) -> str:
    """The sum of what the runs of one system have tested."""
    phrase = tested.phrase + (f"; faults with an effect: {tested.families}" if tested.episodes else "")
    if not tested.failover_missed:
        return phrase
    advice = "try more seeds, and check that the system can fail over"
    return f"no failover before the heal, although faults took the leader away: {advice}; {phrase}"


def totals(tally: Tally) -> Iterator[Line]:
    """For each system, what its runs have tested and warned of, and the assertions and branches not reached."""
    for system, tested in sorted(tally.by_system.items()):
        yield Line(f"{plain(system)}: {tested_sentence(tested)}", "unsure" if tested.failover_missed else "plain")
    for system, sites in sorted(tally.sites.items()):
        if sites.tried:
            yield Line(f"{plain(system)}: {sites.sentence}")
            yield from (Line(f"  {plain(row, 1_000)}", "dim") for row in sites.rows())
    for system, (runs, example) in sorted(tally.warned.items()):
        yield Line(
            f"{plain(system)}: {number_of(runs, 'run')} passed with a warning, such as seed {example.seed}:", "unsure"
        )
        yield from (Line(f"  {plain(text, 1_000)}", "unsure") for text in example.run_warnings)
    for system, shares in tally.assertions.items():
        yield from _share_lines(system, shares)
    for system, branches in tally.coverage.items():
        yield Line("")
        yield Line(f"Coverage of {plain(system)}: {branches.sentence}", "strong")
        for each in branches.unreached:
            yield Line(f"  {plain(each.file, 1_000)}:{each.line}  {plain(each.sentence)}")


def _share_lines(system: str, shares: Sequence[Share]) -> Iterator[Line]:
    yield Line("")
    yield Line(f"Assertions of {plain(system)}: {shares_sentence(shares)}", "strong")
    width = max(len(share.words) for share in shares)
    for share in shares:
        where = f" ({share.location})" if share.location else ""
        text = f"  {share.words:{width}}  {share.kind:9}  {share.message}{where}"
        yield Line(plain(text, 1_000), "plain" if share.met else "unsure")


def options_of(cause: Cause) -> str:
    """The options of the tests that have this cause."""
    return "; ".join(each or "no options" for each in sorted({kind.options for kind in cause.kinds}))


def marks(cause: Cause, *, compared: bool) -> Sequence[str]:
    """The labels beside a cause's name, such as `new`. `compared` says whether there was an earlier campaign."""
    said = (("new", cause.new), ("still there", compared and not cause.new), ("known", cause.known))
    return [name for name, is_so in said if is_so]


def needs(cause: Cause) -> str:
    """The faults that the shrunk run needs, such as `2 × kill, partition`. Without one, those of all failing runs."""
    needed = cause.explanation.needs
    if needed is not None:
        counts = sorted(Counter(needed).items())
        return ", ".join(family if count == 1 else f"{count} × {family}" for family, count in counts) or "no fault"
    if not cause.families:
        return "not known"
    runs = "the run" if cause.count == 1 else f"all {cause.count:,} runs"
    return f"not known; {runs} had {', '.join(sorted(cause.families))}"


def absence(absent: Absent) -> str:
    """The evidence that a cause of the last campaign is gone, or why there is too little."""
    before = f"The last campaign had it in {absent.cause.count:,} of {number_of(absent.runs_before, 'run')}"
    if not absent.runs_now:
        return f"{before}. This campaign did not run the same tests."
    passed = f"Now {absent.looked:,} of {number_of(absent.runs_now, 'run')} of the same tests passed"
    return f"{before}. {passed}." if absent.is_gone else f"{before}. {passed}: too little to call it gone."


def _with_bug(cause: Cause) -> str:
    return f" (bug {plain(cause.bug)})" if cause.bug else ""


def _cause(cause: Cause, compared: bool) -> Iterator[Line]:
    shown = cause.explanation
    tone: Tone = "dim" if cause.known else TONES.get(shown.row.grade, "unsure")
    said = "".join(f", {mark}" for mark in marks(cause, compared=compared))
    yield Line(f"{cause.count:,} × {plain(cause.full_name)}{said}", tone)
    if any(kind.options for kind in cause.kinds):
        yield Line(f"  with {plain(options_of(cause))}", "dim")
    if cause.other_names:
        yield Line(f"  also seen as {plain('; '.join(cause.other_names))}", "dim")
    if shown.sentence:
        yield Line(f"  seed {shown.row.seed}{', shrunk' if shown.is_shrunk else ''}: {plain(shown.sentence, 1_000)}")
    if shown.place:
        yield Line(f"  place: {plain(shown.place, 1_000)}")
    if shown.needs is not None:
        yield Line(f"  needs {needs(cause)}" + (f"; ends in {plain(shown.function)}" if shown.function else ""))
    yield Line(f"  {shown.command}", "command")
