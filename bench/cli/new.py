"""`splitbrain new`"""

import os
import posixpath
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Final

import click

from splitbrain.errors import UsageError
from splitbrain.reports.formatting.text import printable
from splitbrain.support import output_file, shell

from ..kits.catalogue import KITS

TEMPLATES: Final = Path(__file__).parents[1] / "templates"
BUNDLED_SYSTEMS: Final = Path(__file__).parents[2] / "systems"
COPY_NAME: Final = "mystore"
PYTEST: Final = "pytest"
MAX_LISTED_PER_FOLDER: Final = 4


@dataclass(frozen=True)
class ProjectKind:
    """A project template's description, and the first commands to run in it."""

    about: str
    commands: tuple[str, str, str]
    is_bundled_system: bool = False
    """The project is a copy of the bundled system with the kind's name, instead of a folder in `TEMPLATES`."""


KINDS: Final = {
    "store": ProjectKind(
        "a key-value store over HTTP, declared in a few lines",
        (
            "splitbrain run kvstore.py --faults none --operations 50",
            "splitbrain run kvstore.py -o reads=local --faults partition --operations 50 --seed 4",
            PYTEST,
        ),
    ),
    "service": ProjectKind(
        "an asyncio store on three replicas, with a bug",
        (
            "splitbrain run tested.py --faults partition --operations 20 --until-failure",
            "splitbrain explain",
            PYTEST,
        ),
    ),
    "server": ProjectKind(
        "a three-replica server with a custom adapter",
        (
            "splitbrain run registers.py --time 10s",
            "splitbrain run registers.py --time 10s --workload tickets:workload",
            PYTEST,
        ),
    ),
    "c": ProjectKind(
        "one server in C, with the bug that the tutorial finds",
        ("cc -g -pthread -o kvd kvd.c", "splitbrain run kv.py --until-failure", "splitbrain explain"),
    ),
    "compose": ProjectKind(
        "a Docker Compose application with shell tests",
        (
            "splitbrain run compose.yaml --mode simulated --until-failure",
            "splitbrain explain",
            "splitbrain run compose.yaml --mode simulated -o REMOVE=after --seeds 10",
        ),
    ),
    "maelstrom": ProjectKind(
        "a program that speaks Maelstrom's protocol",
        (
            'splitbrain run maelstrom --bin "python3 node.py" --workload g-set',
            'splitbrain run maelstrom --bin "python3 node.py" --workload g-set --mode real --time 10s',
            PYTEST,
        ),
    ),
    "nodes": ProjectKind(
        "a quorum store on three replicas, written as Python nodes",
        (
            "splitbrain run nodes.py --seeds 20",
            "splitbrain run nodes.py --mode real",
            PYTEST,
        ),
    ),
    "leader": ProjectKind(
        "Python nodes that elect a leader",
        (
            "splitbrain run elected.py --bug local-reads --faults leaders --until-failure",
            "splitbrain campaign elected.py --seeds 30",
            PYTEST,
        ),
    ),
    "primary_backup": ProjectKind(
        "an editable copy of the bundled primary-backup store",
        (
            f"splitbrain run {COPY_NAME}:system",
            f"splitbrain campaign {COPY_NAME}:system --faults partition,kill --seeds 10",
            "splitbrain show",
        ),
        is_bundled_system=True,
    ),
}
DESCRIPTIONS: Final = {name: kind.about for kinds in (KINDS, KITS) for name, kind in kinds.items()}


@click.command()
@click.argument("directory", type=click.Path(path_type=Path))
@click.option(
    "--kind",
    default="server",
    show_default=True,
    metavar="KIND",
    help="; ".join(f"{name}: {about}" for name, about in DESCRIPTIONS.items()) + ".",
)
def command(directory: Path, kind: str) -> int:
    """Create an example project in DIRECTORY, or add a course kit to the lab solution there.

    Most examples have a system, its adapter and a test. Existing files are never changed.
    """
    if kind in KITS:
        _add_kit(kind, directory)
    elif kind in KINDS:
        _print_summary(directory, write(kind, directory), KINDS[kind].commands)
    else:
        raise UsageError(f"--kind {kind}: choose from {', '.join(DESCRIPTIONS)}")
    return 0


def write(kind: str, directory: Path) -> list[str]:
    """Copy a template's files, and return their names. Raises UsageError if one exists or cannot be written."""
    contents = _bundled_system_files(kind) if KINDS[kind].is_bundled_system else _template_files(kind)
    _create_files(directory, contents)
    return list(contents)


def _template_files(kind: str) -> dict[str, bytes]:
    template = TEMPLATES / kind
    files = (file for file in sorted(template.rglob("*")) if file.is_file() and "__pycache__" not in file.parts)
    return {file.relative_to(template).as_posix(): file.read_bytes() for file in files}


def _bundled_system_files(name: str) -> dict[str, bytes]:
    """Return a bundled system as a standalone package, renamed to keep its results apart from the original's."""
    contents = {}
    for file in sorted((BUNDLED_SYSTEMS / name).glob("*.py")):
        source = file.read_text("utf-8").replace("from ..", "from splitbrain.systems.").replace(name, COPY_NAME)
        contents[f"{COPY_NAME}/{file.name}"] = source.encode()
    return contents


def _add_kit(kind: str, project: Path) -> None:
    """Write the kit's missing files, so that the command can be repeated when the project has a further lab."""
    kit = KITS[kind]
    try:
        installation = kit.detect(project) if project.is_dir() else None
        if installation is None:
            raise UsageError(f"{project.absolute()} is not a {kind} project: pass the directory with {kit.expected}")
        contents = {path.as_posix(): text.encode() for path, text in installation.files.items()}
        missing = {name: content for name, content in contents.items() if not os.path.lexists(project / name)}
        changed = [
            name for name in contents if name not in missing and not _has_content(project / name, contents[name])
        ]
    except OSError as error:
        raise UsageError(f"{error.filename}: cannot be read: {error.strerror}") from None
    if any(Path(name) not in installation.editable for name in changed):
        # The files of two releases must not be mixed, and that includes the editable ones.
        conflicts = [str(project / name) for name in changed]
        raise UsageError(
            f"{conflicts[0]} already exists: it differs from the kit's file, so it was edited or is from another "
            f"release. Save any edits, run `rm {' '.join(map(shell.quote, conflicts))}`, and repeat this command"
        )
    _create_files(project, missing)
    edited_notes = [f"{name}: yours differs and was kept; delete it to get the kit's" for name in changed]
    _print_summary(project, list(missing), installation.commands, left_out=[*installation.notes, *edited_notes])


def _has_content(path: Path, content: bytes) -> bool:
    return path.is_file() and path.read_bytes() == content


def _print_summary(directory: Path, written: list[str], commands: Sequence[str], left_out: Sequence[str] = ()) -> None:
    lines = [f"Written to {directory}: {_file_list(written)}" if written else "The kit's files are up to date."]
    if left_out:
        lines += ["", "Left out:", *(f"  {note}" for note in left_out)]
    steps = list(commands)
    if directory.resolve() != Path.cwd():
        steps[0] = f"cd {shell.quote(str(directory))} && {steps[0]}"
    if steps[-1] == PYTEST and find_spec(PYTEST) is None:
        steps[-1] = f"pip install {PYTEST} && {PYTEST}"
    lines += ["", "Next:", *(f"  {step}" for step in steps)]
    for line in lines:
        click.echo(printable(line))


def _file_list(names: list[str]) -> str:
    """Join the names, abbreviating a large subfolder as `src/host/ (12 files)`."""
    counts = Counter(map(posixpath.dirname, names))
    entries = []
    for name in names:
        folder = posixpath.dirname(name)
        is_large = folder and counts[folder] > MAX_LISTED_PER_FOLDER
        entries.append(f"{folder}/ ({counts[folder]} files)" if is_large else name)
    return ", ".join(dict.fromkeys(entries))


def _create_files(directory: Path, contents: Mapping[str, bytes]) -> None:
    """Create all files or none."""
    for name in contents:
        if os.path.lexists(directory / name):
            raise UsageError(f"{directory / name} already exists: choose a different directory")
    written: list[Path] = []
    try:
        for name, content in contents.items():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            output_file.write(directory / name, [content])
            written.append(directory / name)
            if content.startswith(b"#!"):  # An installed package does not keep the modes of its files.
                (directory / name).chmod(0o755)
    except OSError as error:
        for path in written:  # A partial project would block the next attempt.
            path.unlink()
        raise UsageError(f"{directory}: cannot be written: {error.strerror}") from None
