"""Plans a crash-point run, which stops servers at specific calls, such as just before a snapshot is renamed.

An `Aim` holds the parameters of such a run. Its *moves*, such as deposing the leader, drive servers into rare code.
`first_aim` collects everything that the test allows. `with_crash_point_plan` narrows that down for one run, using the
table of points that earlier runs have tried.
"""

from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.injection.point_kinds import FILE, KINDS
from splitbrain.nemesis.plan import Aim, Move, Outline, Plan
from splitbrain.nemesis.search_tuning import (
    EXPENSIVE_MOVES,
    FINAL_MOVE,
    MAX_CRASH_POINT_FAULTS,
    MAX_SHUTDOWN_FAULTS,
    MAX_UPGRADE_FAULTS,
    MAY_REST,
    MOVE_ORDER,
    SKIP_FAULTS,
    SKIP_MOVES,
)
from splitbrain.nemesis.selection import allowed, is_swarm, parse
from splitbrain.systems import large_values
from splitbrain.systems.random_streams import stream
from splitbrain.systems.traits import has_verified_declaration

from ...checking.runs.expiry import ExpiryDeclarations
from ...definition import catalogue
from ...definition.test import Test
from ...setup.setup import Setup
from ..coverage_table import CoverageTable
from ..risky_settings import LARGE_VALUES, aim_of, with_aim

FAULTS_OF_MOVE: Final[dict[Move, tuple[str, ...]]] = {
    "admin": ("admin",),
    "deploy": ("deploy",),
    "depose": ("partition",),
    "idle": ("idle",),
    "restart": ("kill",),
    "lag": ("kill",),
    "blackout": ("power",),
    "depend": ("partition", "kill"),
}
"""The fault types that each move uses."""
SHORT_RUN_MOVES: Final[tuple[Move, ...]] = ("restart", "depose")
"""The short run has the first of these that the test allows."""


def leaves_faults_open(setup: Setup) -> bool:
    """Whether the test is simulated, and leaves its faults to the search."""
    test = setup.test
    # The user has fixed the faults, the requests or the event order (`trace`), or asks for a special kind of test.
    is_chosen = test.plan or test.schedule or test.requests or test.trace or test.beyond_tolerance
    # A workload's script drives the whole run itself.
    return setup.kind.is_deterministic and not (is_chosen or setup.workload.script)


def may_choose_faults(setup: Setup) -> bool:
    """Whether the test runs programs in the simulator, and leaves its faults to the search."""
    return leaves_faults_open(setup) and setup.is_traced


def first_aim(setup: Setup) -> Aim | None:
    """Return the initial crash-point parameters, or None if the test's faults are fixed or cannot target points."""
    if not may_choose_faults(setup):
        return None
    test, system = setup.test, setup.system
    fault_types = _fault_types(setup)
    kill: Family | None = "kill" if "kill" in fault_types else None
    power: Family | None = "power" if "power" in fault_types else None
    # For a Maelstrom program, a kill replaces a power failure: it loses unsynced writes too.
    if system.database is None:
        power, fault_types = kill, fault_types - {"power"}
    moves = tuple(move for move in (*MOVE_ORDER, FINAL_MOVE) if fault_types.issuperset(FAULTS_OF_MOVE.get(move, ())))
    offers_large_values = "large" in catalogue.options(system, test.workload).get(large_values.OPTION, ())
    may_enlarge = offers_large_values and large_values.OPTION not in dict(test.options)
    # Types of points other than file operations. The one without a `namer` is for thread suspension.
    point_kinds = tuple(
        name for name, kind in KINDS.items() if name != FILE and kind.namer and kind.family in fault_types
    )
    most = MAX_CRASH_POINT_FAULTS + (MAX_SHUTDOWN_FAULTS if FINAL_MOVE in moves else 0)
    if test.upgrade:
        most += MAX_UPGRADE_FAULTS
    return (
        # `kill` becomes `at_changes`, the fault before a file change. `power` becomes `at_syncs`.
        Aim(moves, kill, power, most, enlarges_values=may_enlarge, kinds=point_kinds)
        if kill or power or point_kinds
        else None
    )


def short_run_of(setup: Setup) -> Test | None:
    """Return a run that stores some data and has one fault, or None if the test has no such run.

    It precedes a search. Many mistakes in a declaration show only when a server must rejoin its cluster.
    """
    test = setup.test
    if not may_choose_faults(setup) or test.upgrade or has_verified_declaration(setup.system):
        return None
    fault_types = _fault_types(setup)
    for move in SHORT_RUN_MOVES:
        if fault_types.issuperset(FAULTS_OF_MOVE[move]):
            aim = Aim(("fill", move), at_changes=None, at_syncs=None, most=0)
            return replace(test, plan=Plan((), Outline(test.time), aim=aim))
    return None


def with_crash_point_plan(test: Test, initial_aim: Aim, table: CoverageTable, *, enlarges_values: bool = False) -> Test:
    """Give the test a plan that targets the least-tried crash points. After the first run, shuffle the moves."""
    avoided = table.avoided
    # Without kills, keep the fault types that the table disables temporarily (MAY_REST), or none would be left.
    if not initial_aim.at_changes:
        avoided = avoided.difference(MAY_REST)
    moves = [move for move in initial_aim.moves if avoided.isdisjoint(FAULTS_OF_MOVE.get(move, ()))]
    earlier_runs = table.runs + table.position.turns.get("aimed", 0)
    if earlier_runs:
        repeated = [move for move in moves if move != FINAL_MOVE]
        stream(test.seed, "nemesis", "moves").shuffle(repeated)
        moves[: len(repeated)] = repeated
        # The second run starts with the blackout, the only move that finds a missing sync. Otherwise it could use up
        # its faults before that move.
        if earlier_runs == 1:
            moves.sort(key=lambda move: move != "blackout")
    else:
        postponed = set(EXPENSIVE_MOVES)
        # Without kills, servers stop only at syncs. One that never syncs would pass without any fault.
        if not initial_aim.at_changes:
            postponed.discard("blackout")
        moves = [move for move in moves if move not in postponed]

    enlarges = enlarges_values and initial_aim.enlarges_values and LARGE_VALUES not in avoided
    tried = tuple(sorted(table.tried.items()))
    spared = tuple(sorted(table.failing))  # These points are skipped, because their failure is known.
    aim = replace(initial_aim, moves=tuple(moves), tried=tried, spared=spared, enlarges_values=enlarges)
    if aim.at_syncs in avoided:
        aim = replace(aim, at_syncs=None)
    options = (*test.options, (large_values.OPTION, "large")) if enlarges else test.options
    return replace(test, options=options, plan=Plan((), Outline(test.time), aim=aim))


def needs_skip_runs(setup: Setup) -> bool:
    """Whether time may be skipped, but only in runs of its own, because that may make a correct system fail."""
    return _may_skip_time(setup) and _declared_expiry(setup) != {False}


def with_only_skips(test: Test, setup: Setup) -> Test:
    """Reduce a crash-point run to time skips and restarts, with a few faults at the crash points of slow timers.

    Declared expiry could explain any failure at those points, and no further declaration would decide it.
    """
    moves = tuple(move for move in SKIP_MOVES if move != "restart" or move in aim_of(test).moves)
    return with_aim(test, moves=moves, most=0 if True in _declared_expiry(setup) else SKIP_FAULTS)


def _may_skip_time(setup: Setup) -> bool:
    """A skip is longer than a day, so it needs a workload whose data is known not to expire."""
    test = setup.test
    return is_swarm(test.faults) and not (catalogue.is_users(test.workload) or setup.workload.expires)


def _declared_expiry(setup: Setup) -> set[bool | None]:
    return set(map(ExpiryDeclarations(setup).of_server, setup.groups))


def _fault_types(setup: Setup) -> set[str]:
    test, model = setup.test, setup.fault_model
    fault_types: set[str] = {*parse(test.faults, model)}
    if is_swarm(test.faults):  # the default selection
        fault_types |= {"power", "kill"}.intersection(allowed(model))
    if _may_skip_time(setup) and not needs_skip_runs(setup):
        fault_types.add("idle")
    return fault_types
