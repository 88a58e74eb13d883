"""The probabilities of dense walks.

A deep bug needs several matching steps in a row, and most other faults destroy its setup. So each walk has a *theme*
with only a few kinds of steps. That finds such bugs about ten times as often as one mix of all kinds.

Failures are stored as plain faults and requests, so changing these numbers does not affect stored runs.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from msgspec import Struct, field
from msgspec.structs import replace

from splitbrain.nemesis.search_tuning import MessageFaultSettings

from .steps import Change, Departure, Ending, Restart, Start

STEPS_PER_STYLE: Final = 12
"""A *style* is one draw of the theme's probabilities."""
OVERWRITING_WALKS: Final = 1 / 3


class Theme(Struct, frozen=True, kw_only=True):
    """The choices for the fields of `Step`. A style scales each weight at random, and picks one value per sequence."""

    changes: Mapping[Change, int]
    endings: Mapping[Ending, int]
    starts: Mapping[Start, int] = field(default_factory=lambda: {"sent": 1})
    departures: Mapping[Departure, int] = field(default_factory=lambda: {"isolate": 2, "separate": 1})
    restarts: Mapping[Restart, int] = field(default_factory=lambda: {"nobody": 1})
    styles: int = 5
    quiet_steps: Sequence[float] = (0,)
    """The probability that a step sends no requests, and waits for an election. Requests may cover up a rare state."""
    quorum_losses: Sequence[float] = (0,)
    races: Sequence[float] = (0,)
    admin_operations: Sequence[float] = (0, 0.3)
    hides: Sequence[float] = (0.1, 0.9)
    replier_restarts: Sequence[float] = (0,)
    max_requests: Sequence[int] = (1, 2, 4)
    max_operations: Sequence[int] = (5,)
    message_faults: Mapping[MessageFaultSettings, float] = {}
    """The probability of each fault in a walk."""


FAILOVERS: Final = Theme(
    changes={"actor": 12, "other": 1},
    endings={"election": 8, "response": 10, "rare": 2, "operations": 1},
    restarts={"nobody": 8, "survivor": 1},
)
"""Each leader leaves just as it is elected or commits, which leaves conflicting logs."""

DIVERGED_LOGS: Final = replace(FAILOVERS, restarts={"nobody": 3, "survivor": 2}, max_requests=(8, 12))
"""An isolated leader logs more entries than its successors overwrite, and servers restart before their logs grow again.

Only the narrow walks of external servers have this theme.
"""

RECOVERIES: Final = Theme(
    changes={"actor": 3, "leader": 2, "other": 2},
    endings={"election": 2, "response": 3, "rare": 8, "operations": 2},
    starts={"sent": 4, "unsynced": 1, "delivered": 1},
    restarts={"nobody": 10, "survivor": 4, "actor": 3, "all": 1},
    styles=9,
    quiet_steps=(0.1, 0.4),
    max_operations=(10, 10, 40),
)
"""Servers lag, catch up and restart, mostly just after rare code such as a compaction."""

RETRIES: Final = replace(
    RECOVERIES, styles=3, message_faults={MessageFaultSettings("messages.loss", "replies", 0.7, 0): 1}
)
"""Most responses are lost, so clients repeat requests that were executed before a recovery."""

LOST_QUORUMS: Final = Theme(
    changes={"none": 2, "actor": 1, "other": 3},
    endings={"election": 1, "response": 3, "operations": 1},
    styles=2,
    quorum_losses=(0.4,),
)
"""A leader outlives all its followers, and may resume with outdated state."""

COMPETING_LEADERS: Final = Theme(
    changes={"bridge": 6, "actor": 2, "other": 1},
    endings={"election": 1, "response": 3, "operations": 1},
    styles=3,
    races=(0, 0.8),
    replier_restarts=(0.9,),
)
"""Two majorities overlap in one server, which must remember its promises."""

STALE_MESSAGES: Final = Theme(
    changes={"none": 2, "actor": 3, "other": 2},
    endings={"election": 1, "response": 3, "operations": 1},
    starts={"sent": 2, "delivered": 1},
    departures={"isolate": 1},
    styles=3,
    hides=(0,),
    max_requests=(3,),
    message_faults={
        MessageFaultSettings("old-messages", "servers", 1.0, 0): 0.8,
        MessageFaultSettings("old-messages", "servers", 1.0, 0.025): 0.3,
        MessageFaultSettings("messages.duplicate", "servers", 0.5, 0.02): 0.5,
    },
)
"""A minority keeps receiving requests, and repeated messages may convince it that it is a majority."""

MIXED: Final = Theme(
    changes={"none": 2, "actor": 4, "leader": 2, "other": 3, "heal": 1},
    endings={"election": 2, "response": 3, "rare": 2, "operations": 2},
    starts={"sent": 2, "unsynced": 1, "delivered": 2},
    departures={"isolate": 4, "deaf": 1, "mute": 1, "pause": 3, "kill": 1, "messages.hold": 3},
    restarts={"nobody": 12, "survivor": 2, "actor": 2, "all": 1},
    styles=4,
    max_operations=(5, 30),
    message_faults={
        MessageFaultSettings("messages.loss", "", 0.05, 0): 0.3,
        MessageFaultSettings("messages.delay", "servers", 0.1, 1): 0.3,
        MessageFaultSettings("messages.duplicate", "requests", 0.3, 3): 0.5,
    },
)
"""The faults that the other themes lack."""

THEMES: Final = (FAILOVERS, RETRIES, COMPETING_LEADERS, STALE_MESSAGES, RECOVERIES, LOST_QUORUMS, MIXED)
THEMES_OF_SEED: Final = (*THEMES, *THEMES, RECOVERIES, STALE_MESSAGES)
"""The walks of one seed. The bugs of the last two themes take the most steps."""
