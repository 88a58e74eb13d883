"""Draws the steps of a walk from the themes that a system allows."""

from bisect import bisect
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate, product
from math import ceil
from random import Random
from typing import Final

from splitbrain.nemesis.injection.moments import FILE_CALL
from splitbrain.nemesis.walk_steps import WalkStep, split_moves

from .abilities import Abilities
from .cluster import NO_MOMENT
from .moves import FAULT_MOVES, MOVES
from .themes import THEMES, Slot, Theme

STEPS_PER_STYLE: Final = 10
"""These steps share a theme and a *style*, which scales its weights at random: one bug's fault can hide another."""
MIN_WEIGHT_FACTOR: Final = 0.2
GOLDEN_RATIO: Final = (1 + 5**0.5) / 2


def draw_steps(
    groups: Mapping[str, Abilities], count: int, number: int, random: Random, themes: Sequence[Theme] = THEMES
) -> tuple[WalkStep, ...]:
    """Draw the walk with this `number`. It uses only the fault types that the test selects and its groups tolerate.

    The themes of consecutive walks are spread evenly, because a short search would otherwise miss some by chance.
    """
    names = [name for name, group in groups.items() if has_faults(group)]
    styles = ceil(count / STEPS_PER_STYLE)
    steps = []
    for style in range(number * styles, (number + 1) * styles):
        [name] = random.choices(names, [len(groups[name].members) ** 2 for name in names])
        allowed = [theme for theme in themes if _allows(groups[name], theme.needs)]
        bounds = [*accumulate(theme.share["routing" not in groups[name].traits] for theme in allowed)]
        theme = allowed[bisect(bounds, style * GOLDEN_RATIO % 1 * bounds[-1])]
        for moves in _style(theme, groups[name], random):
            steps.append(WalkStep(moves, random.getrandbits(20), name if len(groups) > 1 else ""))  # noqa: PERF401
    return tuple(steps[:count])


def possible_pairs(groups: Mapping[str, Abilities], *, has_files: bool) -> tuple[tuple[str, str], ...]:
    """Return each moment with each fault that any group allows. Only some faults can precede a file system call."""
    faults = [verb for verb in FAULT_MOVES if any(_allows(group, verb) for group in groups.values())]
    at_calls = [(FILE_CALL, verb) for verb in faults if has_files and verb in ("restart", "power", "fail-disk")]
    return (*product((NO_MOMENT, "election", "response", "packet", "rare"), faults), *at_calls)


def has_faults(group: Abilities) -> bool:
    return any(_allows(group, verb) for verb in (*FAULT_MOVES, "reorder"))


def _style(theme: Theme, group: Abilities, random: Random) -> Iterator[str]:
    def draws(slot: Slot) -> list[str]:
        allowed = {moves: weight for moves, weight in slot.items() if _allows(group, moves)} or {"": 1}
        weights = [weight * random.uniform(MIN_WEIGHT_FACTOR, 1) for weight in allowed.values()]
        return random.choices([*allowed], weights, k=STEPS_PER_STYLE)

    message_faults = [
        verb for verb, share in theme.message_faults.items() if _allows(group, verb) and random.random() < share
    ]
    for leave, crash, *chosen in zip(*map(draws, (theme.leave, theme.crash, *theme.slots)), strict=True):
        moves = ", ".join((*message_faults, *chosen)).format(leave=leave or "-", crash=crash or "-")
        yield ", ".join(move for move in moves.split(", ") if move and not move.startswith("-"))


def _allows(group: Abilities, moves: str) -> bool:
    return all(MOVES[verb].is_possible(group, group.selected) for verb, _ in split_moves(moves) if verb in MOVES)
