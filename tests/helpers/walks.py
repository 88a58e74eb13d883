"""Builds tests with walks."""

from random import Random

from msgspec.structs import replace

from splitbrain import Outline, Plan, WalkStep
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.walks.abilities import abilities_of
from splitbrain.bench.walks.planning import draw_steps


def walk(*moves, group=""):
    """A plan with one step for each string."""
    return Plan([], Outline("30s"), steps=[WalkStep(each, seed, group) for seed, each in enumerate(moves)])


def drawn(test, number, count=30):
    """The test with the walk of this number, as a search would draw it."""
    steps = draw_steps(abilities_of(setup_of(test)), count, number, Random(number))
    return replace(test, plan=Plan([], Outline(test.time), steps=steps))
