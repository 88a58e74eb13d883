"""Rewords the recorded details of a fault for display.

The details are part of the history, which stays the same for a seed across releases, so they keep their released text.
"""

import re
from typing import Final

_PHRASES: Final = (
    (r"no more, since", "limited, since"),
    (r"the (memory|disk) of (\S+) cannot be spared now", r"the system cannot survive losing \2's \1 now"),
    (r"is (down|paused) already", r"is already \1"),
    (r"may be away", "may be unavailable"),
    (r"may stop for good", "may fail permanently"),
    (r"links keep the order of messages here", "the fault model has FIFO links"),
    (r"links lose and repeat nothing here", "the fault model has reliable links"),
    (r"every clock that may go wrong is wrong already", "all eligible clocks are already skewed"),
    (r"the operation before was not done", "the previous operation did not complete"),
    (r"not the links of", "excluding the links of"),
    (r"^(one|\d+% of the) answer", r"\1 response"),
    (r"ended by itself", "exited unexpectedly"),
    (r"\((?:mute|deaf|deaf-clients|deaf-fully)\)", "(one way)"),
)

_SIDES: Final = re.compile(r"^([^,;→()]+ \| [^,;→()]+?)(?: \([\w-]+\))?(?=;| \(|$)")
"""The sides of a partition and its shape, as in `s1 | s2 s3 (isolate)`."""


def format_fault_detail(detail: str) -> str:
    """The `detail` or `downgraded` text of a fault, as reports show it.

    >>> format_fault_detail("instead of kill, since the memory of s1 cannot be spared now")
    "instead of kill, since the system cannot survive losing s1's memory now"
    >>> format_fault_detail("s1 | s2 vs (isolate)")
    '{s1} / {s2, vs}'
    >>> format_fault_detail("s1 → c0 s2 (mute)")
    's1 → c0 s2 (one way)'
    """
    detail = _SIDES.sub(_as_sets, detail)
    for recorded, replacement in _PHRASES:
        detail = re.sub(recorded, replacement, detail)
    return detail


def _as_sets(sides: re.Match[str]) -> str:
    return " / ".join(f"{{{', '.join(side.split())}}}" for side in sides[1].split(" | "))
