"""`splitbrain.verify` runs a test inside a test suite, and raises an AssertionError that shows the failure."""

import sys
import time
from collections.abc import Iterator
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Final, Unpack
from unittest import SkipTest

from ...errors import RunDirectoryError, SplitbrainError
from ...nemesis.effects import sentence
from ...reports.cause import cause
from ...reports.explain import explain
from ...reports.summary import headline
from ...reports.words import printable
from ..definition.test import Arguments, Test
from ..directories.directory import place
from ..driving.preparation import plan_of
from ..run import Recording, RunResult, run
from ..shrinking.emit import subject
from ..shrinking.search import shrink
from ..worlds.choice import kind_of_test
from .seeds import EMPTY

if TYPE_CHECKING:
    pass

__unittest = True  # leaves this module out of the tracebacks of unittest

CAMPAIGN: Final = "verify"
SECONDS: Final = 10.0
"""How long a smaller case is looked for."""


class Chosen(Arguments, total=False):
    """The arguments of `verify`: those of a `Test`, which needs a seed."""

    seed: int


def verify(*, runs_dir: str | PathLike[str] = "runs", **arguments: Unpack[Chosen]) -> RunResult:
    """Run the test that a `Test` of these arguments is, and return its result if it passes. By default the seed is 0.

    Raises AssertionError if what happened was not allowed, or could not be judged, or if no operation succeeded.
    Its message shows the smallest case
    that was found within some seconds, and the command that runs the whole test again; the small one is kept in
    `runs_dir`. A run that proves nothing, since no fault had an effect or hardly anything succeeded, raises SkipTest,
    which pytest and unittest count as skipped. Where `requests` are given it passes: few of them prove nothing but a
    violation, if there is one.

    Raises UsageError for what cannot be meant, and ContractError if the system does not start.
    """
    __tracebackhide__ = True
    try:
        test = Test(**{"seed": 0, **arguments})  # type: ignore[arg-type]
        result = run(test)
    except SplitbrainError as error:
        raise type(error)(*error.args) from None
    record = result.record
    if record.grade == "interrupted":
        raise KeyboardInterrupt
    if record.grade == "valid" or (test.requests and not result.found_by):
        return result
    if record.grade in EMPTY and record.tested and record.tested.succeeded:
        raise SkipTest(f"{record.grade}: {record.sentence}")
    raise AssertionError(_message(result, Path(runs_dir)))


def _message(result: RunResult, runs: Path) -> str:
    """What a developer needs: the evidence, in the smallest case at hand, and how to go on from there."""
    if result.test.requests and _hypothesis():
        return "\n".join(_shown(result))
    repeats = kind_of_test(result.test).repeatable and result.found_by and not _hypothesis()
    small = _kept(_smaller(result), runs) if repeats else None
    if small is None:
        return "\n".join([*_shown(result), "", f"This {result.record.again}:", f"  {result.record.command}"])
    lines = [*_shown(small), "", "See it again, with a report:", f"  {small.record.command}"]
    if not result.test.requests:
        emit = f"splitbrain shrink {small.directory} --emit-test test_{subject(small)}.py"
        lines += ["Keep it as a test:", f"  {emit}"]
    if small.test != result.test:
        left = f"{len(small.history)} of {len(result.history)} operations are left"
        lines += [f"{left}. All of them:", f"  {result.record.command}"]
    return "\n".join(lines)


def _hypothesis() -> bool:
    """Whether Hypothesis calls. It makes cases small itself, for which it has hundreds of them fail."""
    hypothesis = sys.modules.get("hypothesis")
    return hypothesis is not None and bool(hypothesis.currently_in_test_context())


def _kept(result: RunResult, runs: Path) -> RunResult | None:
    """The same run in a run directory, None if that cannot be had."""
    test = result.test
    where = place(runs, CAMPAIGN, test)
    try:
        kept = run(test, where, recording=Recording(test.schedule or plan_of(test), f"splitbrain replay {where}"))
    except RunDirectoryError:
        return None
    return kept if kept.found_by == result.found_by else None


def _shown(result: RunResult) -> Iterator[str]:
    """What is wrong, the operations that show it, and how it came about, as lines."""
    record = result.record
    yield printable(headline(record).text)
    for verdict in result.verdicts:
        yield from (f"  {printable(line)}" for line in explain(verdict, result.history, record.started_at))
    if record.story is not None and record.story.sentences:
        yield from ("", "How it came about:", *(f"  {printable(line)}" for line in record.story.lines()))
    else:
        yield from (f"  {printable(sentence(effect))}" for effect in record.effects if effect.count)


def _smaller(result: RunResult) -> RunResult:
    """The smallest case that can be had in time: itself if there is none, or somebody chose its operations."""
    if result.test.requests:
        return result
    end = time.monotonic() + SECONDS
    shrunk = shrink(result, plan_of(result.test), cause, over=lambda: time.monotonic() > end)
    if shrunk.interrupted:
        raise KeyboardInterrupt
    return result if shrunk.result is None else shrunk.result
