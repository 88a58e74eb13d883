"""The subcommands by name. Each is loaded when it is used."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import takewhile
from typing import Final

import click

from splitbrain import __version__
from splitbrain.support.garbage_collection import loading_modules
from splitbrain.support.loading import resolve
lazy from splitbrain.reports.formatting.text import printable

from ..exit_codes import BAD_INPUT, INVALID
from ..verdict_guard import VerdictGuard
from .command_state import CommandState, current_state
from .help import write_examples
from .project_defaults import defaults_for
lazy from .hints import command_hint, option_hint

COMMANDS: Final = {
    "demo": "Find a planted bug, then test the same cluster without it.",
    "new": "Create an example project to adapt to your own system.",
    "run": "Run a system under faults and check its history.",
    "probe": "Check a running cluster while your own command disrupts it.",
    "campaign": "Run many seeds on all cores and group the failures.",
    "explore": "Model-check the interleavings of messages, timers and restarts.",
    "check": "Check recorded histories.",
    "explain": "Explain why a run failed.",
    "show": "Open a run's report in a browser.",
    "serve": "Browse saved runs and campaigns in a web interface.",
    "replay": "Reproduce a saved run and compare it with the original.",
    "shrink": "Shrink a failed run to fewer faults and operations.",
    "lab": "Start, check and grade distributed systems labs.",
    "versions": "Compare how often a failure occurs across server versions.",
    "maelstrom-node": "Run a bundled system as a Maelstrom node.",
    "skill": "Write a short guide for coding agents.",
    "clean": "Remove the faults, processes and data left behind by killed runs.",
    "list": "List systems, workloads, faults, models or saved runs.",
}

SECTIONS: Final = {
    "Start here": ("demo", "new", "list"),
    "Test a system": ("run", "campaign", "check"),
    "Inspect a failure": ("show", "explain", "replay", "shrink", "serve"),
}
"""The headings of the help. The remaining commands are only named."""

EXAMPLES: Final = (
    "splitbrain demo",
    "splitbrain run my_server.py --until-failure",
    "splitbrain run compose.yaml --mode simulated --until-failure",
    "splitbrain campaign primary_backup paxos sharded --for 1m",
    "splitbrain check history.edn",
)


class LazyGroup(click.Group):
    """A group whose commands are modules of this package, imported when they are used."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return _load(cmd_name) if cmd_name in COMMANDS else None

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        # `help run` means `run --help`. Click sets `resilient_parsing` during shell completion.
        if args[0] == "help" and not ctx.resilient_parsing:
            if not args[1:]:
                click.echo(ctx.get_help())
                ctx.exit()
            args = [*args[1:], "--help"]
        if args[0] not in COMMANDS and not args[0].startswith("-") and not ctx.resilient_parsing:
            ctx.fail(f"No such command {args[0]!r}. {command_hint(args[0], COMMANDS)}")
        name, command, rest = super().resolve_command(ctx, args)
        if name is not None and not ctx.resilient_parsing and {"--help", "--help-all"}.isdisjoint(rest):
            # Apply the defaults from pyproject.toml.
            defaults = defaults_for(name, rest, COMMANDS, _load)
            ctx.default_map = {name: defaults}
            current_state().owes_json |= bool(defaults.get("as_json"))
        return name, command, rest

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        listed = {name for names in SECTIONS.values() for name in names}
        others = [name for name in COMMANDS if name not in listed]
        for heading, names in SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([(name, COMMANDS[name]) for name in names])
        formatter.write_paragraph()
        formatter.write_text(f"Other commands: {', '.join(others)}.")
        write_examples(EXAMPLES, formatter)


def _load(name: str) -> click.Command:
    with loading_modules():
        command: click.Command = resolve(f".{name.replace('-', '_')}:command", __package__)
    return command


@click.group(
    cls=LazyGroup,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    epilog="Exit codes: 0 valid; 1 invalid or crashed; 2 inconclusive or interrupted; 254 bad arguments or input, "
    "or the system failed to start; 255 internal error.",
)
@click.version_option(__version__, "-V", "--version", message="splitbrain %(version)s")
def cli() -> None:
    """Test distributed systems: inject faults, record the client history, and check it for violations."""


def dispatch(arguments: Sequence[str], state: CommandState) -> int:
    """Parse the arguments, run their command, and return its exit code."""
    # Look for the flag before parsing, because that may already fail.
    state.owes_json = "--json" in takewhile(lambda word: word != "--", arguments)
    # Commands report failures through `preserve_failure_exit`. Once a run has failed, the guard suppresses Ctrl-C and
    # errors, and describes them in `notes`. Only then is the code after this block reached.
    with VerdictGuard("the command", state.has_failed) as guard:
        return _exit_code(arguments, state)
    state.print_error(printable(guard.notes[0]))
    return INVALID


def preserve_failure_exit(has_failed: Callable[[], object]) -> None:
    """Make the command exit with 1 if `has_failed` is true at its end, even after an interrupt or an error."""
    current_state().failure_checks.append(has_failed)


def _exit_code(arguments: Sequence[str], state: CommandState) -> int:
    try:
        code = cli.main(list(arguments), prog_name="splitbrain", standalone_mode=False, obj=state)
    except click.ClickException as error:
        hinted = _with_hint(error)
        state.errors.append(printable(hinted.format_message()))
        with suppress(OSError):
            hinted.show()
        return BAD_INPUT
    except click.Abort as error:
        raise (error.__cause__ if isinstance(error.__cause__, KeyboardInterrupt) else KeyboardInterrupt()) from None
    return code if isinstance(code, int) else 0


def _with_hint(error: click.ClickException) -> click.ClickException:
    """Click suggests options by spelling alone, so it offers --keys for --nodes."""
    if isinstance(error, click.NoSuchOption) and error.ctx is not None:
        hint = option_hint(error.option_name, error.ctx.command, _load)
        return click.UsageError(f"No such option {error.option_name!r}. {hint}".rstrip(), error.ctx)
    if isinstance(error, click.MissingParameter) and error.ctx is not None and error.ctx.info_name == "run":
        hint = "Pass a Python file, a name from `splitbrain list`, or `maelstrom` with --bin."
        return click.UsageError(f"{error.format_message()} {hint}", error.ctx)
    return error
