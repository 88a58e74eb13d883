"""Measures how far failing runs of planted bugs shrink.

    python benchmarks/diagnosis/shrinking.py [--runs N] [SYSTEM/BUG...]

Each row has the started faults and all operations of the history before and after shrinking, and the CPU seconds of the
run and of shrinking. The last line has the medians.

The regression test generated from each shrunk run must fail with the bug and pass without it. Otherwise the exit code
is 1.
"""

import argparse
import re
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import count, islice
from statistics import median

from splitbrain import Test, run
from splitbrain.bench.pipeline.run import RunResult
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.shrinking.shrinker import shrink

BUGS = (
    "broadcast/no-resend",
    "causal/forgets-reads",
    "exactly_once/volatile-table",
    "kafka/reuses-offsets",
    "lock_service/no-fence",
    "mapreduce/any-piece",
    "paxos/promise-in-memory",
    "paxos/reads-locally",
    "primary_backup/no-backup-ack",
    "primary_backup/no-dedup",
    "raft/no-dedup",
    "raft/reads-locally",
    "raft/vote-in-memory",
    "sharded/serves-on",
    "transactions/locks-twice",
    "two_phase_commit/late-copies",
    "versioned/answers-unsynced",
)
RUNS = 3


@dataclass(frozen=True)
class Row:
    """Pairs of figures for the original run and for shrinking. `problem` is "" if the regression test works."""

    name: str
    seed: int
    faults: tuple[int, int]
    operations: tuple[int, int]
    seconds: tuple[float, float]
    problem: str


def rows(name: str, runs: int) -> Iterator[Row]:
    """The first failing runs of a bug."""
    system, _, bug = name.partition("/")
    return islice(filter(None, (row(name, Test(system=system, bug=bug, seed=seed)) for seed in count())), runs)


def row(name: str, test: Test) -> Row | None:
    """Run and shrink a test. Returns None if it does not fail."""
    begun = time.process_time()
    before = run(test)
    ran = time.process_time()
    if not before.found_by:
        return None
    after = shrink(before).result
    searched = time.process_time()
    small = before if after is None else after
    return Row(
        name,
        test.seed,
        (faults(before), faults(small)),
        (len(before.history), len(small.history)),
        (ran - begun, searched - ran),
        "nothing smaller was found" if after is None else regression_test_problem(regression_test_source(after)),
    )


def regression_test_problem(text: str) -> str:
    """Describe the regression test's problem, or return "" if it fails with the bug and passes without it."""
    if not failing(text):
        return "the written test passes"
    return "the written test fails without the bug" if failing(re.sub(r" *bug=.*\n", "", text)) else ""


def failing(text: str) -> bool:
    """Whether the one test in a file fails."""
    names: dict[str, object] = {}
    exec(text, names)
    [test] = [value for name, value in names.items() if name.startswith("test_")]
    assert callable(test)
    try:
        test()
    except AssertionError:
        return True
    return False


def faults(result: RunResult) -> int:
    """The number of faults that started."""
    return sum(effect.started is not None for effect in result.record.effects)


def summary(found: Sequence[Row]) -> str:
    """The medians, and the largest ratio of shrinking time to run time."""
    ratio = max(row.seconds[1] / row.seconds[0] for row in found)
    medians = (
        f"{median(row.faults[1] for row in found):g} faults",
        f"{median(row.operations[1] for row in found):g} operations",
        f"{median(row.seconds[1] for row in found):.1f} CPU s",
    )
    sample = f"{len(found)} runs of {len({row.name for row in found})} bugs"
    return f"{sample}; medians: {', '.join(medians)}; at most {ratio:.0f} times the failing run"


def main() -> int:
    """Print the table, and return the exit code."""
    parser = argparse.ArgumentParser(description="How small do failing runs get?")
    parser.add_argument("bugs", nargs="*", metavar="SYSTEM/BUG", help="[default: a selection from most systems]")
    parser.add_argument("--runs", type=int, default=RUNS, help=f"failing runs of each bug [default: {RUNS}]")
    options = parser.parse_args()
    run(Test(system="ping_pong", seed=0))  # Warm up, so that imports are not timed.
    print_line(f"{'bug':32}{'seed':>5}{'faults':>12}{'operations':>14}{'CPU s':>14}")
    found = []
    for name in options.bugs or BUGS:
        for each in rows(name, options.runs):
            found.append(each)
            faults, operations = (f"{before} → {after}" for before, after in (each.faults, each.operations))
            seconds = f"{each.seconds[0]:.2f} + {each.seconds[1]:.1f}"
            print_line(f"{each.name:32}{each.seed:5}{faults:>12}{operations:>14}{seconds:>14}  {each.problem}")
    print_line(summary(found))
    return int(any(each.problem for each in found))


def print_line(line: str) -> None:
    """Flush each line, because rows are slow to compute."""
    print(line, flush=True)  # noqa: T201


if __name__ == "__main__":
    sys.exit(main())
