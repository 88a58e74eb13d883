"""`splitbrain new`"""

import shlex
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Final

import click

from splitbrain.errors import UsageError
from splitbrain.reports.words import printable
from splitbrain.support import output_file

TEMPLATES: Final = Path(__file__).parents[1] / "templates"
PYTEST: Final = "pytest"


@dataclass(frozen=True)
class Kind:
    """A kind of project: what is tested in it, and the commands to begin with."""

    about: str
    commands: tuple[str, str, str]


KINDS: Final = {
    "service": Kind(
        "an asyncio store on three replicas, with the bug that the tutorial finds",
        (
            "splitbrain run tested.py --faults partition --operations 20 --until-failure",
            "splitbrain explain",
            PYTEST,
        ),
    ),
    "server": Kind(
        "a server with three replicas, and a client that asks them",
        (
            "splitbrain run registers.py --time 5s",
            "splitbrain run registers.py --time 5s --workload tickets:workload",
            PYTEST,
        ),
    ),
    "maelstrom": Kind(
        "a program that speaks Maelstrom's protocol",
        (
            'splitbrain run maelstrom --bin "python3 node.py" --workload g-set --time 10s',
            'splitbrain run maelstrom --bin "python3 node.py" --workload g-set',
            PYTEST,
        ),
    ),
    "nodes": Kind(
        "nodes and clients written for the simulator",
        (
            "splitbrain run nodes.py --seeds 20",
            "splitbrain run nodes.py --world local",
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
    """Write a small project into DIRECTORY: something to test, a client, and a test for pytest.

    Existing files are never replaced.
    """
    if kind not in KINDS:
        raise UsageError(f"--kind {kind}: there are {', '.join(KINDS)}")
    written = write(kind, directory)
    click.echo(printable(f"Written to {directory}: {', '.join(written)}"))
    click.echo("\nNext:")
    first, *others = KINDS[kind].commands
    if directory.resolve() != Path.cwd():
        first = f"cd {shlex.quote(str(directory))} && {first}"
    if find_spec(PYTEST) is None:
        others[-1] = f"pip install {PYTEST} && {PYTEST}"
    for line in (first, *others):
        click.echo(printable(f"  {line}"))
    return 0


def write(kind: str, directory: Path) -> list[str]:
    """Write the files of such a project, and give their names. Raises UsageError if one of them is there already."""
    files = sorted((TEMPLATES / kind).glob("*.py"))
    for file in files:
        if (directory / file.name).exists():
            raise UsageError(f"{directory / file.name} exists already, and stays as it is: choose another directory")
    written: list[Path] = []
    try:
        directory.mkdir(parents=True, exist_ok=True)
        for file in files:
            output_file.write(directory / file.name, [file.read_bytes()])
            written.append(directory / file.name)
    except OSError as error:
        for path in written:  # half a project would be in the way of the next attempt
            path.unlink()
        raise UsageError(f"{directory}: cannot be written: {error.strerror}") from None
    return [file.name for file in files]
