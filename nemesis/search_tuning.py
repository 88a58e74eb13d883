"""The search's probabilities and limits, each with its reason. Times are nanoseconds.

bench/search/rotation.py has the order and the shares of the runs, and bench/walks/themes.py the probabilities of walks.

A *move* drives servers towards rare crash points.
A *stall* suspends one thread at a *point*, a code location. *Localization* reruns a failure to find the point that
it needs.
"""

from typing import Final

from splitbrain.support.units import MILLISECOND, SECOND

from .family import Family
from .plan import Move

# Dividing the work (bench/search/scheduler.py)

NO_NEW_SITES_COST: Final = 3
"""The cost factor of a crash-point run with few new points. Retrying a point finds much less than the first try."""
UNTRIED_SITE_RUNS: Final = 6
"""While a known point is untried, this many initial runs are exempt from that factor. Their move order varies."""
APPLICATION_CRASH_POINT_COST: Final = 7
"""The cost factor of an application's crash-point runs, because its files mostly belong to a well-tested database."""
MAX_RUNS_WITHOUT_SITES: Final = 2
"""Crash-point injection stops if this many runs have changed no file."""
WORK_OF_START, WORK_OF_SECOND = 25, 4
"""The cost of a server start and of one virtual second, in operations. It fits servers written in C and Go."""
WORK_OF_LARGE_VALUE: Final = 6
"""The cost of an operation in a run for which the search has chosen large values."""
OVERLAP, MIN_OVERLAP = 4, 2
"""A run ignores the latest 1/OVERLAP of the earlier runs, and at least MIN_OVERLAP. They may still be running."""
FIRST_INDEPENDENT, INDEPENDENT_EVERY = 40, 16
"""From this run on, one in this many needs no earlier results. More could exceed the share of random faults."""

# Run sizes (bench/search/sizes.py)

FIRST_OPERATIONS: Final = 400
"""The length of the first run with random faults. The n-th is n times as long: common bugs show early."""
WALK_KEYS: Final = 16
"""The keys of a walk with several groups, or whose writes overwrite. A lost value then stays lost for many steps."""
WALK_CLIENTS_PER_SERVER: Final = 4
"""Some clients wait long for a response, and the others must still be able to reach their server."""
CROWD_KEYS, CROWD_CLIENTS = 32, 10
LAB_CLIENTS: Final = 5
"""Each client is a process. Five allow for concurrent requests while some clients still believe in an old leader."""

# The runs of nodes and services (bench/search/scheduler.py)

WALKS_EVERY: Final = 4
"""One run in this many has walks, because it costs as much as many runs with random faults."""
FIRST_RESIZED, RESIZED_EVERY = 22, 4
"""From this run on, one in this many has random faults and more servers."""

# Planning a crash-point run (bench/search/crash_points/planning.py, coverage_table.py)

MAX_CRASH_POINT_FAULTS: Final = 16
"""The maximum crash-point faults per run. More would save server starts, but delay the verdict and localization."""
MAX_SHUTDOWN_FAULTS: Final = 4
"""The additional crash-point faults for the graceful restarts at the end of a run."""
MAX_UPGRADE_FAULTS: Final = 16
"""The additional crash-point faults for the first starts of a new version."""
MOVE_ORDER: Final[tuple[Move, ...]] = ("admin", "depose", "idle", "burst", "restart", "lag", "blackout", "depend")
FINAL_MOVE: Final = "deploy"
"""It runs once, after all others, because a graceful shutdown syncs the files that they should find unsynced."""
EXPENSIVE_MOVES: Final = ("blackout", "depend")
"""The expensive moves that reveal few new crash points. The first run of a search usually skips them."""
BRIEF_MOVES: Final = ("restart", "blackout")
BRIEF_FAULTS: Final = 2
"""The moves and crash-point faults of the first run with large values. A full one can cost as much as ten others."""
SKIP_MOVES: Final[tuple[Move, ...]] = ("fill", "idle", "restart")
SKIP_FAULTS: Final = 4
"""The moves and crash-point faults of a run with undeclared time skips. Its new points are those of slow timers."""
MAY_REST: Final = ("partition", "power", "admin")
RESTING_RUNS: Final = 3
"""If a move with one of these fault types causes a failure without a crash point, this many runs skip the type.

A server with a stale read after every partition would otherwise fail in every run, before it reaches its rare points.
"""

# Rerunning a failure (bench/search/risky_settings.py, resized_run.py)

MIN_CONTROL_OPERATIONS: Final = 40
"""A control run with large values has as many operations as the failed run, and at least this many."""
OTHER_SEEDS: Final = 2
"""A run with small values may pass by chance, so this many more seeds are tried before the verdict is unknown."""
SIZE_CONTROL_OPERATIONS: Final = 200
"""The operations of a fault-free control run with a walk's sizes. They reach each key several times."""

# Thread suspension (bench/search/suspension/planning.py, suspension/localization.py)

MIN_STALL_NS, MAX_STALL_NS = 20 * MILLISECOND, 400 * MILLISECOND
"""Other requests must arrive during a stall. A longer one would cause elections, which pauses already test."""
MAX_TIMEOUT_SHARE: Final = 1 / 3
"""A stall takes at most this share of a client's timeout, so that its request still succeeds."""
WITHOUT_KILLS: Final = 2
"""In one run out of this many, stalls do not end in kills, which would erase a race's in-memory damage.

These runs reach checkpoints, and kill a server only after one.
"""
BACKGROUND_STALL_SHARE: Final = 1 / 10
PLAIN_RUNS: Final = 2
"""The share of time with stalls in a random-fault run. The first PLAIN_RUNS runs, and every second one, have none."""
FIRST_SUSPECTS, LAST_SUSPECTS = 3, 3
"""The number of points that localization tries individually, before and after it drops stalls that came too late."""
LOCK_SEARCH_RUNS: Final = 8
"""The number of extra runs that look for the racing thread, if the suspended one only blocked other threads."""
FOLLOWER_LAG_NS: Final = 20 * MILLISECOND
"""A follower may apply a write this long after the client received the response."""
KILLS_AT_SUSPECT: Final = 6
"""The maximum number of stalls per suspected point, if each may end in a kill."""

# The remaining constants affect how a given plan executes. Changing one changes how stored runs replay.

RECOVERY_TIMEOUT_NS: Final = 20 * SECOND
"""The time that a system gets to elect a leader or to serve again, unless it declares a different one."""
INSTANT_NS: Final = 1000
"""Shorter than any step of a server."""
MAX_ROLE_AGE_NS: Final = 450 * MILLISECOND
"""The time within which the runtime polls each server's role."""

# Executing a crash-point run (injection/crash_point_selector.py, bench/runner/crash_points/controller.py)

DOWNTIME_NS: Final = 100 * MILLISECOND
"""How long a server stays down. It usually repeats its operation after the restart, and gets one step further."""
SYNC_STALL_RANGE_NS: Final = (20 * MILLISECOND, 400 * MILLISECOND)
"""How long a sync hangs before the power fails. A response that does not wait for the sync is sent meanwhile."""
FAULT_START_WINDOW_NS: Final = 10 * MILLISECOND
"""The time within which a chosen fault begins. No other is chosen meanwhile."""
REQUEST_INTERVAL_NS: Final = SECOND // 8
BURST_INTERVAL_NS: Final = SECOND // 100
"""The mean time between two requests, and the same in a burst. Operations cost CPU time, and virtual time does not."""
RETRY_PROBABILITY: Final = 1 / 2
"""The probability of retrying a crash point at a visit. With 1, it would hit the same server in the same phase."""
MAX_MOVE_ROUNDS: Final = 3
"""The maximum number of rounds through a run's moves. Another round seldom reaches a new crash point."""
MIN_FAULTS_PER_ROUND: Final = 4
"""After a round with fewer faults than this, the run also tries the next level (see `CrashPointSelector`)."""
STUCK_AFTER_NS: Final = 5 * SECOND
"""Clients count as stuck if they are not served for this long after the last fault."""
REJOIN_NS: Final = 3 * SECOND
"""The time within which a restarted server resumes the interrupted operation, if it does so at all."""
TIME_SKIP_NS: Final = 30 * 3600 * SECOND
"""The length of a time skip: more than a day, so that daily timers expire too."""
BURST_OPERATIONS: Final = 100
"""The number of successful operations in a burst. With large values, they fill a file of most servers."""
OPERATIONS_BEFORE_UPGRADE, FILL_OPERATIONS = 40, 12
"""The successful operations before an upgrade, and before the faults of a brief run."""
RUSH_REQUESTS: Final = (6, 24)
"""The range for the number of unpaced requests that overlap a deploy or an operation. More would hide a lost write."""

# Executing a run with stalls (injection/thread_suspender.py, bench/runner/requests/suspension.py).
# injection/suspension_sampling.py defines rests, phases and open points.

MAX_SUSPENDED_THREADS: Final = 3
"""The maximum number of suspended threads per server. With more, no client would be left to overtake them."""
VISIT_INTERVAL_NS: Final = 5 * MILLISECOND
"""The mean time between two sampled visits to a server's points. Each costs a stop and a query from the tracer."""
MAX_FIRST_REST_NS: Final = SECOND
FIRST_VISIT_CHANCE: Final = 1 / 16
"""The longest rest and the chance of a stall at a point's first visit. The first request passes hundreds of points."""
PLAIN_POINT_WEIGHT: Final = 1 / 4
"""The weight of a point that is not known to synchronize, or lies in the standard library."""
PHASE_NS: Final = SECOND
POINTS_OF_PHASE: Final = (1, 1 / 4, 1 / 16)
MIN_POINTS: Final = 12
"""Each phase of this length enables one of these fractions of the points, but at least about MIN_POINTS."""
PHASES_PER_CYCLE, OPEN_PHASES = 8, 4
"""In each cycle of phases, the last OPEN_PHASES use only open points. The others discover which points are open."""
BETWEEN_OPEN: Final = 0.37
"""The interval between stalls at open points, in stall lengths. With 1/3, a resumed thread would stall again."""
SYNCS_OF_CHECKPOINT: Final = 16
"""Renaming, truncating or removing a file counts as a checkpoint after this many syncs without such a call."""
KILL_DELAY_NS: Final = 10 * MILLISECOND
"""The delay from the end of a stall to the kill after a checkpoint. The thread has then responded to its client."""
COMPARED_VISITS: Final = 64
FAR_BEHIND, CREDIT_OF_RARE = 2 / 3, 4
"""A point is rare, as in a compaction, if it has less than FAR_BEHIND of the recently visited points' mean tries.

It may suspend one thread more than `MAX_SUSPENDED_THREADS`, and exceed the time budget by CREDIT_OF_RARE times the
longest stall.
"""
KILL_LEAD_NS: Final = 2 * MILLISECOND
"""How long before the end of a stall its kill comes. The thread's clock may be one time slice ahead."""
EXPLAINED_SITES: Final = 4
"""A plan with stalls at more points than this is still being shrunk, so their source lines are not looked up."""
AFTER_LAST_STALL_NS: Final = SECOND
"""How long requests continue after the last stall, to expose its damage."""
MAX_REQUESTS_WITHOUT_POINTS: Final = 30
"""A server that serves this many requests without reaching a stall point is assumed to be single-threaded."""

# The reads after a fault (bench/runner/requests/key_guard.py)

READ_GAP_NS: Final = 100 * MILLISECOND
READ_TRIES: Final = 6
"""The initial retry delay, which doubles, and the number of attempts. Some servers respond only while they lead."""


def instant_delay(family: Family) -> int:
    """Return the `delay` of a fault that stops servers at once. A power failure needs one, in which no sync ends."""
    return INSTANT_NS if family == "power" else 0
