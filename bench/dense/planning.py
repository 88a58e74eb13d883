"""Generates the dense walks of a test from its seed."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from random import Random
from typing import Final

from splitbrain.nemesis.partitions import SHAPES
from splitbrain.systems.random_streams import stream

from ..definition.catalogue import is_users
from ..definition.test import Test
from ..runner.preparation import resolve, selected_families
from ..runner.prepared_run import deploy
from ..runner.requests.read_only import reads_of
from ..runner.requests.scenario import plain_writes
from ..runtimes.registry import runtime_kind_for
from .steps import Step, Walk
from .themes import OVERWRITING_WALKS, STEPS_PER_STYLE, THEMES_OF_SEED, Theme

RESTART_FAULTS: Final = ("kill", "disk.reorder", "disk.torn")
MIN_WEIGHT_FACTOR: Final = 0.2


def supports_walks(test: Test) -> bool:
    """Whether the test simulates Python nodes under partitions, with a bundled workload of reads and writes."""
    if test.schedule or not runtime_kind_for(test).is_deterministic:
        return False
    system, _ = resolve(test)
    if system.fault_model.foreign or test.beyond_tolerance or deploy(system, test).platform is not None:
        return False  # A platform hosts asyncio services.
    return has_plain_requests(test) and "partition" in selected_families(test)


def has_plain_requests(test: Test) -> bool:
    """Whether a strategy may send its own reads and writes of single keys, instead of the workload's requests."""
    if is_users(test.workload):  # It may rely on the order of its requests.
        return False
    _, workload = resolve(test)
    calls = workload.calls_of(test)
    return bool(reads_of(workload, calls) and plain_writes(calls))


def walks_of(test: Test) -> Iterator[Walk]:
    """Yield the walks of the seed. They use only the fault types that the test selects and the system tolerates."""
    families = selected_families(test)
    group_sizes = Counter(deploy(resolve(test)[0], test).groups.values())
    groups = [group for group, size in group_sizes.items() if size > 1] or list(group_sizes)
    for number, theme in enumerate(THEMES_OF_SEED):
        random = stream(test.seed, "nemesis", "dense", str(number))
        steps: list[Step] = []
        for _ in range(theme.styles):
            steps += steps_of_style(theme, random.choice(groups), families, random)
        message_faults = [fault for fault in theme.message_faults if fault.family in families]
        yield Walk(
            seed=test.seed,
            keys=random.choice((1, test.keys)) if len(groups) == 1 else test.keys,  # Each group needs traffic.
            overwrites=random.random() < OVERWRITING_WALKS,
            message_faults=tuple(fault for fault in message_faults if random.random() < theme.message_faults[fault]),
            steps=tuple(steps),
        )


def steps_of_style(theme: Theme, group: str, families: Collection[str], random: Random) -> Iterator[Step]:
    """Yield a few steps from one draw of the theme's probabilities."""

    def choices[Choice](weights: Mapping[Choice, int]) -> Iterator[Choice]:
        scaled = [weight * random.uniform(MIN_WEIGHT_FACTOR, 1) for weight in weights.values()]
        return iter(random.choices(list(weights), scaled, k=STEPS_PER_STYLE))

    allowed_departures = {"separate", *SHAPES, *families}
    departures = choices({name: weight for name, weight in theme.departures.items() if name in allowed_departures})
    starts = choices(theme.starts)
    changes = choices(theme.changes)
    restarts = choices(theme.restarts)
    restart_faults = [family for family in RESTART_FAULTS if family in families]
    quorum_losses = random.choice(theme.quorum_losses) if "kill" in families else 0
    replier_restarts = random.choice(theme.replier_restarts) if "kill" in families else 0
    races = random.choice(theme.races) if "pause" in families else 0
    admin_operations = random.choice(theme.admin_operations) if "admin" in families else 0
    quiet_steps = random.choice(theme.quiet_steps)
    hides = random.choice(theme.hides)
    max_requests = random.choice(theme.max_requests)
    max_operations = random.choice(theme.max_operations)
    for usual_ending in choices(theme.endings):
        is_quiet = random.random() < quiet_steps
        ending = "election" if is_quiet else usual_ending
        yield Step(
            seed=random.getrandbits(32),
            group=group,
            start=next(starts),
            loses_quorum=random.random() < quorum_losses,
            change=next(changes),
            departure=next(departures),
            restart=next(restarts) if restart_faults else "nobody",
            restart_fault=random.choice(restart_faults or ["kill"]),
            races=random.random() < races,
            administers=random.random() < admin_operations,
            requests=0 if is_quiet else random.randint(1, max_requests),
            hides=random.random() < hides,
            restarts_replier=random.random() < replier_restarts,
            ending=ending,
            # Log-uniform, so that most steps are short.
            operations=int(max_operations ** random.random()) if ending in ("operations", "rare") else 0,
        )
