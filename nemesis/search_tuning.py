"""The search's probabilities and limits, each with its reason. Times are nanoseconds.

bench/search/rotation.py has the order and the shares of the runs, and bench/dense/themes.py the probabilities of dense
walks.

A churn run consists of *steps* (`Scene`), in each of which one server leaves and another returns. A *stranded* write is
sent to a server that is cut off. A *move* drives servers towards rare crash points.

A *stall* suspends one thread at a *point*, a code location. *Localization* reruns a failure to find the steps or the
point that it needs. A value that a tuple of choices repeats is picked more often.
"""

from typing import Final, NamedTuple

from splitbrain.support.units import MILLISECOND, SECOND

from .family import Family
from .plan import Move
from .scene import DepartureFault, Ending, MessageFault, Restarted, Rule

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
WORK_OF_STEP: Final = 4
"""The cost of one step of a dense walk."""
OVERLAP, MIN_OVERLAP = 4, 2
"""A run ignores the latest 1/OVERLAP of the earlier runs, and at least MIN_OVERLAP. They may still be running."""
FIRST_INDEPENDENT, INDEPENDENT_EVERY = 40, 16
"""From this run on, one in this many needs no earlier results. More could exceed the share of random faults."""

# Run sizes (bench/search/sizes.py)

FIRST_OPERATIONS: Final = 400
FIRST_SCENES: Final = 14
"""The length of the first random-fault run and churn run. The n-th is n times as long: common bugs show early."""
MAX_SCENES: Final = 70
"""A longer churn run would save few server starts, and make each rerun of a failure more expensive."""
CHURN_KEYS: Final = 16
"""The number of keys in a churn run. A step writes three, so a key is not reused before an absent server returns."""

# Walks (bench/search/walks/planning.py, sizes.py)

COMBINED_STEPS: Final = 40
NARROW_STYLES: Final = 5
"""The length of a combined walk, and the most styles of a narrow one. Each run draws its own knobs and pairs."""
MILD_WALKS, MILD_STEPS = 0.7, 0.4
"""The share of combined walks in which a mild fault accompanies the others, and of their steps that have it."""
ONLY_MILD_STEPS: Final = 0.25
"""The share of those steps without another fault. A second fault often delays a failover until a lease has ended."""
WALK_CLIENTS_PER_SERVER: Final = 4
"""Some clients wait long for a response, and the others must still be able to reach their server."""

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
MAY_REST: Final = ("partition", "power", "admin")
RESTING_RUNS: Final = 3
"""If a move with one of these fault types causes a failure without a crash point, this many runs skip the type.

A server with a stale read after every partition would otherwise fail in every run, before it reaches its rare points.
"""

# Rerunning a failure (bench/search/risky_settings.py, churn/run.py, churn/localization.py)

MIN_CONTROL_OPERATIONS: Final = 40
"""A control run with large values has as many operations as the failed run, and at least this many."""
OTHER_SEEDS: Final = 2
"""A run without the move may pass by chance, so this many more seeds are tried before the verdict is unknown."""
SIZE_CONTROL_OPERATIONS: Final = 200
"""The operations of a fault-free control run with a churn run's sizes. They reach each key several times."""
LOCALIZATION_TAILS: Final = (2, 4, 8)
LOCALIZATION_SEEDS: Final = 2
"""A failed churn run is rerun with only this many final steps, each with this many seeds. Damage shows quickly."""
LOCALIZATION_WRITES: Final = (1, 10)
"""A short churn run is rerun with at most this many writes per step."""
LOCALIZATION_SCENES, SCENES_OF_START = 100, 4
"""The total budget of these reruns, and the startup cost of each, both in steps."""

# Churn steps (bench/search/churn/planning.py). A *style* picks one value from each tuple. A step is *cut short* if it
# does not wait until clients are served.

STEPS_PER_STYLE: Final = 8
"""The number of consecutive steps in one style. A bug often needs the same type of step twice."""
CUTS_SHORT: Final = (0.4, 0.6, 0.85)
"""The probability that a step is cut short after a leader has left. Only election bugs need such steps."""
WITH_LEADER, AFTER_RESTART = 0.4, 0.15
"""Factors for that probability. If the leader stayed there is no election, and a restart's damage needs writes."""
RESTARTS: Final = (0.2, 0.6, 1.0)
"""The probability of a restart after a step that is cut short, when a server has just made a promise."""
AFTER_WHOLE: Final = 0.6
"""The factor for that probability after a full step. For most servers, starting is the most expensive operation."""
RESTARTED: Final[dict[Restarted, int]] = {"survivor": 10, "absent": 8, "all": 1}
"""Weights for which server restarts. Only the survivor can tell the next majority what has happened.

The absent server forgets how much of its log is committed, just before it must truncate that log.
"""
POWER_FAILURES: Final = 1 / 3
"""The share of restarts that lose unsynced writes. Peers notice them late, because no connection is closed."""
LEADER_LEAVES: Final = 0.85
"""The probability that the leader leaves instead of the follower. Only that causes an election."""
DEPARTURE_WEIGHTS: Final[tuple[dict[DepartureFault, int], ...]] = (
    {"partition": 1},
    {"partition": 1},
    {"partition": 2, "kill": 1, "pause": 1},
)
"""Weights for the fault that removes a server. Only a partition allows a concurrent restart, and stranded writes."""
ELECTION_PACKETS, WRITE_PACKETS = 10, 5
"""The approximate number of packets between two servers for an election with its first entry, and for a write."""
WRITES: Final = (2, 10, 10)
"""The maximum number of writes in a full step. With more than a few, catching up takes several messages."""
FLOODS: Final = (0, 0, 0.3)
FLOOD: Final = 60
"""The probability that a full step has FLOOD writes, after which the absent server may need a snapshot."""
STRANDED: Final = (0, 3, 16)
"""The maximum number of stranded writes. The server must discard them later, and they may outnumber new entries."""
DIVERGING_WRITES, DIVERGING_STRANDED = (2, 2, 10), (3, 16)
"""WRITES and STRANDED in a run whose logs should diverge. Many acknowledged writes would overwrite a stale suffix."""
KEEPS_KEY: Final = 1 / 5
"""The share of styles that write only one key. That exposes a write that is applied twice, but hides other bugs."""

# Churn runs of external programs that wait for elections and commits (bench/search/churn/planning.py)

TRIGGERED_TIMEOUT: Final = 5
"""The factor for the clients' timeout. A stranded write can be acknowledged only two elections later."""
ELECTION_ROUNDS: Final = (1, 2)
"""The broadcasts with which a candidate reacts to votes, up to its first entry. A pre-vote adds one."""
INTERRUPTED_LEADERS: Final = (1, 2, 2, 3)
"""The number of leaders that are isolated in a row before clients are served again."""
TRIGGERED_STRANDED: Final = (2, 16)
"""The number of stranded writes. Many of them may take more than one message to replicate."""

# Churn runs of course labs (bench/search/churn/lab_planning.py, sizes.py)

LAB_SCENES: Final = 28
"""The most steps in a run. Each run draws one snapshot threshold, so several short runs find more than a long one."""
LAB_KEYS, LAB_CLIENTS = 8, 5
"""Each client is a process. Five allow for concurrent requests while some clients still believe in an old leader."""
LAB_WRITES: Final = (1, 1, 1, 8)
"""The writes of a step. After many, the absent server may need a snapshot."""
LAB_REQUEST_PACKETS: Final = 16
"""The most packets before a leader leaves. All clients are served after about ten, and then keep believing in it."""
LAB_BRIEF_LEADERSHIP, LAB_LONG_LEADERSHIP = (0, 2), (3, 10)
"""The ranges of packets from an election until its winner leaves. Each heartbeat or log repair takes two."""
LAB_BRIEF_LEADERS, LAB_STRANDED = (1, 1, 1, 2), (1, 2)
"""The number of leaders in a row that leave at once, and the new writes that each gets."""
LAB_MESSAGE_FAULT_SHARE: Final = 0.6
"""The probability of each message fault, in the steps that may have them."""
LAB_RESTARTED: Final[dict[Restarted, int]] = {"survivor": 1, "all": 3}
"""Weights for which server restarts. A lab's servers start quickly, and a restart of all tests the most."""

# Churn runs of nodes and services (bench/search/churn/node_planning.py, sizes.py)

NODE_CHURN_EVERY: Final = 8
"""At most one run in this many is a churn run, because it costs as much as many random-fault runs."""
DENSE_EVERY: Final = 4
"""If the search has dense walks, they share one run in this many with quorum churn."""
FIRST_RESIZED, RESIZED_EVERY = 22, 4
"""From this run on, one in this many has random faults and more servers."""
NODE_KEYS, NODE_CLIENTS = 32, 10
"""The numbers of keys and clients. A stranded write occupies one of each."""
NODE_STEPS_PER_STYLE: Final = 15
PLAIN_STYLES: Final = 0.6
"""The number of consecutive steps in one style, and the share of styles in which only leaders leave, by partitions."""
SERVED_SCENES: Final = (0.1, 0.25, 0.5)
"""The probability that a step first waits until clients are served. That lets logs converge."""
NODE_WRITES, NODE_STRANDED = (1, 4, 9), (0, 2, 6, 8)
"""The maximum number of writes in such a step, and the number of stranded writes."""
ENDINGS: Final[tuple[dict[Ending, int], ...]] = (
    {"broadcast": 2, "response": 3},
    {"broadcast": 3, "response": 1, "packets": 1},
    {"broadcast": 1, "response": 1, "packets": 3},
)
"""The weights of the events that end a step. Plain styles use the first set."""
HIDES, RACES, NODE_RESTARTS, FOLLOWER_LEAVES = (0, 0.9, 0.9), (0, 0, 0, 0.3), (0, 0, 0.3, 0.8), (0.05, 0.5)
"""The probabilities of the corresponding `Scene` fields."""
RULE_FAMILIES: Final[dict[Rule, str]] = {"restart": "kill", "redeliver": "old-messages", "admin": "admin"}
"""The fault type that each `Scene.rule` needs."""
REPLY_CLASSES: Final = (0, 0, 0, 1, 2, 3)
"""The reply class of a rule. The first replies of a run are usually votes or promises."""

# Variations of a search of nodes and services (bench/search/churn/variations.py)

SPLITS, QUORUM_LOSSES, INTERRUPTED_WRITES = (0, 0.5, 0.9), (0, 0, 0.3), (0, 1)
"""The probabilities of these variations in a step. Each style picks one."""
MESSAGE_FAULT_SHARES: Final = (0, 0.5, 0.5)
"""The probability of each message fault. Each run picks one."""

# Hot-key runs (bench/search/hot_key.py)

HOT_OPERATIONS: Final = 300
HOT_DELAY_NS, HOT_TIMEOUT_SHARE = 40 * MILLISECOND, 1 / 10
"""The longest delay of a message, and its limit relative to the clients' timeout. Several reads must fit into it."""
HOT_DELAY_RATE, HOT_LOSS_RATE = 0.3, 0.05
"""Most messages stay fast, so that reads can overtake a write."""
HOT_PACKET_LOSS_RATE: Final = 0.15
"""It is higher, because only a loss makes a single packet much later than the others."""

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

# Executing a churn run (bench/runner/churn/controller.py)

QUICK_RESTART_NS: Final = 10 * MILLISECOND
"""How long a server stays down. It should be back before the next election begins."""
PROBE_GAP_NS: Final = 150 * MILLISECOND
PROBE_GROWTH: Final = 0.15
"""The time between two probes for a leader: at least PROBE_GAP_NS, or this fraction of the time waited so far."""
BACKLOG_DRAIN_NS: Final = 60 * MILLISECOND
"""The time in which servers respond to the packets that a partition held back. An election begins later."""
BROADCAST_TIME_NS: Final = MILLISECOND
"""A server sends the packets of one broadcast within this time."""
REACTION_TIME_NS: Final = 20 * MILLISECOND
"""A server reacts to a packet within this time, including a few syncs. Heartbeats are usually further apart."""
MAX_ROLE_AGE_NS: Final = 450 * MILLISECOND
"""The time within which the runtime polls each server's role."""
MIN_ELECTION_NS: Final = 2 * SECOND
"""The minimum time allowed for an election. The elections so far may have been unusually fast."""
MIN_TIMEOUT_NS: Final = 5 * MILLISECOND
"""The time that a client needs to connect and to send."""
LATENCY_TIMEOUT_FACTOR: Final = 10
"""A request times out after this multiple of its usual latency. Waiting costs CPU time, since servers run timers."""
KEYS_AFTER_RESTART: Final = 2
"""The number of recent keys that are reread on a restarted server. A restart damages the end of a log."""
MAX_UNSERVED_MAJORITIES: Final = 3
"""A churn run ends once a majority has failed to serve this many times. Such a system needs all its servers."""

# Executing a churn run of nodes or services (bench/runner/churn/node_controller.py)

MAX_READS_PER_STEP: Final = 12
"""A step reads at most this many keys, the most recently written. Reads are most of a churn run's cost."""
WRITE_ATTEMPTS: Final = 8
"""A step waits one failover time for its end, and checks this many times that a write is in flight."""
SPARE_CLIENTS: Final = 2
"""Stranded writes leave this many clients free for reads."""
BEFORE_HIDING_NS: Final = 15 * MILLISECOND
"""The time in which stranded writes reach an isolated server, and its last responses reach their clients."""
RARE_WRITES: Final = 10
"""Only this many occurrences of a write sequence are interrupted. Otherwise log appends would take all the kills."""
RACE_PAUSE, REDELIVERY_INTERVAL = 1 / 3, 1 / 50
"""The pause before a race and the time between two redeliveries, relative to the system's failover time."""


class MessageFaultSettings(NamedTuple):
    """The fields of a `Fault`, with its delay relative to the system's failover time."""

    family: Family
    shape: str
    rate: float
    relative_delay: float


MESSAGE_FAULTS: Final[dict[MessageFault, MessageFaultSettings]] = {
    "duplicate": MessageFaultSettings("messages.duplicate", "", 0.3, 0.02),
    "loss": MessageFaultSettings("messages.loss", "servers", 0.1, 0),
    "delay": MessageFaultSettings("messages.delay", "servers", 0.1, 1),
    "old-messages": MessageFaultSettings("old-messages", "servers", 1.0, REDELIVERY_INTERVAL),
    "old-requests": MessageFaultSettings("old-messages", "requests", 1.0, 0.05),
}
"""The faults behind `Scene.message_faults`. They are mild enough for a bare majority to make progress."""

# Executing a churn run of a course lab (bench/runner/churn/lab_controller.py)

LAB_MESSAGE_FAULTS: Final[dict[MessageFault, MessageFaultSettings]] = {
    "loss": MessageFaultSettings("packets.reset", "replies", 0.8, 0),
    "delay": MessageFaultSettings("links.hold", "servers", 0.3, 0),
}
"""Clients retry requests that were applied, and calls overtake those on held connections."""
LAB_REQUESTS_NS: Final = 300 * MILLISECOND
"""The longest wait for the packets of concurrent requests. Many solutions replicate only with their next heartbeat."""
LAB_READ_EVERY: Final = 3
"""One in this many concurrent requests is a read."""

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

# Executing a hot-key run (bench/runner/requests/hot_key.py)

HOT_INTERVAL_NS: Final = 2 * MILLISECOND
"""The mean time between two requests."""

# The reads after a fault (bench/runner/requests/key_guard.py)

READ_GAP_NS: Final = 100 * MILLISECOND
READ_TRIES: Final = 6
"""The initial retry delay, which doubles, and the number of attempts. Some servers respond only while they lead."""


def instant_delay(family: Family) -> int:
    """Return the `delay` of a fault that stops servers at once. A power failure needs one, in which no sync ends."""
    return INSTANT_NS if family == "power" else 0
