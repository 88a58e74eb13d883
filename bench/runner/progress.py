"""The progress of a run, and its text for the progress line."""

from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.reports.formatting.text import pluralize, truncate_text

PHASE_LABELS: Final = {
    "warm-up": "warming up",
    "faults": "running the workload",
    "probes": "checking recovery",
    "compare": "comparing replicas",
    "away": "checking availability",
    "final": "running final operations",
    "writes": "checking recovery",
    "judging": "checking",
}
MAX_DETAIL_CHARS: Final = 300


class Extent(Struct, frozen=True):
    """For example, 12 of 40 steps. A run may end before its `total`."""

    done: int
    total: int
    unit: str


class Progress(Struct, frozen=True):
    """A run's phase, its time on the runtime's clock (nanoseconds), and its number of invoked operations.

    The phase is `starting`, one of the runner's phases (runner.py), or a later processing step. `waits` describes what
    the run is waiting for, such as the last error of a step that is retried, or is "". A phase of the runner has an
    `extent`.
    """

    phase: str
    now: int
    operations: int
    waits: str = ""
    extent: Extent | None = None

    def within(self, step: str, hint: str = "") -> Progress:
        """Return this progress as part of a larger step, such as a rerun. `hint` is shown unless the run waits."""
        return replace(self, phase=step, waits=self.waits or hint)

    def text(self, seconds: float = 0.0) -> str:
        """Describe the progress. `seconds` is the wall time that its phase has taken."""
        parts = [PHASE_LABELS.get(self.phase, self.phase)]
        if extent := self.extent:
            parts.append(f"{extent.done:,} of {max(extent.done, extent.total):,} {extent.unit}")
        if self.operations:
            parts.append(pluralize(self.operations, "operation"))
        if seconds >= 1:
            parts.append(f"{seconds:.0f} s elapsed")
        detail = truncate_text(" ".join(self.waits.split()), MAX_DETAIL_CHARS)
        return ", ".join(parts) + (f" ({detail})" if detail else "")
