"""Plans a crash-point injection run from the points that earlier runs have tried.

An `Aim` holds the parameters of such a run. Its *moves*, such as deposing the leader, drive servers into rare code.
"""

from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.injection.point_kinds import FILE, KINDS
from splitbrain.nemesis.plan import Aim, Move, Outline, Plan
from splitbrain.nemesis.search_tuning import (
    EXPENSIVE_MOVES,
    LARGE_RUNS,
    MAX_CRASH_POINT_FAULTS,
    MAY_REST,
    MOVE_ORDER,
    SMALL_RUNS,
)
from splitbrain.nemesis.selection import allowed, is_swarm, parse
from splitbrain.systems import large_values
from splitbrain.systems.random_streams import stream

from ...definition import catalogue
from ...definition.test import Test
from ...runner.preparation import resolve
from ...runner.prepared_run import deploy
from ...runtimes.registry import runtime_kind_for
from ..coverage_table import CoverageTable
from ..risky_settings import LARGE_VALUES

FAULTS_OF_MOVE: Final[dict[Move, tuple[str, ...]]] = {
    "depose": ("partition",),
    "idle": ("idle",),
    "restart": ("kill",),
    "lag": ("kill",),
    "blackout": ("power",),
    "depend": ("partition", "kill"),
}
"""The fault types that each move uses."""


def leaves_faults_open(test: Test) -> bool:
    """Whether the test is simulated, and leaves its faults to the search."""
    # The user has fixed the faults, the requests or the event order (`trace`), or asks for a special kind of test.
    is_chosen = test.plan or test.schedule or test.requests or test.trace or test.upgrade or test.beyond_tolerance
    if is_chosen or not test.rules.has_aimed_runs or not runtime_kind_for(test).is_deterministic:
        return False
    return not resolve(test)[1].script  # A workload's script drives the whole run itself.


def is_traced(test: Test) -> bool:
    """Whether the test runs external programs in the simulator, as opposed to nodes or services."""
    return resolve(test)[0].fault_model.traced


def may_choose_faults(test: Test) -> bool:
    """Whether the test runs programs in the simulator, and leaves its faults to the search."""
    return leaves_faults_open(test) and is_traced(test)


def first_aim(test: Test) -> Aim | None:
    """Return the initial crash-point parameters, or None if the test's faults are fixed or cannot target points."""
    if not may_choose_faults(test):
        return None
    system, workload = resolve(test)
    model = system.fault_model.among(deploy(system, test).groups)
    names = {*parse(test.faults, model)}
    if is_swarm(test.faults):  # the default selection
        names |= {"power", "kill"}.intersection(allowed(model))
        # "idle" skips more than a day, so it needs a workload whose data is known not to expire.
        if not catalogue.is_users(test.workload) and not workload.expires:
            names.add("idle")
    kill: Family | None = "kill" if "kill" in names else None
    power: Family | None = "power" if "power" in names else None
    if system.database is None:  # A kill of a Maelstrom program loses its unsynced writes.
        power, names = kill, names - {"power"}
    moves = tuple(move for move in MOVE_ORDER if names.issuperset(FAULTS_OF_MOVE.get(move, ())))
    has_sizes = "large" in catalogue.options(system, test.workload).get(large_values.OPTION, ())
    may_enlarge = has_sizes and large_values.OPTION not in dict(test.options)
    # Types of points other than file operations. The one without a `namer` is for thread suspension.
    kinds = tuple(name for name, kind in KINDS.items() if name != FILE and kind.namer and kind.family in names)
    return (
        # `kill` becomes `at_changes`, the fault before a file change. `power` becomes `at_syncs`.
        Aim(moves, kill, power, MAX_CRASH_POINT_FAULTS, enlarges_values=may_enlarge, kinds=kinds)
        if kill or power or kinds
        else None
    )


def with_crash_point_plan(test: Test, initial_aim: Aim, table: CoverageTable) -> Test:
    """Give the test a plan that targets the least-tried crash points. After the first run, shuffle the moves."""
    avoided = table.avoided
    if not initial_aim.at_changes:  # Without kills, no fault would be left.
        avoided = avoided.difference(MAY_REST)  # MAY_REST: the fault types that the table disables temporarily
    moves = [move for move in initial_aim.moves if avoided.isdisjoint(FAULTS_OF_MOVE.get(move, ()))]
    if table.runs:
        stream(test.seed, "nemesis", "moves").shuffle(moves)
        if table.runs == 1:  # A run may use up its faults before its last moves, and only this finds a missing sync.
            moves.sort(key=lambda move: move != "blackout")
    else:
        moves = [move for move in moves if move not in EXPENSIVE_MOVES]
    may_enlarge = initial_aim.enlarges_values and LARGE_VALUES.name not in avoided and table.runs >= SMALL_RUNS
    enlarges = may_enlarge and stream(test.seed, "nemesis", "values").random() < LARGE_RUNS
    tried = tuple(sorted(table.tried.items()))
    spared = tuple(sorted(table.failing))  # These points are skipped, because their failure is known.
    aim = replace(initial_aim, moves=tuple(moves), tried=tried, spared=spared, enlarges_values=enlarges)
    if aim.at_syncs in avoided:
        aim = replace(aim, at_syncs=None)
    options = (*test.options, (large_values.OPTION, "large")) if enlarges else test.options
    return replace(test, options=options, plan=Plan((), Outline(test.time), aim=aim))
