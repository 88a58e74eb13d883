"""The help of a command: its options under headings, and examples."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

import click

Groups = Mapping[str, str]
"""For each heading, the flags under it, separated by spaces."""

OF_TESTS: Final[Groups] = {
    "Seeds and many tests": "--seed --seeds --until-failure --for --max-failures --resume --name --keep "
    "--jobs --cluster --test-time --test-memory",
    "System": "--bug --servers --option --binary --upgrade --world --network --task-order",
    "Clients": "--workload --clients --keys --operations --rate --timeout",
    "Faults": "--faults --time --beyond-tolerance --disposable --planner",
    "Checking": "--stop-on-violation --availability --check-time --memory --configurations --shrink --shrink-time",
    "Remote hosts": "--host --hosts --known-hosts --host-key-check --identity --remote-python",
    "Output": "--verbose --quiet --json --junit --markdown --coverage --runs-dir --pcap --keep-data",
}

_RANGE: Final = re.compile(r"\s*\[x>=\d+\]|; x>=\d+")


class Command(click.Command):
    """A command with `examples`, which are command lines, and with `groups` of options."""

    def __init__(self, *given: Any, examples: Sequence[str] = (), groups: Groups | None = None, **more: Any) -> None:
        super().__init__(*given, **more)
        self.examples = examples
        self.groups = groups or {}

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        write_examples(self.examples, formatter)
        headings = {flag: heading for heading, flags in self.groups.items() for flag in flags.split()}
        others = "Other options" if headings else "Options"
        sections: dict[str, list[tuple[str, str]]] = {heading: [] for heading in (*self.groups, others)}
        for option in self.get_params(ctx):
            if isinstance(option, click.Option) and (record := option.get_help_record(ctx)):
                heading = next((headings[flag] for flag in option.opts if flag in headings), others)
                sections[heading].append((record[0], _RANGE.sub("", record[1])))
        for heading, records in sections.items():
            if records:
                with formatter.section(heading):
                    formatter.write_dl(records, col_max=24)


def write_examples(examples: Sequence[str], formatter: click.HelpFormatter) -> None:
    """Write the section of examples. Each stays on one line, so that it can be copied."""
    if examples:
        with formatter.section("Examples"):
            formatter.write("".join(f"  {example}\n" for example in examples))
