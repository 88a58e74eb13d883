import itertools
import random
from collections import Counter
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain.errors import UsageError
from splitbrain.nemesis.cluster.state import ClusterState
from splitbrain.nemesis.effects import new_effect, none_had_effect
from splitbrain.nemesis.family import FAMILIES, type_of
from splitbrain.nemesis.fault import Effect, Fault, Trigger
from splitbrain.nemesis.injection.targets import resolve
from splitbrain.nemesis.partitions import SHAPES
from splitbrain.nemesis.planning.schedule import BASIC_FAULTS, LONGER, OVERTIME, SCHEDULE_LENGTH_NS, plan
from splitbrain.nemesis.sampling import log_uniform
from splitbrain.nemesis.selection import DEMANDS, allowed, limit, parse
from splitbrain.systems.system import FaultModel, Tolerance, everyone, minority, one_or_minority

MILLISECOND, SECOND = 1_000_000, 1_000_000_000
GROUPS = {"s1": "servers", "s2": "servers", "s3": "servers", "vs": "view"}
MODEL = FaultModel({"servers": Tolerance(kill=1, pause=1), "view": Tolerance()}, None, "")
EVERYTHING = FaultModel(
    {"servers": Tolerance(kill=2, pause=2, crash=1, lose=1, torn=True, drift=0.01, jump=SECOND)},
    None,
    "",
    leaders=True,
    admin={"add": lambda nodes, random: "s4"},
)
EPISODES = ",".join(BASIC_FAULTS)
SEEDS = st.integers(0, 2**32)


def draw(seed: int, faults: str = "swarm", model: FaultModel = MODEL, duration: int = 2 * SECOND) -> tuple[Fault, ...]:
    return plan(
        faults, model=model, groups=GROUPS, messages=("Ping", "Pong"), duration=duration, random=random.Random(seed)
    )


def earliest_end(fault: Fault) -> int:
    """When the fault is over if it begins as soon as it may."""
    return min(fault.begins + fault.lasts, fault.by or fault.begins + fault.lasts)


def test_faults_none_gives_an_empty_schedule() -> None:
    assert draw(0, "none") == ()


@pytest.mark.slow
@given(SEEDS, st.integers(1 * MILLISECOND, 60 * SECOND))
def test_faults_are_numbered_in_order_and_begin_within_the_duration(seed: int, duration: int) -> None:
    faults = draw(seed, EPISODES, duration=duration)
    assert faults
    assert [fault.unit for fault in faults] == list(range(len(faults)))
    times = [fault.begins for fault in faults]
    assert times == sorted(times)
    assert 0 <= times[0] <= OVERTIME * duration / 10
    assert times[-1] < (OVERTIME * duration if duration < 1.5 * SCHEDULE_LENGTH_NS else (LONGER + 1) * duration)
    assert all(fault.lasts > 0 for fault in faults)


@pytest.mark.slow
@given(SEEDS)
def test_equal_seeds_give_equal_plans(seed: int) -> None:
    assert draw(seed) == draw(seed)


@pytest.mark.slow
@given(SEEDS)
def test_faults_of_one_family_do_not_overlap(seed: int) -> None:
    ends: dict[str, int] = {}
    for fault in draw(seed, EPISODES):
        assert fault.begins > ends.get(fault.family, -1)
        ends[fault.family] = earliest_end(fault)


@pytest.mark.slow
@given(SEEDS)
def test_there_are_quiet_gaps_between_episodes(seed: int) -> None:
    end, gaps = 0, 0
    faults = draw(seed, "partition,kill", duration=20 * SECOND)
    for fault in faults:
        gaps += fault.begins > end
        end = max(end, earliest_end(fault))
    assert gaps >= len(faults) / 2 - 1


@pytest.mark.slow
def test_fault_types_vary_by_run_and_all_variants_occur() -> None:
    parts = Counter(
        frozenset(fault.family for fault in draw(seed, duration=SCHEDULE_LENGTH_NS) if fault.family in BASIC_FAULTS)
        for seed in range(1000)
    )
    assert len(parts) == 2 ** len(BASIC_FAULTS) - 1


@pytest.mark.slow
@pytest.mark.long
def test_plans_grow_with_the_run_and_fill_it() -> None:
    """Patterns too, and each part of a long run has families of its own."""
    duration = 30 * SCHEDULE_LENGTH_NS
    for seed in range(20):
        faults = draw(seed, model=EVERYTHING, duration=duration)
        in_each = Counter(fault.begins * 10 // duration for fault in faults)
        assert set(in_each) >= set(range(10))
        assert max(in_each.values()) < len(faults) / 2
    leaders = draw(0, "leaders", EVERYTHING, duration)
    assert {fault.begins * 10 // duration for fault in leaders} >= set(range(10))
    assert [fault.unit for fault in leaders] == list(range(len(leaders)))


@pytest.mark.slow
@pytest.mark.long
@given(SEEDS, st.sampled_from([2 * SECOND, 3 * SCHEDULE_LENGTH_NS]))
def test_every_fault_ends_within_its_schedule(seed: int, duration: int) -> None:
    """So clients are served after it, however little they were before."""
    expected = OVERTIME * duration if duration < SCHEDULE_LENGTH_NS else SCHEDULE_LENGTH_NS
    for fault in draw(seed, model=EVERYTHING, duration=duration):
        assert earliest_end(fault) <= (fault.begins // expected + 1) * expected


@pytest.mark.slow
@given(SEEDS)
def test_faults_respect_the_rest_period_of_a_system(seed: int) -> None:
    for fault in draw(seed, model=replace(EVERYTHING, rest=0.5)):
        assert earliest_end(fault) <= OVERTIME * SECOND


def test_permanent_crashes_stay_within_the_tolerance() -> None:
    """What came after that would only be kills, of a system that has no server to spare any more."""
    crashes = [
        sum(fault.family == "crash" for fault in draw(seed, "kill,crash", EVERYTHING, 5 * SCHEDULE_LENGTH_NS))
        for seed in range(20)
    ]
    assert crashes == [1] * 20


@pytest.mark.slow
def test_fixed_families_are_all_used() -> None:
    for seed in range(50):
        assert {fault.family for fault in draw(seed, "partition,kill", duration=60 * SECOND)} == {"partition", "kill"}


@pytest.mark.slow
def test_about_a_third_of_faults_have_a_trigger() -> None:
    faults = [fault for seed in range(500) for fault in draw(seed, "swarm", replace(MODEL, swarm=BASIC_FAULTS))]
    triggered = [fault for fault in faults if isinstance(fault.at, Trigger)]
    assert 0.3 < len(triggered) / len(faults) < 0.37
    assert all(fault.on != "trigger" for fault in faults if not isinstance(fault.at, Trigger))


@pytest.mark.slow
@pytest.mark.parametrize("foreign", [False, True])
@given(SEEDS)
def test_each_named_family_has_a_turn_that_waits_for_no_trigger(foreign: bool, seed: int) -> None:
    faults = draw(seed, "partition,kill,pause", replace(MODEL, foreign=foreign))
    timed = {fault.family for fault in faults if isinstance(fault.at, int) and fault.at <= 1.5 * SECOND}
    assert timed == {"partition", "kill", "pause"}


def test_the_primary_is_cut_off_while_clients_reach_it() -> None:
    runs = [draw(seed, "partition") for seed in range(300)]
    wanted = [any(fault.on == "primaries" and fault.shape in ("isolate", "sides") for fault in run) for run in runs]
    assert sum(wanted) > 150


@given(SEEDS)
def test_kills_and_pauses_of_programs_take_turns_where_one_server_may_be_away(seed: int) -> None:
    model = replace(MODEL, foreign=True)
    spans = sorted((fault.begins, fault.begins + fault.lasts) for fault in draw(seed, "kill,pause", model))
    assert all(end < start for (_, end), (start, _) in itertools.pairwise(spans))


def test_kills_and_pauses_meet_where_two_servers_may_be_away() -> None:
    model = replace(MODEL, groups={"servers": Tolerance(kill=2, pause=2)}, foreign=True)
    faults = draw(0, "kill,pause", model)
    assert any(second.begins < first.begins + first.lasts for first, second in itertools.pairwise(faults))


@pytest.mark.slow
@given(SEEDS)
def test_parameters_belong_to_their_families(seed: int) -> None:
    for fault in draw(seed, ",".join(allowed(EVERYTHING)), EVERYTHING):
        assert (fault.shape in SHAPES) == (fault.family == "partition")
        if fault.family == "links.hold":  # of all connections, with or without a pace
            assert (fault.rate, fault.delay, fault.jitter, len(fault.ends)) == (0, 0, 0, 2)
            continue
        assert (0 < fault.rate <= 1) == (fault.family.startswith("messages.") or type_of(fault.family).accepts("rate"))
        assert (fault.delay > 0) == (type_of(fault.family).accepts("delay"))
        assert (fault.bandwidth > 0) == (type_of(fault.family).accepts("bandwidth"))
        assert 0 <= fault.jitter <= fault.delay
        assert fault.jitter == 0 or type_of(fault.family).accepts("jitter")


def test_shapes_that_need_more_servers_are_not_drawn() -> None:
    model = FaultModel({"servers": Tolerance()}, None, "")
    for seed in range(200):
        faults = plan(
            "partition", model=model, groups={"s1": "servers"}, messages=(), duration=SECOND, random=random.Random(seed)
        )
        assert all(SHAPES[fault.shape].servers == 1 for fault in faults)


def test_all_servers_are_stopped_only_where_that_is_tolerated() -> None:
    durable = replace(MODEL, groups={"servers": Tolerance(kill=3, pause=0), "view": Tolerance()})
    assert any(fault.on == "all" for seed in range(100) for fault in draw(seed, "kill", durable))
    assert not any(fault.on == "all" for seed in range(100) for fault in draw(seed, "kill"))


def test_tolerance_depends_on_the_server_count() -> None:
    model = FaultModel({"server": Tolerance(kill=everyone, pause=one_or_minority, crash=minority)}, None, "")
    for size, crashes in ((1, 0), (2, 0), (3, 1), (4, 1), (5, 2), (7, 3)):
        groups = {f"s{number}": "server" for number in range(size)}
        (tolerance,) = model.among(groups).groups.values()
        limits = [limit(family, tolerance) for family in ("kill", "pause", "crash")]
        assert limits == [size, max(1, crashes), crashes]
        cluster = ClusterState(groups=groups, clients=("c0",), up=frozenset(groups))
        fault = Fault(unit=0, family="crash", at=0, lasts=1, on="all")
        unit = resolve(fault, cluster, model.among(groups), random.Random(0))
        assert (len(unit.nodes), unit.fault.family) == (crashes or size, "crash" if crashes else "kill")


def test_the_swarm_keeps_to_the_fault_model() -> None:
    fragile = FaultModel({"servers": Tolerance(pause=1, cut=False)}, None, "")
    assert allowed(fragile) == ("pause", "cpu.slow")
    assert {fault.family for seed in range(50) for fault in draw(seed, model=fragile)} == {"pause"}


def test_the_refusal_of_power_says_how_a_database_allows_it() -> None:
    database = FaultModel({"servers": Tolerance(kill=1, pause=1)}, None, "", foreign=True)
    with pytest.raises(UsageError, match="add `power=1` to the system's `Tolerance`"):
        draw(0, "power", database)
    allowing = replace(database, groups={"servers": Tolerance(kill=1, pause=1, power=1)})
    assert {fault.family for fault in draw(0, "power", allowing)} == {"power"}


def test_beyond_tolerance_draws_every_family() -> None:
    nothing = FaultModel({"servers": Tolerance(cut=False)}, None, "")
    drawn = {
        fault.family
        for seed in range(50)
        for fault in plan(
            "swarm",
            model=nothing,
            groups=GROUPS,
            messages=("Ping", "Pong"),
            duration=SECOND,
            random=random.Random(seed),
            beyond_tolerance=True,
        )
    }
    defaults = {name for name in FAMILIES if "swarm" in type_of(name).groups}
    assert drawn == defaults - {"admin", "deploy"}, "these nodes have no operations, and are not external servers"


def test_a_prefix_names_all_its_families() -> None:
    drawn = {fault.family for seed in range(20) for fault in draw(seed, "messages", duration=20 * SECOND)}
    assert drawn == {"messages.loss", "messages.duplicate", "messages.delay", "messages.hold"}


@pytest.mark.parametrize(
    ("faults", "complaint"),
    [
        ("kil", "unknown fault type 'kil'; did you mean kill"),
        ("none,partition", "none cannot be combined with other faults"),
        ("kill,,pause", "unknown fault type ''"),
        ("", "unknown fault type ''"),
        ("swarm,kill", "kill is beyond the system's fault model"),
        ("kill", "kill is beyond the system's fault model, which allows partition, "),
    ],
)
def test_unusable_faults_are_reported(faults: str, complaint: str) -> None:
    with pytest.raises(UsageError) as error:
        draw(0, faults, FaultModel({"servers": Tolerance()}, None, ""))
    assert complaint in str(error.value)


def test_a_model_that_allows_nothing_has_no_swarm() -> None:
    with pytest.raises(UsageError, match="allows no faults; use --faults none"):
        draw(0, model=FaultModel({"servers": Tolerance(cut=False)}, None, ""))


def test_log_uniform_spreads_over_the_orders_of_magnitude() -> None:
    source = random.Random(0)
    draws = [log_uniform(source, 1, 1000) for _ in range(3000)]
    assert all(1 <= draw <= 1000 for draw in draws)
    for low in (1, 10, 100):
        assert 900 < sum(low <= draw < 10 * low for draw in draws) < 1100


# What a small primary-backup system of five clients sends: the time between two messages of a link, either way.
TRAFFIC = {
    **{("s1", f"c{i}"): 20 * MILLISECOND for i in range(5)},
    **{(server, "vs"): 100 * MILLISECOND for server in ("s1", "s2", "s3")},
    ("s1", "s2"): 10 * MILLISECOND,
}
CLUSTER = ClusterState(
    groups=GROUPS,
    clients=tuple(f"c{i}" for i in range(5)),
    up=frozenset(GROUPS),
    roles={"s1": "primary", "s2": "backup"},
    trigger="s1",
)


def effect(fault: Fault, duration: int, source: random.Random) -> Effect | None:
    """What the fault does to such a system when nothing else happens: no role changes and no syncs."""
    start = fault.begins
    if isinstance(fault.at, Trigger):
        if fault.at.moment in ("role", "sync_start", "sync_done"):
            return None
        start += fault.at.n * (4 if fault.at.moment in ("invoke", "complete") else 2) * MILLISECOND
    if start >= duration:
        return None
    unit = resolve(fault, CLUSTER, MODEL, source)
    done = new_effect(unit, start)
    lasts = min(fault.lasts, duration - start)
    for link in unit.grudge:
        messages = lasts // (TRAFFIC.get(link) or TRAFFIC.get((link[1], link[0])) or lasts + 1)
        hit = fault.rate or 1.0
        done.count += sum(source.random() < hit for _ in range(messages))
    return done


@pytest.mark.slow
@pytest.mark.long
def test_hardly_any_run_is_inert() -> None:
    silent = 0
    for seed in range(2000):
        faults = draw(seed)
        source = random.Random(seed)
        effects = [done for fault in faults if (done := effect(fault, 2 * SECOND, source)) is not None]
        silent += none_had_effect(faults, effects)
    assert silent < 0.01 * 2000


def test_a_kind_of_faults_means_the_families_that_suit_the_system() -> None:
    assert {name.partition(".")[0] for name in parse("network", MODEL)} == {"messages"}
    assert {name.partition(".")[0] for name in parse("disk", EVERYTHING)} == {"disk"}
    real = replace(MODEL, foreign=True)
    assert set(parse("network", real)) == {"packets.loss", "packets.delay", "packets.reset"}


@pytest.mark.parametrize("faults", ["swarm", "partition,kill,power"])
def test_fault_ids_are_unique_if_a_single_server_cannot_be_partitioned(faults: str) -> None:
    model = FaultModel({"db": Tolerance(kill=1, pause=1, power=1)}, None, "", foreign=True, shapes={"isolate": 1})
    for seed in range(5):
        schedule = plan(
            faults, model=model, groups={"n1": "db"}, messages=(), duration=30 * SECOND, random=random.Random(seed)
        )
        assert len({fault.unit for fault in schedule}) == len(schedule) > 0


@pytest.mark.parametrize("family", [name for name in FAMILIES if type_of(name).required_fields and name not in DEMANDS])
def test_the_planner_sets_the_required_fields(family: str) -> None:
    """A fault with a delay or a rate of 0 would be counted, but do nothing."""
    models = (EVERYTHING, replace(EVERYTHING, foreign=True, traced=True, holds=True))
    for model in (model for model in models if not type_of(family).refusal(model)):
        options = {"groups": GROUPS, "messages": ("Ping",), "duration": 2 * SECOND, "beyond_tolerance": True}
        faults = [
            each for each in plan(family, model=model, random=random.Random(0), **options) if each.family == family
        ]
        assert faults
        assert all(getattr(fault, field) for fault in faults for field in type_of(family).required_fields)
