"""Writes benchmarks/stories.md: one planted bug per bundled store, with the key events of a run that found it.

    python benchmarks/stories.py

It takes about a minute.
"""

import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from splitbrain import run
from splitbrain.bench.allowance import Allowance
from splitbrain.bench.definition.catalogue import system
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.shrinking.smallest import keep_smallest
from splitbrain.reports.trace.table import story_text
from splitbrain.reports.violation import violation_of

sys.path.append(str(Path(__file__).parents[1] / "tests" / "helpers"))

from seed_search import first, seeds_and_workloads

ROOT = Path(__file__).resolve().parents[1]
STORIES = ROOT / "benchmarks/stories.md"

INTRODUCTION = """# Example failures

Each table shows the [key events](../docs/how-to/failures.md) of a shrunk run with a planted bug.
Try to identify the bug before you expand its description.
`python benchmarks/stories.py` writes this page.
"""


CHOSEN = ("primary_backup/backup-reads", "paxos/ignores-votes", "sharded/serves-on")
"""Systems and their bugs."""


def main() -> None:
    """Run the tests, and write the page."""
    with tempfile.TemporaryDirectory() as runs:
        stories = ["\n".join(story(name, Path(runs) / name)) for name in CHOSEN]
    STORIES.write_text("\n".join((INTRODUCTION, *stories)), encoding="utf-8")


def story(name: str, directory: Path) -> Iterator[str]:
    """The story of one bug, in lines of Markdown."""
    tested, bug = system(name.partition("/")[0]), name.partition("/")[2]
    test = first(seeds_and_workloads(tested.name, bug, 1000), lambda result: result.found_by).test
    result, _ = keep_smallest(run(test, directory, trials=False), directory, Investigation(Allowance(60)))
    assert result is not None, name
    violation = violation_of(result)
    assert violation is not None, name
    told = result.record.story
    assert told is not None, name
    yield f"## {tested.name}: {tested.summary}\n"
    yield f"**{violation.heading}**: {violation.title}.\n"
    yield from ("```text", *story_text(told, result.record.started_at), "```")
    yield f"\n<details><summary>The bug</summary>\n\n`{bug}`: {tested.bugs[bug].breaks}\n\n</details>\n"


if __name__ == "__main__":
    main()
