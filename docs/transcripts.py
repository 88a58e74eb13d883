"""Runs the commands that the README and the manual show, and updates their output.

    python docs/transcripts.py [SESSION...]

A transcript is a block of `console` below the line `<!-- transcript -->`. With `<!-- transcript: PATTERN -->`, it shows
only the lines of output that match the regular expression. The reader's other steps are followed too: a block
after "this as `NAME`:" is saved, one after "Append this to `NAME`:" is appended, and a `diff` block is applied.
"""

import os
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
STEP = re.compile(
    r"<!-- transcript(?:: (?P<shown>[^\n]*))? -->\n```console\n(?P<transcript>.*?)```"
    r"|(?:this as|(?P<appends>Append) this to) `(?P<name>[\w.]+)`:\n\n```\w*\n(?P<content>.*?)```"
    r"|```diff\n(?P<diff>.*?)```",
    re.DOTALL,
)
RUN_ID = re.compile(r"\b[0-9a-f]{12}\b")
TIME = re.compile(r"\b\d[\d.–]* ?[mµ]?s\b(?: \(\d+:\d\d:\d\d\))?")
ELAPSED = re.compile(r"(\b(?:passed|failed|inconclusive)\b.*? in )(?!\d+ of )\d.*")  # not "failed in 1 of 8 runs"
PADDED_CELL = re.compile(r"\([^()\n]*\) {2,}")
TIME_COLUMN = re.compile(r"^([> ]) +\d+\.\d  ", re.MULTILINE)


@dataclass(frozen=True)
class Session:
    """A page whose commands run one after the other, beginning in an empty folder."""

    page: str
    has_servers: bool = False
    """The virtual times of real servers depend on the machine's libraries, so they are left out."""


SESSIONS = {
    "tutorial": Session("docs/tutorial/server.md", has_servers=True),
    "readme": Session("README.md"),
    "stores": Session("docs/tutorial/stores.md"),
    "nodes": Session("docs/tutorial/nodes.md"),
    "leaders": Session("docs/reference/nodes.md"),
    "explore": Session("docs/how-to/explore.md"),
    "campaigns": Session("docs/how-to/campaigns.md"),
    "failures": Session("docs/how-to/failures.md"),
    "history": Session("docs/how-to/check.md"),
    "json": Session("docs/reference/json.md"),
    "workloads": Session("docs/reference/workloads.md"),
    "inference": Session("docs/reference/histories.md"),
}


def current(session: Session, folder: Path) -> str:
    """The text of the session's page, with the output that its commands give now."""
    # The default limit would end shrinking earlier on a slower machine.
    (folder / "pyproject.toml").write_text('[tool.splitbrain]\nshrink-time = "10m"\n')
    reader = Reader(folder, hides_times=session.has_servers)
    return STEP.sub(reader.follow, (ROOT / session.page).read_text("utf-8"))


class Reader:
    """Does what a page says, in a folder."""

    def __init__(self, folder: Path, *, hides_times: bool) -> None:
        self._folder = folder
        self._hides_times = hides_times

    def follow(self, step: re.Match[str]) -> str:
        """Carry out a step. Returns its text, with the present output of its commands."""
        if step["name"]:
            file = self._folder / step["name"]
            earlier = f"{file.read_text()}\n\n" if step["appends"] else ""
            file.write_text(earlier + step["content"])
        elif step["diff"]:
            self._apply(step["diff"])
        else:
            lines = (f"$ {each}\n{_excerpt(self.run(each), step['shown'] or '')}" for each in _commands(step))
            return step[0].replace(step["transcript"], "".join(lines))
        return step[0]

    def run(self, command: str) -> str:
        """Run a shell command. Returns its output without the parts that vary between machines."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith("SPLITBRAIN_")}
        environment["SPLITBRAIN_DATE"] = "seeded"  # Else the output would change each day.
        environment["SPLITBRAIN_JOBS"] = "1"
        environment["COLUMNS"] = "120"  # Tables adapt to the terminal's width.
        for name in ("CI", "BUILD_NUMBER"):  # With either one, pytest prints a longer summary.
            environment.pop(name, None)
        environment["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        done = subprocess.run(command, shell=True, cwd=self._folder, env=environment, capture_output=True, text=True)
        if done.returncode and (done.returncode != 1 or not done.stdout):  # A failure that was found exits with 1.
            raise RuntimeError(f"`{command}` has exited with {done.returncode}:\n{done.stdout}{done.stderr}")
        self._folder = self._folder.joinpath(*re.findall(r"\bcd (\S+)", command))
        output = ELAPSED.sub(r"\1… s", RUN_ID.sub("ID", done.stdout))
        return _without_times(output) if self._hides_times else output

    def _apply(self, diff: str) -> None:
        lines = diff.splitlines(keepends=True)
        before, after = ("".join(line[1:] for line in lines if line[0] != other) for other in "+-")
        sources = [*self._folder.glob("*.*"), *self._folder.glob("*/*.py")]
        (file,) = (path for path in sources if path.is_file() and before in path.read_text())
        file.write_text(file.read_text().replace(before, after))


def _without_times(output: str) -> str:
    """Replace times with an ellipsis. A table cell keeps its width, so that the next column stays aligned."""
    output = PADDED_CELL.sub(lambda cell: TIME.sub("… s", cell[0]).ljust(len(cell[0])), output)
    return TIME.sub("… s", TIME_COLUMN.sub(r"\1 …  ", output))


def _commands(step: re.Match[str]) -> list[str]:
    return re.findall(r"^\$ (.*)", step["transcript"], re.MULTILINE)


def _excerpt(output: str, pattern: str) -> str:
    """The lines that match, with `…` for those between them."""
    if output and not re.search(pattern, output, re.MULTILINE):
        raise RuntimeError(f"no line matches the transcript's pattern {pattern}:\n{output}")
    groups = groupby(output.splitlines(keepends=True), key=lambda line: bool(re.search(pattern, line)))
    return "…\n".join("".join(lines) for is_shown, lines in groups if is_shown)


if __name__ == "__main__":
    for name in sys.argv[1:] or SESSIONS:
        with tempfile.TemporaryDirectory() as scratch:
            text = current(SESSIONS[name], Path(scratch))
        (ROOT / SESSIONS[name].page).write_text(text, "utf-8")
