"""How small failing runs get: a table of planted bugs, with a row for each failing run.

    python benchmarks/diagnosis/shrinking.py [--runs N] [SYSTEM/BUG...]

Of each run it says how many faults began and how many operations there were, in it and in the smallest test found, and
the CPU time (seconds) of the run and of the search. All operations of `history.jsonl` are counted. Medians stand at the
end.

From each smallest test a test for pytest is written, which has to fail, and to pass without the bug. Exits with 1 if
one does not.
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
from splitbrain.bench.run import RunResult
from splitbrain.bench.shrinking.regression_test import regression_test_source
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
    """A failing run and the smallest test found: faults that began, operations, and CPU time in seconds.

    `wrong` says what is wrong with the test that was written from it.
    """

    name: str
    seed: int
    faults: tuple[int, int]
    operations: tuple[int, int]
    seconds: tuple[float, float]
    wrong: str


def rows(name: str, runs: int) -> Iterator[Row]:
    """The first failing runs of a bug."""
    system, _, bug = name.partition("/")
    return islice(filter(None, (row(name, Test(system=system, bug=bug, seed=seed)) for seed in count())), runs)


def row(name: str, test: Test) -> Row | None:
    """What becomes of a test, None if it does not fail."""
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
        "nothing smaller was found" if after is None else wrong_with(regression_test_source(after)),
    )


def wrong_with(text: str) -> str:
    """Whether a test that was written fails, and passes without the bug: "" if so, else what it does instead."""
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
    """How many faults began."""
    return sum(effect.started is not None for effect in result.record.effects)


def summary(found: Sequence[Row]) -> str:
    """The medians, and the longest search beside its run."""
    ratio = max(row.seconds[1] / row.seconds[0] for row in found)
    medians = (
        f"{median(row.faults[1] for row in found):g} faults",
        f"{median(row.operations[1] for row in found):g} operations",
        f"{median(row.seconds[1] for row in found):.1f} CPU s",
    )
    of = f"{len(found)} runs of {len({row.name for row in found})} bugs"
    return f"{of}; medians: {', '.join(medians)}; at most {ratio:.0f} times the failing run"


def main() -> int:
    """Print the table, and give the exit code."""
    parser = argparse.ArgumentParser(description="How small do failing runs get?")
    parser.add_argument("bugs", nargs="*", metavar="SYSTEM/BUG", help="[default: some of most systems]")
    parser.add_argument("--runs", type=int, default=RUNS, help=f"failing runs of each bug [default: {RUNS}]")
    options = parser.parse_args()
    run(Test(system="ping_pong", seed=0))  # what is loaded once is nobody's time
    out(f"{'bug':32}{'seed':>5}{'faults':>12}{'operations':>14}{'CPU s':>14}")
    found = []
    for name in options.bugs or BUGS:
        for each in rows(name, options.runs):
            found.append(each)
            faults, operations = (f"{before} → {after}" for before, after in (each.faults, each.operations))
            seconds = f"{each.seconds[0]:.2f} + {each.seconds[1]:.1f}"
            out(f"{each.name:32}{each.seed:5}{faults:>12}{operations:>14}{seconds:>14}  {each.wrong}")
    out(summary(found))
    return int(any(each.wrong for each in found))


def out(line: str) -> None:
    """Print at once, since the table takes long."""
    print(line, flush=True)  # noqa: T201


if __name__ == "__main__":
    sys.exit(main())
