"""The progress and the summary of a campaign, as text for the terminal."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.reports.summary import TONES, Line, Tone
from splitbrain.reports.tested import Tested
from splitbrain.reports.words import plain

from .tally import Group, Tally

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


def length(seconds: float) -> str:
    """A length of time in words, as exact as it matters: `4 min`."""
    for size, name in ((3600, "h"), (60, "min")):
        if seconds >= 2 * size:
            return f"{seconds / size:.0f} {name}"
    return f"{max(0, seconds):.0f} s"


def cause_lines(group: Group) -> list[Line]:
    """A cause, the moment it is seen for the first time."""
    row = group.examples[0]
    mark = "known" if group.known else "new" if group.new else "found"
    text = f"{mark}: {row.grade.upper()} {plain(group.name)} (seed {row.seed})"
    return [Line(text, "dim" if group.known else TONES.get(row.grade, "unsure"))]


def table(tally: Tally) -> list[tuple[str, ...]]:
    """The kinds of tests with how often they came to what; the first row has the names of the columns."""
    rows = [(*tally.headings, *tally.columns)]
    for kind, grades in sorted(tally.kinds.items()):
        names = (name or "-" for name in kind[: len(tally.headings)])
        rows.append((*names, *(f"{grades[grade]:,}" if grades[grade] else "-" for grade in tally.columns)))
    return rows


def summary(tally: Tally) -> Iterator[Line]:
    """The whole campaign: the table, then the causes of failures with the command that shows each."""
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
    yield from _causes(tally)


def digest(tally: Tally) -> Iterator[Line]:
    """The summary without the table. The totals of many systems are left out, unless they ask for attention."""
    few = len(tally.by_system) <= 2
    for system in sorted({kind.system for kind in tally.kinds}):
        if len(variants := tally.variants(system)) > 1:
            for options, grades in variants.items():
                yield Line(f"{plain(system)} with {plain(options) or 'no options'}: {_counted(grades)}")
    yield from (line for line in totals(tally) if few or tally.coverage or line.tone == "unsure")
    yield from _causes(tally)
    yield from (Line(""),) if tally.groups else ()


def last_line(tally: Tally, seconds: float, interrupted: bool = False) -> Line:
    """The outcome of many tests, such as `680 passed, 2 failed in 20 s`."""
    counts = Counter({"passed": sum(grades["valid"] for grades in tally.kinds.values()), "failed": 0})
    for group in tally.groups.values():
        grade = group.examples[0].grade
        other = "inconclusive" if grade in ("unknown", "vacuous", "inert") else grade
        counts["known" if group.known else "failed" if group.failed else other] += group.count
    said = ", ".join(f"{count:,} {word}" for word, count in counts.items() if count) or "no test finished"
    passed = tally.count and counts["passed"] + counts["known"] == tally.count and not interrupted
    tone: Tone = "bad" if counts["failed"] else "good" if passed else "unsure"
    time = f"{seconds:.1f} s" if seconds < 10 else length(seconds)
    return Line(f"{said} in {time}{', then interrupted' if interrupted else ''}", tone, verdict=True)


def _causes(tally: Tally) -> Iterator[Line]:
    groups = list(tally.sorted())
    for group in groups[:MOST]:
        yield Line("")
        yield from _group(group)
    if len(groups) > MOST:
        yield Line("")
        yield Line(f"… and {len(groups) - MOST:,} more causes in the report", "dim")


def tested_sentence(tested: Tested) -> str:
    """The sum of what the runs of one system have tested."""
    phrase = tested.phrase + (f"; faults with an effect: {tested.families}" if tested.episodes else "")
    if not tested.failover_missed:
        return phrase
    advice = "try more seeds, and check that the system can fail over"
    return f"no failover before the heal, although faults took the leader away: {advice}; {phrase}"


def totals(tally: Tally) -> Iterator[Line]:
    """For each system, what its runs have tested, and which of its branches they have not reached."""
    for system, tested in sorted(tally.by_system.items()):
        yield Line(f"{plain(system)}: {tested_sentence(tested)}", "unsure" if tested.failover_missed else "plain")
    for system, branches in tally.coverage.items():
        yield Line("")
        yield Line(f"Coverage of {plain(system)}: {branches.sentence}", "strong")
        for each in branches.unreached:
            yield Line(f"  {plain(each.file, 1_000)}:{each.line}  {plain(each.sentence)}")


def options_of(group: Group) -> str:
    """The options of the tests that have this cause."""
    return "; ".join(each or "no options" for each in sorted(group.options))


def marks(group: Group) -> Sequence[str]:
    """What is to be said of a cause beside its name."""
    return [name for name, is_so in (("new", group.new), ("known", group.known)) if is_so]


def _group(group: Group) -> Iterator[Line]:
    example = group.examples[0]
    tone: Tone = "dim" if group.known else TONES.get(example.grade, "unsure")
    said = "".join(f", {mark}" for mark in marks(group))
    yield Line(f"{group.count:,} × {plain(group.name)}{said}", tone)
    if any(group.options):
        yield Line(f"  with {plain(options_of(group))}", "dim")
    if example.sentence:
        yield Line(f"  seed {example.seed}: {plain(example.sentence, 1_000)}")
    yield Line(f"  {example.command}", "command")
