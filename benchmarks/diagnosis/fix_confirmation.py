"""Measures whether `replay` tells a real fix from an edit that only hides a bug, and what that costs.

    python benchmarks/diagnosis/fix_confirmation.py [--command PATH] [--keep FOLDER] [BUG...]

For each bug in `fix_confirmation.toml`, a search finds and shrinks a failure. The shrunk run is then replayed after
each harmless edit, and after the real fix. If a replay reports `failure-gone` after a harmless edit, another search
checks that the bug is still there. Times are CPU seconds of the command and its child processes.
"""

import json
import resource
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

import click
import msgspec

HERE = Path(__file__).resolve().parent
OWN_SYSTEMS = HERE / "fix_systems"
BUNDLED_SYSTEMS = HERE.parents[1] / "systems"
SEARCH = ("--until-failure", "--seed", "1", "--seeds", "300", "--jobs", "1")
GONE = "failure-gone"


class Edit(msgspec.Struct, frozen=True):
    name: str
    file: str
    old: str
    new: str

    def apply(self, project: Path) -> None:
        """Replace every occurrence of `old`. Raises ValueError if there is none."""
        source = (project / self.file).read_text()
        if self.old not in source:
            raise ValueError(f"{self.name}: {self.file} must have this text: {self.old!r}")
        (project / self.file).write_text(source.replace(self.old, self.new))


class Bug(msgspec.Struct, frozen=True):
    """An entry of `fix_confirmation.toml`."""

    name: str
    source: str
    system: str
    harmless: list[Edit]
    fix: Edit
    build: str = ""

    @property
    def kind(self) -> str:
        return "external servers" if self.source == "servers" else "Python nodes"

    def write_project(self, project: Path, edit: Edit | None = None) -> None:
        """Replace the folder with a fresh copy of the system, with at most one edit."""
        shutil.rmtree(project, ignore_errors=True)
        if (OWN_SYSTEMS / self.source).is_dir():
            shutil.copytree(OWN_SYSTEMS / self.source, project)
        else:
            (project / "copied").mkdir(parents=True)
            for path in (BUNDLED_SYSTEMS / self.source).glob("*.py"):
                source = path.read_text().replace("from ..", "from splitbrain.systems.")
                (project / "copied" / path.name).write_text(source)
        if edit:
            edit.apply(project)
        if self.build:
            subprocess.run(shlex.split(self.build), cwd=project, check=True)


@dataclass(frozen=True)
class Row:
    """The result of one replay. `search_failed` is None unless a search followed it."""

    bug: Bug
    edit: Edit
    outcome: str
    seconds: float
    search_failed: bool | None

    @property
    def is_fix(self) -> bool:
        return self.edit == self.bug.fix

    def __str__(self) -> str:
        edit = f"fix: {self.edit.name}" if self.is_fix else self.edit.name
        search = {None: "", True: "still fails", False: "finds nothing"}[self.search_failed]
        return f"| {self.bug.name} | {edit} | {self.outcome} | {self.seconds:.1f} | {search} |"


def load_bugs() -> dict[str, Bug]:
    entries = msgspec.toml.decode((HERE / "fix_confirmation.toml").read_bytes(), type=dict[str, list[Bug]])
    return {bug.name: bug for bug in entries["bug"]}


def measure(bug: Bug, command: str, folder: Path) -> Iterator[Row]:
    """Find the bug, and replay its shrunk run after each edit. Each command saves its runs and output in `folder`."""
    project = folder / "project"

    def splitbrain(label: str, *arguments: str) -> dict[str, Any]:
        line = [command, *arguments, "--json", "--runs-dir", str(folder / label)]
        result = subprocess.run(line, cwd=project, capture_output=True, text=True)
        (folder / f"{label}.log").write_text(result.stderr + result.stdout)
        document = json.loads(result.stdout or "{}")  # After an error, releases up to 0.12 print nothing.
        if not document or document["kind"] == "error":
            raise click.ClickException(f"{shlex.join(line)}\n{result.stderr}")
        return document

    bug.write_project(project)
    splitbrain("found", "run", *bug.system.split(), *SEARCH, "--shrink")
    shrunk = next(folder.glob("found/default/*/smallest"), None)
    if shrunk is None:
        raise click.ClickException(f"{bug.name}: the search left no shrunk failure")
    for number, edit in enumerate([*bug.harmless, bug.fix], 1):
        bug.write_project(project, edit)
        before = cpu_seconds()
        outcome = splitbrain(f"replay-{number}", "replay", str(shrunk)).get("outcome", "error")
        seconds, search_failed = cpu_seconds() - before, None
        if outcome == GONE and edit != bug.fix:
            search = splitbrain(f"search-{number}", "run", *bug.system.split(), *SEARCH, "--no-shrink")
            search_failed = search["exit_code"] == 1
        yield Row(bug, edit, outcome, seconds, search_failed)


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def totals(rows: list[Row]) -> Iterator[str]:
    for kind in dict.fromkeys(row.bug.kind for row in rows):
        for label, is_fix in (("harmless edits", False), ("real fixes", True)):
            group = [row for row in rows if (row.bug.kind, row.is_fix) == (kind, is_fix)]
            outcomes = ", ".join(f"{count} {name}" for name, count in Counter(row.outcome for row in group).items())
            seconds = [row.seconds for row in group]
            yield f"{kind}, {label}: {outcomes}; CPU s: median {median(seconds):.1f}, maximum {max(seconds):.1f}"
    pairs, fixes = [row for row in rows if not row.is_fix], [row for row in rows if row.is_fix]
    gone, confirmed = sum(row.outcome == GONE for row in pairs), sum(bool(row.search_failed) for row in pairs)
    yield f"Gone after a harmless edit: {gone} of {len(pairs)}, of which a search still finds {confirmed}"
    yield f"Gone after a real fix: {sum(row.outcome == GONE for row in fixes)} of {len(fixes)}"


@click.command(help=__doc__)
@click.option("--command", default=str(Path(sys.executable).with_name("splitbrain")), help="The command to measure.")
@click.option("--keep", type=click.Path(path_type=Path), help="A new folder for the projects, runs and output.")
@click.argument("names", nargs=-1, type=click.Choice(list(load_bugs())), metavar="[BUG...]")
def main(command: str, keep: Path | None, names: tuple[str, ...]) -> None:
    program = shutil.which(command)
    if program is None:
        raise click.BadParameter(f"{command} is not a program", param_hint="--command")
    if keep and keep.exists():
        raise click.BadParameter(f"{keep} already exists", param_hint="--keep")
    bugs, rows = load_bugs(), []
    click.echo("| bug | edit | outcome | CPU s | search |\n|---|---|---|--:|---|")
    with tempfile.TemporaryDirectory() as temporary:
        for name in names or bugs:
            for row in measure(bugs[name], str(Path(program).absolute()), Path(keep or temporary, name).resolve()):
                click.echo(row)
                rows.append(row)
    click.echo("\n" + "\n".join(totals(rows)))


if __name__ == "__main__":
    main()
