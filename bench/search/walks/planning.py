"""Generates the steps of narrow and combined walks from a test's seed."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import product
from random import Random
from typing import Final

from msgspec.structs import asdict, replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.plan import Outline, Plan
from splitbrain.nemesis.sampling import weighted
from splitbrain.nemesis.walk_steps import CombinedStep, NarrowStep, pair_name
from splitbrain.systems.random_streams import stream

from ...definition.test import Test
from ...dense import themes
from ...dense.planning import steps_of_style
from ...runner.preparation import selected_families
from ...runner.walks.activities import ACTIVITIES
from ...runner.walks.faults import FAULTS
from ...runner.walks.sequels import SEQUELS
from ..churn.planning import churn_groups
from ..rotation import ThemeName
from .grammar import Grammar, grammars_of

THEMES: Final[Mapping[ThemeName, themes.Theme]] = {
    "failovers": themes.FAILOVERS,
    "diverged logs": themes.DIVERGED_LOGS,
    "recoveries": themes.RECOVERIES,
    "competing leaders": themes.COMPETING_LEADERS,
}


def with_combined_walk(test: Test, pair_counts: Mapping[str, int], avoided: Collection[str] = ()) -> Test:
    """Give the test a walk that prefers the pairs with the lowest counts, and has none of the `avoided` faults."""
    random = stream(test.seed, "nemesis", "combined walk")
    grammars = grammars_of(test)
    [grammar] = random.choices(grammars, [grammar.servers for grammar in grammars])
    faults = [fault for fault in grammar.faults if fault not in avoided] or grammar.faults
    steps = _combined_steps(grammar, faults, Counter(pair_counts), random)
    return replace(test, plan=Plan((), Outline(test.time), combined=tuple(steps)))


def with_narrow_walk(test: Test, theme: ThemeName) -> Test:
    random = stream(test.seed, "nemesis", "narrow walk")
    group, _ = random.choice(churn_groups(test))
    families = selected_families(test)
    steps = []
    for _ in range(min(THEMES[theme].styles, search_tuning.NARROW_STYLES)):
        loses_power = "power" in families and random.random() < search_tuning.POWER_FAILURES
        for step in steps_of_style(THEMES[theme], group, families, random):
            fields = {name: value for name, value in asdict(step).items() if name in NarrowStep.__struct_fields__}
            # Most fault models let all servers stop at once only in a power failure.
            needs_power = step.restart == "all" and "power" in families
            steps.append(NarrowStep(**fields, loses_power=needs_power or (loses_power and step.restart != "nobody")))
    return replace(test, plan=Plan((), Outline(test.time), narrow=tuple(steps)))


def _combined_steps(
    grammar: Grammar, faults: Sequence[str], counts: Counter[str], random: Random
) -> Iterator[CombinedStep]:
    """Each step has one of the rarest pairs. A mild fault often accompanies it, and so is rarely the main one."""

    def progress(activity: str, fault: str) -> float:
        return (counts[pair_name(activity, fault)] + 1) / ACTIVITIES[activity].share + FAULTS[fault].is_mild

    pairs = [*product(grammar.activities, faults)]
    mild_faults = [name for name in faults if FAULTS[name].is_mild and random.random() < search_tuning.MILD_WALKS]
    for _ in range(search_tuning.COMBINED_STEPS):
        random.shuffle(pairs)
        activity, fault = min(pairs, key=lambda pair: progress(*pair))
        also = tuple(name for name in mild_faults if name != fault and random.random() < search_tuning.MILD_STEPS)
        if also and random.random() < search_tuning.ONLY_MILD_STEPS:
            fault, also = also[0], also[1:]
        counts.update(pair_name(activity, name) for name in (fault, *also))
        weights = {
            name: SEQUELS[name].weight_after_damage if FAULTS[fault].damages_files else SEQUELS[name].weight
            for name in grammar.sequels
        }
        yield CombinedStep(activity, fault, weighted(weights, random), random.getrandbits(32), grammar.group, also)
