"""All chances and limits of the search, each with its reason. Times are nanoseconds."""

from typing import Final, NamedTuple

from splitbrain.support.units import MILLISECOND, SECOND

from .family import Family
from .plan import Move
from .scene import Ending, MessageFault, Restarted, Rule, Way

# Sharing the work (bench/search/scheduler.py)

SHARES: Final = {"aimed": 1, "drawn": 1, "walk": 2, "stall": 1.5}
"""The work of each kind of run. Most bugs of files show in the first aimed runs; one of elections takes 100 scenes."""
WITHOUT_NEW_SITES: Final = 3
"""An aimed run with few new sites counts so many times. A further try of a site finds much less than the first."""
FOR_UNTRIED_SITES: Final = 6
"""While a site is seen and untried, that does not hold for so many first runs. Their moves come in other orders."""
AIMED_IN_APPLICATIONS: Final = 7
"""An application's aimed run counts so many times, because its files are mostly those of a well-tried database."""
WITHOUT_SITES: Final = 2
"""If so many runs have changed no file, no further run is aimed."""
WORK_OF_START, WORK_OF_SECOND = 25, 4
"""The work of a server's start, and of a second of its virtual time, in operations. It fits servers in C and Go."""
OVERLAP, LEAST_OVERLAP = 4, 2
"""A run learns nothing from one in so many of the runs before it, and at least so many. Workers may still run these."""
FIRST_INDEPENDENT, INDEPENDENT_EVERY = 40, 16
"""From this run on, one in so many needs no earlier results. More could exceed the share of random faults."""

# The sizes of runs (bench/search/sizes.py)

FIRST_OPERATIONS: Final = 400
FIRST_SCENES: Final = 14
"""The length of the first drawn run and of the first walk. The n-th is n times as long: common bugs show early."""
MOST_SCENES: Final = 70
"""A longer walk would save few starts, and each repeat of a failure would cost more."""
KEYS: Final = 16
"""The keys of a walk. A scene writes three, so a key lasts until an absent server is back."""
MORE_SERVERS: Final = 5
SMALL_WALKS, LARGER_WALKS = 5, 3
"""After so many walks, one in so many has more servers. Some bugs need two absent ones, but most then take longer."""

# The plan of an aimed run (bench/search/crash_points/planning.py, coverage_table.py)

MOST: Final = 16
"""The number of aimed faults in a run. More would save starts of servers, but delay the verdict and the blame."""
SMALL_RUNS, LARGE_RUNS = 2, 1 / 2
"""After so many runs, this share of them has large values. These cost more, but reach compactions and new files."""
ORDER: Final[tuple[Move, ...]] = ("depose", "idle", "burst", "restart", "lag", "blackout", "depend")
LATER: Final = ("blackout", "depend")
"""The moves that cost much and show few new sites. The first run of a search does without them."""
MAY_REST: Final = ("partition", "power")
RESTING_RUNS: Final = 3
"""If a move of one of these families fails without a site, so many runs do without the family.

A server with a stale read after each partition would otherwise fail in each run, before it comes to its rare sites.
"""

# The repeats of a failure (bench/search/risky_settings.py, churn/run.py, churn/localization.py)

LEAST_OPERATIONS: Final = 40
"""A control with large values has as many operations as the failed run, and at least these."""
OTHER_SEEDS: Final = 2
"""A run without the move may pass by chance. So many further seeds are tried before a failure is called unknown."""
CONTROL_OF_SIZES: Final = 200
"""The operations of a run without faults that tries the sizes of a walk. They reach each key several times."""
BLAMED_TAILS: Final = (2, 4, 8)
BLAMED_SEEDS: Final = 2
"""A failed walk is repeated with so many of its last scenes, each with so many seeds. Harm shows soon."""
BLAMED_WRITES: Final = (1, 10)
"""A short walk is repeated with at most so many writes in each scene."""
BLAMED_SCENES, SCENES_OF_START = 100, 4
"""All these repeats may have so many scenes, and the start of each costs as much as so many."""

# The scenes of a walk (bench/search/churn/planning.py). A *style* takes one value of each tuple.

STYLE: Final = 8
"""So many scenes in a row have one style, because a bug often needs the same kind of step twice."""
CUTS_SHORT: Final = (0.4, 0.6, 0.85)
"""The chance that a scene is cut short after a leader has left. Bugs of elections need such scenes, others do not."""
WITH_LEADER, AFTER_RESTART = 0.4, 0.15
"""Factors of that chance. With a leader there is no election, and a restart shows its harm only if clients write."""
RESTARTS: Final = (0.2, 0.6, 1.0)
"""The chance of a restart after a scene that is cut short, when a server has just promised something."""
AFTER_WHOLE: Final = 0.6
"""The factor of that chance after a whole scene. A start is the most costly step of most servers."""
RESTARTED: Final[dict[Restarted, int]] = {"survivor": 10, "absent": 8, "all": 1}
"""The weights of those who restart. The survivor alone can tell the next majority what has happened.

The absent server forgets how much of its log is committed, just before it must drop a part of that log.
"""
POWER_FAILURES: Final = 1 / 3
"""The share of restarts that lose unsynced writes. Peers notice them late, because no connection is closed."""
LEADER_LEAVES: Final = 0.85
"""The chance that the leader leaves, and not the follower. Only that brings an election."""
WAYS: Final[tuple[dict[Way, int], ...]] = ({"partition": 1}, {"partition": 1}, {"partition": 2, "kill": 1, "pause": 1})
"""The weights of the ways to leave. Only a partition allows a restart beside it, and stranded writes."""
ELECTION_PACKETS, WRITE_PACKETS = 10, 5
"""About so many packets between two servers make an election with its first entry, and a write."""
WRITES: Final = (2, 10, 10)
"""The most writes of a whole scene. More than a few make a catch-up take several messages."""
FLOODS: Final = (0, 0, 0.3)
FLOOD: Final = 60
"""The chance that a whole scene has so many writes, after which the absent server may need a snapshot."""
STRANDED: Final = (0, 3, 16)
"""The most writes for a server that is cut off. It must drop them later, and they may outnumber the new entries."""
KEEPS_KEY: Final = 1 / 5
"""The share of styles whose writes take one key. They show a write that is applied twice, and hide other harm."""

# Walks of external programs that wait for elections and commits (bench/search/churn/planning.py)

FIRST_TRIGGERED, TRIGGERED_EVERY = 3, 2
"""From this walk on, one in this many has such triggers. The earlier walks find the bugs that need fewer steps."""
TRIGGERED_TIMEOUT: Final = 5
"""The factor for the clients' timeout. A stranded write can be acknowledged only two elections later."""
ELECTION_ROUNDS: Final = (1, 2)
"""The broadcasts with which a candidate reacts to votes, up to its first entry. A pre-vote adds one."""
INTERRUPTED_LEADERS: Final = (1, 2, 2, 3)
"""The number of leaders that are isolated in a row before clients are served again."""
TRIGGERED_STRANDED: Final = (2, 16)
"""The number of stranded writes. Many of them may take more than one message to replicate."""

# Walks of nodes and services (bench/search/churn/node_planning.py, sizes.py)

RANDOM_RUNS_FIRST: Final = 20
"""A search starts with this many random-fault runs. They find shallow bugs, and a seed alone reproduces them."""
NODE_WALK_EVERY: Final = 8
"""After those, at most one run in this many is a walk, because a walk costs as much as many random-fault runs."""
NODE_SERVERS: Final = (3, 5, 3, 4)
NODE_KEYS, NODE_CLIENTS = 32, 10
"""The cluster sizes that walks take in turn, and their keys and clients. Each stranded write occupies one of both."""
NODE_STYLE: Final = 15
PLAIN_STYLES: Final = 0.6
"""The number of consecutive scenes in one style, and the share of styles in which only leaders leave, by partitions."""
SERVED_SCENES: Final = (0.1, 0.25, 0.5)
"""The probability that a scene first waits until clients are served. That lets logs converge."""
NODE_WRITES, NODE_STRANDED = (1, 4, 9), (0, 2, 6, 8)
"""The most writes of such a scene, and the number of stranded writes."""
ENDINGS: Final[tuple[dict[Ending, int], ...]] = (
    {"broadcast": 2, "response": 3},
    {"broadcast": 3, "response": 1, "packets": 1},
    {"broadcast": 1, "response": 1, "packets": 3},
)
"""The weights of the events that end a scene. Plain styles use the first set."""
HIDES, RACES, NODE_RESTARTS, FOLLOWER_LEAVES = (0, 0.9, 0.9), (0, 0, 0, 0.3), (0, 0, 0.3, 0.8), (0.05, 0.5)
"""The probabilities of these fields of a scene."""
RULE_FAMILIES: Final[dict[Rule, str]] = {"restart": "kill", "redeliver": "old-messages", "admin": "admin"}
"""The fault family that each standing rule needs."""
REPLY_CLASSES: Final = (0, 0, 0, 1, 2, 3)
"""The reply class of a rule. The first replies of a run are usually votes or promises."""

# Variations of a search of nodes and services (bench/search/churn/variations.py, workload_choice.py)

SPLITS, QUORUM_LOSSES, INTERRUPTED_WRITES = (0, 0.5, 0.9), (0, 0, 0.3), (0, 1)
"""The probabilities of these variations in a step. Each style picks one."""
MESSAGE_FAULT_SHARES: Final = (0, 0.5, 0.5)
"""The probability of each message fault. Each run picks one."""
WORKLOADS: Final = ("register", "kv", "kv")
"""The workloads that runs take in turn. Their number is coprime to `NODE_WALK_EVERY`, so quorum churn gets each."""

# Runs with stalls (bench/search/suspension/planning.py, suspension/localization.py)

SHORTEST_STALL, LONGEST_STALL = 20 * MILLISECOND, 400 * MILLISECOND
"""Other requests must come while a thread stands. A longer stall would bring elections, which pauses test."""
OF_TIMEOUT: Final = 1 / 3
"""A stall takes at most this share of a client's timeout, so that its request still succeeds."""
WITHOUT_KILLS: Final = 2
"""In one of so many runs no stall ends in a kill, which would wipe out the harm that a race has done in memory.

These runs come to checkpoints, and have a kill only after those.
"""
RIDING_SHARE: Final = 1 / 10
PLAIN_RUNS: Final = 2
"""The share of the time with stalls in a run with drawn faults. So many first runs, and every second one, have none."""
FIRST_SUSPECTS, LAST_SUSPECTS = 3, 3
"""The points that a blame tries alone, before and after it has dropped the stalls that came too late."""
BEHIND_LOCKS: Final = 8
"""So many further runs look for the racing thread, if the one at the place has only held up others."""
BEHIND_WRITE: Final = 20 * MILLISECOND
"""A follower may apply a write so long after its client has got the answer."""
KILLS_AT_SUSPECT: Final = 6
"""The stalls at such a point, if each may end in a kill."""

# The rest decides the course of a run with a given plan. A change needs a field of `CompatFlags`, or stored runs
# differ.

PATIENCE: Final = 20 * SECOND
"""The time that a system gets to elect a leader or to serve again, unless it states another."""
AT_ONCE: Final = 1000
"""Shorter than any step of a server. A power failure has this delay, so the sync that it interrupts does not end."""

# The course of a walk (bench/runner/controllers/churn.py)

QUICK_RESTART: Final = 10 * MILLISECOND
"""How long a server stays down. It should be back before the next election begins."""
PROBE_GAP: Final = 150 * MILLISECOND
PROBE_GROWTH: Final = 0.15
"""The least time between two requests that look for a leader, and its share of the wait so far."""
ECHO: Final = 60 * MILLISECOND
"""The time in which servers answer the packets that a cut has held back. An election begins later."""
REACTION_TIME: Final = 20 * MILLISECOND
"""A server reacts to a packet within this time, including a few syncs. Heartbeats are usually further apart."""
OLD_ROLE: Final = 450 * MILLISECOND
"""The time within which the world asks each server for its role."""
LEAST_ELECTION: Final = 2 * SECOND
"""The least time that is allowed for an election. The elections so far may have been lucky."""
LEAST_TIMEOUT: Final = 5 * MILLISECOND
"""The time that a client needs to connect and to send."""
SLACK: Final = 10
"""A request is given up after so many times its usual latency. Waiting costs CPU time, since servers have timers."""
KEYS_AFTER_RESTART: Final = 2
"""So many of the latest keys are read again at a restarted server. A restart harms the end of a log."""
MOST_STALLS: Final = 3
"""A walk ends when a majority has not served so many times. Such a system needs all its servers."""

# The course of a walk of nodes or services (bench/runner/controllers/node_churn.py)

MOST_OWED_READS: Final = 12
"""A scene reads at most this many keys, those written last. Reads are most of the cost of a walk."""
WRITE_ATTEMPTS: Final = 8
"""A scene waits one failover time for its end, and checks this often that a write is in flight."""
SPARE_CLIENTS: Final = 2
"""Stranded writes leave this many clients free for reads."""
BEFORE_HIDING: Final = 15 * MILLISECOND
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

# The course of an aimed run (injection/crash_point_selector.py, bench/runner/controllers/crash_points.py)

DOWN: Final = 100 * MILLISECOND
"""How long a server stays down. It usually repeats its operation after the restart, and gets one step further."""
TO_BEGIN: Final = 10 * MILLISECOND
"""The time within which a chosen fault begins. No other is chosen meanwhile."""
SLOW: Final = SECOND // 8
FAST: Final = SECOND // 100
"""The mean time between two requests, and the same in a burst. Operations cost CPU time, and virtual time does not."""
FURTHER_TRY: Final = 1 / 2
"""The chance that a site is tried again at a visit. With 1, it would hit the same server in the same phase."""
ROUNDS: Final = 3
"""How often a run repeats its moves at most. A further round seldom reaches a new site."""
FEW: Final = 4
"""After a round with fewer aimed faults, the run also tries the sites of the next level."""
STALL: Final = 5 * SECOND
"""Clients that are not served for so long after the last fault wait in vain."""
REJOIN: Final = 3 * SECOND
"""The time within which a restarted server takes up the operation in which it was stopped, if it does so at all."""
IDLE: Final = 30 * 3600 * SECOND
"""The time that is skipped: more than a day, so that daily timers run out too."""
BURST: Final = 100
"""The number of successful operations in a burst. With large values, they fill a file of most servers."""

# The course of a run with stalls (injection/suspension_sampling.py, injection/thread_suspender.py,
# bench/runner/requests/suspension.py)

TOGETHER: Final = 3
"""So many threads of a server stand at once at most. With more, no client would be left to overtake them."""
BETWEEN_VISITS: Final = 5 * MILLISECOND
"""The mean time between two visits of a server's points that are drawn for. Each costs a stop and a question."""
FIRST_REST: Final = SECOND
AT_FIRST_VISIT: Final = 1 / 16
"""The longest rest and the chance of a stall at a point's first visit. The first request passes hundreds of points."""
PLAIN_POINT: Final = 1 / 4
"""The weight of a point that is not known to synchronize, or lies in the standard library."""
PHASE: Final = SECOND
POINTS_OF_PHASE: Final = (1, 1 / 4, 1 / 16)
LEAST_POINTS: Final = 12
"""In each phase of this length, threads stand only at one of these shares of the points, but at about so many."""
CYCLE, OPEN_PHASES = 8, 4
"""Of so many phases, the last so many have only open points. The others find out which points these are."""
BETWEEN_OPEN: Final = 0.37
"""The time between two stalls at open points, as a share of one. With 1/3, a thread that goes on would stand again."""
SYNCS_OF_CHECKPOINT: Final = 16
"""A server that replaces, shortens or removes a file after so many syncs without that has made a checkpoint."""
AFTER_END: Final = 10 * MILLISECOND
"""The kill after a checkpoint comes so long after the end of the stall. The thread has then answered its client."""
COMPARED_VISITS: Final = 64
FAR_BEHIND, CREDIT_OF_RARE = 2 / 3, 4
"""A point with less than this share of the tries of the latest visits is rare, as those of a compaction are.

It gets one thread more than `TOGETHER`, and may overdraw the share of the time by so many of the longest stalls.
"""
BEFORE_END: Final = 2 * MILLISECOND
"""A kill comes so long before the end of its stall. The thread's clock may be a slice ahead."""
EXPLAINED_SITES: Final = 4
"""If a plan has stalls at more points, it is still being shrunk, and they get no lines of source code."""
AFTER_LAST_STALL: Final = SECOND
"""The time for which requests go on, to show the harm."""
WITHOUT_POINTS: Final = 30
"""A server that has served so many requests without coming to a stall point has one thread."""

# The reads after a fault (bench/runner/requests/key_guard.py)

READ_GAP: Final = 100 * MILLISECOND
READ_TRIES: Final = 6
"""A server is asked again after this gap, which doubles, and so often. Some servers answer only while they lead."""
