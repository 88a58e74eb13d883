"""`splitbrain new`"""

from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Final

import click

from splitbrain.errors import UsageError
from splitbrain.reports.formatting.text import printable
from splitbrain.support import output_file, shell

TEMPLATES: Final = Path(__file__).parents[1] / "templates"
PYTEST: Final = "pytest"


@dataclass(frozen=True)
class ProjectKind:
    """A project template's description, and the first commands to run in it."""

    about: str
    commands: tuple[str, str, str]


KINDS: Final = {
    "store": ProjectKind(
        "a key-value store over HTTP, declared in a few lines",
        (
            "splitbrain run kvstore.py --faults none --operations 50",
            "splitbrain run kvstore.py -o reads=local --faults partition --operations 50 --seed 1",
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
            'splitbrain run maelstrom --bin "python3 node.py" --workload g-set --mode simulated',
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
}


@click.command()
@click.argument("directory", type=click.Path(path_type=Path))
@click.option(
    "--kind",
    default="server",
    show_default=True,
    metavar="|".join(KINDS),
    help="; ".join(f"{name}: {kind.about}" for name, kind in KINDS.items()) + ".",
)
def command(directory: Path, kind: str) -> int:
    """Create an example project in DIRECTORY, with a system, its adapter and a test.

    Existing files are never overwritten.
    """
    if kind not in KINDS:
        raise UsageError(f"--kind {kind}: choose from {', '.join(KINDS)}")
    written = write(kind, directory)
    click.echo(printable(f"Written to {directory}: {', '.join(written)}"))
    click.echo("\nNext:")
    first, *others = KINDS[kind].commands
    if directory.resolve() != Path.cwd():
        first = f"cd {shell.quote(str(directory))} && {first}"
    if others[-1] == PYTEST and find_spec(PYTEST) is None:
        others[-1] = f"pip install {PYTEST} && {PYTEST}"
    for line in (first, *others):
        click.echo(printable(f"  {line}"))
    return 0


def write(kind: str, directory: Path) -> list[str]:
    """Copy a template's files, and return their names. Raises UsageError if one exists or cannot be written."""
    template = TEMPLATES / kind
    files = (file for file in sorted(template.rglob("*")) if file.is_file() and "__pycache__" not in file.parts)
    contents = {file.relative_to(template).as_posix(): file.read_bytes() for file in files}
    for name in contents:
        if (directory / name).exists():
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
    return list(contents)
