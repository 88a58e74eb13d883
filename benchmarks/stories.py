"""Writes benchmarks/stories.md: ten planted bugs of ten systems, each as the story of a run that found it.

    python benchmarks/stories.py

Nothing in a story is written for it: it is what the report of that run says. (About a minute.)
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
from splitbrain.reports.story.story import Story
from splitbrain.reports.violation import violation_of

sys.path.append(str(Path(__file__).parents[1] / "tests" / "helpers"))

from seed_search import first, seeds_and_workloads

ROOT = Path(__file__).resolve().parents[1]
STORIES = ROOT / "benchmarks/stories.md"

INTRODUCTION = """# Ten bugs, and how they came about

Each was planted in a bundled system and found by a run. This is what the report of that run says, with a picture of the
messages that took part. The bug itself stands at the end of each story: try to name it before.
[The manual](../docs/how-to/failures.md#the-story) says what a story is.
`python benchmarks/stories.py` writes this page.
"""


CHOSEN = (
    "exactly_once/volatile-table",
    "versioned/answers-unsynced",
    "lock_service/maybe-is-mine",
    "two_phase_commit/answers-twice",
    "primary_backup/backup-reads",
    "raft/reads-locally",
    "paxos/ignores-votes",
    "lww/no-repair",
    "unique_ids/no-epoch",
    "cristian/any-answer",
)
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
    yield from (f"{number}. {sentence.text}." for number, sentence in enumerate(told.sentences, 1))
    yield ""
    yield from (f"{text}\n" for text in (told.turn, told.note) if text)
    yield from picture(told)
    yield f"\n<details><summary>The bug</summary>\n\n`{bug}`: {tested.bugs[bug].breaks}\n\n</details>\n"


def picture(told: Story) -> Iterator[str]:
    """The picture of the report, as a sequence diagram in Mermaid's notation."""
    marks = sorted((mark for each in told.sentences for mark in each.marks if mark.node), key=lambda mark: mark.time)
    yield "```mermaid"
    yield "sequenceDiagram"
    for node in sorted({node for mark in marks for node in (mark.sender, mark.node) if node}):
        yield f"    participant {node}"
    for mark in marks:
        arrow = f"{mark.sender}{'--x' if mark.kind == 'lost' else '->>'}" if mark.sender else "Note over "
        yield f"    {arrow}{mark.node}: {mark.label.replace(';', ',').replace('#', '')}"
    yield "```"


if __name__ == "__main__":
    main()
