"""Options that several commands share, and the random default of `--seed`."""

import os
from collections.abc import Callable
from contextlib import suppress
from functools import wraps
from pathlib import Path
from typing import Any, cast
lazy import secrets

import click

from splitbrain.checkers.checker import DEFAULT_BYTES, DEFAULT_CONFIGURATIONS, DEFAULT_SECONDS, Budget
from splitbrain.support.units import SECOND

from ..definition.hosts import PYTHON, Remote, parse_host, read_hosts
from .option_types import duration_option, integer_option, memory_option


def runs_dir[F: Callable[..., Any]](command: F) -> F:
    """Add `--runs-dir` to a command."""
    return click.option(
        "--runs-dir",
        type=click.Path(file_okay=False, path_type=Path),
        default=Path("runs"),
        show_default=True,
        callback=_ignored_if_new,
        help="Directory for saved runs.",
    )(command)


def _ignored_if_new(context: click.Context, option: click.Parameter, runs: Path) -> Path:
    """Add a `.gitignore` if the command creates the directory. An existing directory may contain other files."""

    def ignore() -> None:
        with suppress(OSError), open(runs / ".gitignore", "x", encoding="utf-8") as file:
            file.write("*\n")

    if not context.resilient_parsing and not os.path.exists(runs):
        context.call_on_close(ignore)
    return runs


def budget[F: Callable[..., Any]](command: F) -> F:
    """Add the checker's limit options. The command receives them as `budget`."""

    @wraps(command)
    def combined(check_time: int, memory: int, max_states: int, **others: object) -> object:
        return command(budget=Budget(check_time / SECOND, max_states, memory), **others)

    options = (
        duration_option(
            "--check-time",
            default=f"{DEFAULT_SECONDS:g}s",
            help="Time limit for checking the history. If it is exceeded, the verdict is inconclusive.",
        ),
        memory_option(
            "--memory", default=f"{DEFAULT_BYTES // 1024**3}G", help="Memory limit for the checker's search."
        ),
        integer_option(
            "--max-states",
            default=DEFAULT_CONFIGURATIONS,
            help="Maximum number of states that the checker explores per key.",
        ),
    )
    decorated: Any = combined
    for option in reversed(options):
        decorated = option(decorated)
    return cast(F, decorated)


def shrinking[F: Callable[..., Any]](command: F, default: str = "10s") -> F:
    """Add the shrinking options. The command receives `shrink_seconds`, which is 0 if shrinking is disabled."""

    @click.option(
        "--shrink/--no-shrink",
        default=True,
        envvar="SPLITBRAIN_SHRINK",
        show_envvar=True,
        help="Shrink a failed simulated run before explaining it (on by default). In a search of external programs, "
        "--no-shrink also skips the other optional reruns.",
    )
    @duration_option("--shrink-time", default=default, may_be_zero=True, help="Maximum CPU time for shrinking one run.")
    @wraps(command)
    def combined(shrink: bool, shrink_time: int, **others: object) -> object:
        return command(shrink_seconds=shrink_time / SECOND if shrink else 0.0, **others)

    return cast(F, combined)


def hosts[F: Callable[..., Any]](command: F) -> F:
    """Add the SSH options. The command receives them as `remote`, which is None if there are no hosts."""

    @wraps(command)
    def combined(
        host: tuple[str, ...],
        hosts: Path | None,
        known_hosts: str | None,
        host_key_check: bool,
        identity: str | None,
        remote_python: str,
        **others: object,
    ) -> object:
        named = (*host, *(() if hosts is None else read_hosts(hosts)))
        # Only validate the hosts: they are stored as text.
        for text in named:
            parse_host(text)
        remote = Remote(
            hosts=named, known_hosts=known_hosts, check=host_key_check, identity=identity, python=remote_python
        )
        return command(remote=remote if named else None, **others)

    options = (
        click.option(
            "--host",
            multiple=True,
            metavar="USER@HOST:PORT",
            help="Host to run servers on, or its alias in ~/.ssh/config; repeatable.",
        ),
        click.option("--hosts", type=click.Path(path_type=Path), metavar="FILE", help="File with one host per line."),
        click.option("--known-hosts", metavar="FILE", help="SSH known hosts file. [default: ~/.ssh/known_hosts]"),
        click.option(
            "--host-key-check/--no-host-key-check", default=True, help="Reject hosts with an unknown SSH host key."
        ),
        click.option("--identity", metavar="FILE", help="SSH private key file. [default: ssh-agent, ~/.ssh/id_*]"),
        click.option(
            "--remote-python",
            metavar="PATH",
            default=PYTHON,
            show_default=True,
            help="Python interpreter on the hosts.",
        ),
    )
    decorated: Any = combined
    for option in reversed(options):
        decorated = option(decorated)
    return cast(F, decorated)


def random_seed() -> int:
    """Return a random seed that is short enough to type."""
    return secrets.randbelow(1_000_000)
