"""Says in at most four lines what a pass covers:

    Tried: crash-point injection (15 of 23 points), random faults (9 types), walks (90 steps), skipped time
    Not reached: large values, 5 servers. About 10 more runs would reach them (--seeds 13)
    Never tested: retries (pass `retry=True` to the client)
    myraft: no message reached Server.on_Install

A feature that concerns only some of the systems follows their names.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Final

from splitbrain.nemesis.walk_steps import pair_name
from splitbrain.reports.formatting.labels import fault_name
from splitbrain.reports.formatting.text import pluralize, sanitize_text
from splitbrain.reports.metrics.crash_points import SiteCoverage
from splitbrain.reports.metrics.handlers import KNOB_ADVICE
from splitbrain.support.lists import listed

from ...definition.catalogue import SYSTEMS
from ...search.features import LABELS
from ..execution.forecast import Estimate
from ..grouping.tally import Tally

MAX_NAMED: Final = 3
"""More systems or fault types than this are only counted."""


def coverage_sentences(tally: Tally, *, verbose: bool = False) -> list[str]:
    """After a failure, only `verbose` lists what was tried."""
    outlook = tally.outlook
    tried = {system: tally.tried[system].names for system in outlook.forecasts if system in tally.tried}
    sentences = []
    if verbose or not tally.failures:
        sentences.append(_tried(tally, tried))
    if not tally.failures:
        sentences += (_not_reached(tally, tried), _never_tested(tally))
    sentences.append(_unreached_handlers(tally, verbose=verbose))
    return [sentence for sentence in sentences if sentence]


def pair_counts(tally: Tally, system: str) -> dict[tuple[str, str], int]:
    """Return how often each fault that the system allows has begun at each moment of a walk."""
    counts = tally.sites.get(system, SiteCoverage()).pairs
    possible = (pair for forecast in tally.outlook.forecasts.get(system, ()) for pair in forecast.pairs)
    return {pair: counts[pair_name(*pair)] for pair in possible}


def _tried(tally: Tally, tried: Mapping[str, set[str]]) -> str:
    def with_counts(feature: str, systems: Collection[str]) -> str:
        counts = _counts(tally, feature, systems)
        return f"{LABELS[feature]} ({counts})" if counts else LABELS[feature]

    missed = {
        system: {name for forecast in tally.outlook.forecasts[system] for name in forecast.attempted} - names
        for system, names in tried.items()
    }
    # A failure ends a search, whose later runs are then discarded.
    without_effect = "" if tally.failures else _features(tally, missed)
    parts = (("Tried", _features(tally, tried, with_counts)), ("Planned without effect", without_effect))
    return ". ".join(f"{heading}: {text}" for heading, text in parts if text)


def _not_reached(tally: Tally, tried: Mapping[str, set[str]]) -> str:
    estimates = {system: dict(_earliest(tally, system, names)) for system, names in tried.items()}
    needed = [estimate for by_feature in estimates.values() for estimate in by_feature.values()]
    if not needed:
        return ""
    seeds, more = max(needed)
    them = "this" if len({name for by_feature in estimates.values() for name in by_feature}) == 1 else "them"
    if tally.outlook.is_search:
        each = " per configuration" if len(tally.runs) > 1 else ""
        advice = f"About {pluralize(more, 'more run')}{each} would reach {them} (--seeds {seeds})"
    else:
        advice = f"A search would reach {them} in about {pluralize(seeds, 'run')} (--until-failure --seeds {seeds})"
    return f"Not reached: {_features(tally, estimates)}. {advice}"


def _never_tested(tally: Tally) -> str:
    """List what none of a system's tests can reach."""
    parts = []
    for system, (first, *others) in sorted(tally.outlook.forecasts.items()):
        common = [text for text in first.never_tested if all(text in other.never_tested for other in others)]
        if common and system in tally.tried:
            where = f"in {sanitize_text(tally.name_of(system))}: " if len(tally.operations) > 1 else ""
            parts.append(where + ", ".join(common))
    return f"Never tested: {'; '.join(parts)}" if parts else ""


def _earliest(tally: Tally, system: str, tried: set[str]) -> Iterator[tuple[str, Estimate]]:
    """Yield each feature that the system has not had, with the estimate of the test that would have it first."""
    forecasts = tally.outlook.forecasts[system]
    for feature in LABELS.keys() - tried:
        if estimates := [forecast.upcoming[feature] for forecast in forecasts if feature in forecast.upcoming]:
            yield feature, min(estimates)


def _features(
    tally: Tally,
    by_system: Mapping[str, Collection[str]],
    label: Callable[[str, Collection[str]], str] = lambda feature, _: LABELS[feature],
) -> str:
    """Such as `random faults; in paxos and raft: walks, 5 servers`."""
    groups: defaultdict[tuple[str, ...], list[str]] = defaultdict(list)
    for feature in LABELS:
        if systems := tuple(sorted(system for system, features in by_system.items() if feature in features)):
            groups[systems].append(label(feature, systems))
    parts = []
    for systems in sorted(groups, key=len, reverse=True):
        names = listed(sanitize_text(tally.name_of(system)) for system in systems)
        where = f"in {names if len(systems) <= MAX_NAMED else pluralize(len(systems), 'system')}: "
        parts.append((where if len(systems) < len(tally.operations) else "") + ", ".join(groups[systems]))
    return "; ".join(parts)


def _counts(tally: Tally, feature: str, systems: Collection[str]) -> str:
    """How much of a strategy the systems have had, or "" if it has no measure."""
    sites = [tally.sites.get(system, SiteCoverage()) for system in systems]
    if feature == "aimed":
        tried, seen = sum(len(each.tried) for each in sites), sum(len(each.seen) for each in sites)
        return f"{tried:,} of {pluralize(seen, 'point')}" if seen else "saw no file changes"
    if feature == "stall":
        return pluralize(sum(len(each.stalled) for each in sites), "location")
    if feature == "walk":
        steps = pluralize(sum(tally.tried[system].steps for system in systems), "step")
        counts = [count for system in systems for count in pair_counts(tally, system).values()]
        return f"{steps}, {sum(map(bool, counts))} of {pluralize(len(counts), 'pair')}"
    if feature == "drawn":
        types = sorted({fault_name(name) for system in systems for name in tally.tried[system].random_fault_types})
        return ", ".join(types) if len(types) <= MAX_NAMED else f"{len(types)} types"
    return ""


def _unreached_handlers(tally: Tally, *, verbose: bool) -> str:
    """Nothing shows which faults a handler needs, so a test that narrows the faults lists it only if `verbose`."""
    shown = {
        system: handlers
        for system, handlers in tally.unreached_handlers.items()
        if verbose or system in tally.outlook.with_default_faults
    }
    text = "; ".join(f"{tally.name_of(system)}: {handlers.sentence}" for system, handlers in shown.items())
    return sanitize_text(text, 1_000) + ("" if shown.keys() <= SYSTEMS.keys() else KNOB_ADVICE)
