"""The counters of a running simulation, which explain a slow run (bench/pipeline/slow_run.py)."""

from collections import Counter
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Activity:
    """The messages or packets by sender and receiver, and the number of times that each node's programs woke up."""

    messages: Counter[tuple[str, str]] = field(default_factory=Counter)
    wakeups: Counter[str] = field(default_factory=Counter)
