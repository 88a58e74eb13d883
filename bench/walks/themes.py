"""The probabilities of the moves of a walk.

A deep bug needs several matching steps in a row, and most other faults destroy its setup. So consecutive steps have a
*theme* with only a few kinds of steps. That finds such bugs about ten times as often as one mix of all kinds.

Failures are stored as plain faults and requests, so changing these numbers does not affect stored runs.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Final

type Slot = Mapping[str, float]
"""Alternative lists of moves, with their weights. In each, `{leave}` and `{crash}` stand for a verb of the theme."""


@dataclass(frozen=True, kw_only=True)
class Theme:
    """A step takes one alternative from each slot, of those that the system allows.

    Attributes:
        share: Its relative number of steps if clients choose their server, and if each belongs to one. Only the
            latter can be aimed at a server, which makes shorter scenarios pay.
        needs: Moves without which it is pointless.
        message_faults: The probability that all its steps have each of these moves.
    """

    share: tuple[float, float]
    needs: str
    slots: tuple[Slot, ...]
    leave: Slot = field(default_factory=lambda: {"isolate": 1})
    crash: Slot = field(default_factory=lambda: {"restart": 2, "power": 1})
    message_faults: Slot = field(default_factory=dict)


ELECTS: Final = "bridge any"
"""This move needs a majority that takes over after a partition."""
HIDING: Final[Slot] = {"": 1, "hide": 1}
SOME_ADMINISTRATION: Final[Slot] = {"": 6, "administer leader": 1}
SHORT_ENDINGS: Final[Slot] = {"watch election, wait": 1, "watch response, serve": 3, "serve, burst 5": 1}

COMPOUND: Final = Theme(
    share=(1, 6),
    needs="",
    leave={"isolate": 1, "reject": 2, "kill": 1, "pause": 1, "deafen": 1, "mute": 1, "cut": 0.7, "hold": 0.3},
    crash={"restart": 3, "power": 2, "stall": 1},
    slots=(
        {"": 5, "linger": 3, "write leader, linger": 2, "lose-response": 1.5},
        {"": 6, "{crash} actor": 1.5, "{crash} peer": 0.5, "{crash} follower": 1, "{crash} followers": 0.5,
         "{crash} leader": 0.5, "{crash} all": 0.5},
        {"": 3, "restart degraded": 2},
        {"": 7, "administer leader": 1.5, "administer any": 0.5},
        {"heal, {leave} leader": 4, "heal, {leave} follower": 2.5, "heal, {leave} actor": 1.5,
         "heal, {leave} peer": 0.5, "heal, {leave} leaders": 0.3, "{leave} any": 0.7, "heal": 1.5, "": 1},
        {"": 1, "jump all": 1},
        {"": 12, "fail-disk any": 1},
        {"": 2, "requests 3": 3},
        {"": 3, "count 60": 3, "watch election": 0.5, "watch rare": 0.5, "restart writer": 1, "power writer": 1,
         "fail-disk writer": 0.5},
        {"serve, burst 10": 3, "serve, burst 10, rest, burst 1": 1},
    ),
    message_faults={"reorder": 0.2},
)  # fmt: skip
"""Several kinds of faults meet each other, and the servers in the middle of their work."""

CATCH_UPS: Final = Theme(
    share=(1, 2.5),
    needs="isolate any",
    leave={"reject": 4, "kill": 2, "isolate": 0.5},  # A partition that only delays messages causes no catch-up.
    slots=(
        {"heal, {leave} follower, serve, burst 10, burst 20": 3,
         "heal, {leave} leader, requests 3, serve, burst 20": 1},
        {
            "heal, count 20, rest, {crash} victim": 3,
            "heal, count 20, rest, linger": 1,
            "heal, {crash} writer, rest": 3,
            "heal, fail-disk writer, rest": 1.5,
        },
        {"": 2, "count 20, rest, {crash} victim": 1, "{crash} writer, rest": 1},
        {"serve": 1, "{leave} leader, serve": 1},
        {"": 2, "{crash} survivor, serve": 0.7},
    ),
    message_faults={"redeliver": 0.5, "redeliver-often": 0.5},
)  # fmt: skip
"""A server returns, and fails or gets old snapshots while it catches up. Then the majority depends on it."""

DAMAGED_FILES: Final = Theme(
    share=(0.5, 2),
    needs="restart any",
    crash={"power": 1, "stall": 2},
    slots=(
        {"fail-disk writer": 2, "fail-disk leader": 1, "{crash} writer": 1, "{crash} any": 1, "{crash} all": 0.5},
        {"serve, burst 10, heal, serve, burst 5": 1},
        {"": 1, "restart degraded": 2},
        {"": 1, "{leave} leader, serve, heal": 2},
    ),
)
"""Writes fail or are torn, and servers then restart and lead with what is left."""

CUT_LINKS: Final = Theme(
    share=(0.5, 2),
    needs=ELECTS,
    crash={"restart": 1},
    slots=(
        {"heal, serve, cut leader, rest": 4, "heal, serve, hold leader, rest": 1},
        {"{crash} follower": 2, "jump all": 3, "requests 3": 1},
        {"": 1, "deafen leader": 1, "isolate leader": 3},
        {"requests 2, serve": 1},
    ),
)
"""A leader loses touch with only some servers, so that another may take over while its lease still holds."""

ADMINISTRATION: Final = Theme(
    share=(1, 3),
    needs="administer any",
    leave=COMPOUND.leave,
    slots=(
        {"heal, serve": 3, "heal, {leave} follower, serve, burst 5": 1},
        {
            "administer leader, {leave} leader": 2,
            "{leave} leader, administer victim": 2,
            "administer leader, count 10, wait, {leave} leader": 1,
            "administer leader, count 60, follow 12, {leave} actor": 1,
            "administer leader, count 60, follow 12, {crash} actor": 1,
            "administer leader, {crash} writer, follow 12": 1,
            "administer any, follow 12, {leave} any": 1,
        },
        {"": 2, "requests 2, linger, heal": 1},
        {"serve, burst 3": 1},
    ),
)
"""Faults precede or interrupt administrative operations, and often end before the failover has finished."""

MEMBERSHIP: Final = Theme(
    share=(0, 3),
    needs="remove any",
    leave={"isolate": 2, "reject": 2, "deafen": 1, "mute": 1},
    slots=(
        {
            "heal, serve, remove follower, serve, burst 10": 2,
            "heal, serve, remove leader, serve": 1,
            "heal, serve, {leave} leader, remove survivor, requests 3": 2,
        },
        {"": 2, "{leave} leader, requests 3, serve": 1},
        {"heal, rest": 1, "heal, count 30, rest, {leave} leader": 1, "heal, count 30, rest, {crash} actor": 1},
        {"serve, burst 3": 1},
    ),
)
"""Servers leave the cluster and join again, which changes its majorities, while leaders come and go."""

FAILOVERS: Final = Theme(
    share=(7, 2),
    needs=ELECTS,
    slots=(
        {"heal, {leave} actor": 12, "heal, {leave} follower": 1},
        {"": 8, "{crash} survivor": 1},
        SOME_ADMINISTRATION,
        {"requests 1": 1, "requests 2": 1, "requests 4": 1},
        HIDING,
        {
            "watch election, wait": 7,
            "watch election, wait, count 6, wait": 2,  # The moment may be that of a pre-vote.
            "watch response, serve": 10,
            "watch rare, serve, burst 5": 2,
            "serve, burst 5": 1,
        },
    ),
)
"""Each leader leaves just as it is elected or commits, which leaves conflicting logs."""

DIVERGED_LOGS: Final = replace(
    FAILOVERS,
    share=(2, 1),
    slots=(FAILOVERS.slots[0], {"": 3, "{crash} survivor": 2}, {"requests 12": 1}, *FAILOVERS.slots[-2:]),
)
"""An isolated leader logs more entries than its successors overwrite, and servers restart before their logs grow."""

TRAPPED_CLIENTS: Final = Theme(
    share=(3, 0),
    needs=f"{ELECTS}, trap",
    slots=(
        {"": 2, "heal, serve, burst 2, requests 3, count 16, wait": 1},
        {"heal, {leave} actor, trap, requests 2, watch election, wait": 1},
        {"": 2, "count 12, wait": 1},
    ),
)
"""Successive leaders get requests only once they are cut off. Some have time to spread their old entries."""

RECOVERIES: Final = Theme(
    share=(10, 0.5),
    needs="isolate any",
    slots=(
        {"": 5, "linger": 1},
        {"heal, {leave} actor": 3, "heal, {leave} leader": 2, "heal, {leave} follower": 2},
        {"": 10, "{crash} survivor": 4, "{crash} actor": 3, "{crash} all": 1},
        SOME_ADMINISTRATION,
        {
            "watch election, wait": 5,  # Requests may cover up a rare state.
            "requests 2, watch election, wait": 2,
            "requests 2, watch response, serve": 3,
            "requests 2, watch rare, serve, burst 20": 4,
            "requests 2, hide, watch rare, serve, burst 20": 4,
            "requests 2, serve, burst 20": 2,
        },
    ),
    message_faults={"redeliver": 0.3, "redeliver-often": 0.2},
)
"""Servers lag, catch up and restart, mostly just after rare code such as a compaction."""

RETRIES: Final = replace(RECOVERIES, share=(3, 0.5), needs="hide, lose-responses", message_faults={"lose-responses": 1})
"""Most responses are lost, so clients repeat requests that were executed before a recovery."""

LOST_QUORUMS: Final = Theme(
    share=(3, 0.2),
    needs=f"{ELECTS}, kill followers",
    slots=(
        {"": 3, "write leader, linger, kill followers, wait, heal": 2},
        {"": 2, "heal, {leave} actor": 1, "heal, {leave} follower": 3},
        {"requests 2": 1},
        HIDING,
        SHORT_ENDINGS,
    ),
)
"""A leader outlives all its followers, and may resume with outdated state."""

COMPETING_LEADERS: Final = Theme(
    share=(4, 1.5),
    needs=ELECTS,
    slots=(
        {
            "heal, bridge any": 3,
            "heal, serve, rest, bridge leader, race": 1.5,  # Logs must converge, or only one candidate could win.
            "heal, serve, rest, bridge leader, restart leader": 1.5,
            "heal, {leave} actor": 2,
            "heal, {leave} follower": 1,
        },
        {"requests 2": 1},
        {"": 1, "watch reply, wait, restart actor": 3, "watch reply, wait, restart actor, requests 2, rest": 6},
        SHORT_ENDINGS,
    ),
    message_faults={"reorder": 0.5},
)
"""Two majorities overlap in one server, which must remember its promises."""

FORGOTTEN_ELECTIONS: Final = Theme(
    share=(2, 0.7),
    needs=f"{ELECTS}, restart any",
    slots=(
        {"heal, serve, {leave} leader, watch election, wait, heal, {leave} actor": 1},
        {"{crash} all": 2, "power all": 2, "{crash} survivor": 1},
        {"requests 3, rest, serve": 1},
    ),
)
"""A winner leaves before the old leader has heard of it, and its voters restart. Another may run for the same term."""

STALE_MESSAGES: Final = Theme(
    share=(4.5, 1),
    needs="isolate any, redeliver",
    slots=(
        {"": 2, "linger": 1},
        {"": 2, "heal, {leave} actor": 3, "heal, {leave} follower": 2},
        SOME_ADMINISTRATION,
        {"requests 3": 1},
        SHORT_ENDINGS,
    ),
    message_faults={"redeliver": 0.8, "redeliver-often": 0.3, "duplicate": 0.5},
)
"""A minority keeps receiving requests, and repeated messages may convince it that it is a majority."""

LOSSY: Final = replace(COMPOUND, share=(3, 0.3), message_faults={"lose": 0.3, "delay": 0.3, "duplicate-requests": 0.5})
"""Compound faults on a bad network."""

HOT_KEY: Final = Theme(
    share=(1, 0.3), needs="reorder", slots=({"heal, hammer 15": 1},), message_faults={"reorder": 1, "lose": 1}
)
"""Reads overtake a write, which exposes a quorum read that does not write its value back."""

JUMPS: Final = Theme(
    share=(1, 1),
    needs="jump all",
    slots=(
        {
            "heal, serve, jump all, read leader, requests 3, rest": 1,
            "heal, serve, isolate leader, jump all, serve, read victim, linger": 1,  # Its lease may outlast its term.
        },
    ),
)
"""The only theme of a walk that tests undeclared clock jumps. Other faults would make its failure ambiguous."""

THEMES: Final = (
    *(COMPOUND, CATCH_UPS, DAMAGED_FILES, CUT_LINKS, ADMINISTRATION, FAILOVERS, DIVERGED_LOGS, TRAPPED_CLIENTS),
    *(RECOVERIES, RETRIES, LOST_QUORUMS, COMPETING_LEADERS, FORGOTTEN_ELECTIONS, STALE_MESSAGES, LOSSY, HOT_KEY),
    MEMBERSHIP,
)
