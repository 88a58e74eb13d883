"""Applies the laws to many seeds. Run it in `tests/`, as in `python -m conformance.sweep --first 100 --seeds 12`."""

import re
import sys
from collections import Counter
from itertools import islice, product

import click

from .examples import Example
from .recorder import LONG_PROFILES, PROFILES
from .targets import TARGETS


def checks(seeds, profiles=PROFILES, laws=None, pattern="", every=1):
    """Yield the checks of each target and profile whose names match, or of `every` nth such pair."""
    pairs = [pair for pair in product(TARGETS, profiles) if re.search(pattern, f"{pair[0].name} {pair[1].name}")]
    for target, profile in islice(pairs, None, None, every):
        if target.is_exempt_from(profile.name):
            continue
        for seed in seeds:
            yield from Example(target, profile, seed).checks(laws)


@click.command()
@click.argument("pattern", default="")
@click.option("--first", default=0, help="The first seed.")
@click.option("--seeds", default=1, help="The number of seeds.")
@click.option("--every", default=1, help="Use only every Nth pair of a target and a profile.")
@click.option("--long", "is_long", is_flag=True, help="Use long histories.")
@click.option("--list", "lists_all", is_flag=True, help="Print the verdict of every check.")
def main(pattern, first, seeds, every, is_long, lists_all):
    """Print each broken law of the targets and profiles that match PATTERN, such as 'model:counter/.* ties'."""
    totals = Counter()
    profiles = LONG_PROFILES if is_long else PROFILES
    for check in checks(range(first, first + seeds), profiles, pattern=pattern, every=every):
        totals["checks"] += 1
        totals["broken"] += check.is_broken
        totals["unambiguous correct histories"] += check.should_be_valid
        totals["of those valid"] += check.should_be_valid and check.verdict == "valid"
        if check.is_broken or lists_all:
            click.echo(check if check.is_broken else check.title)
    click.echo(", ".join(f"{count:,} {name}" for name, count in totals.items()), err=True)
    sys.exit(1 if totals["broken"] else 0)


if __name__ == "__main__":
    main()
