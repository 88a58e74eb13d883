"""Records which operations a reader moved to new processes, because a process runs one operation at a time."""

from collections.abc import Sequence

from msgspec import Struct


class ProcessSplits(Struct, frozen=True):
    """For each reason, the number of moved operations and, if there are any, the line and the client of the first."""

    after_unknown: Sequence[int | str] = (0,)
    """The client's previous operation has an unknown outcome."""
    while_open: Sequence[int | str] = (0,)
    """The client's previous operation was still pending."""

    @property
    def has_any_after_unknown(self) -> bool:
        return bool(self.after_unknown[0])

    def warnings(self) -> list[str]:
        by_reason = {
            "after one of unknown outcome": self.after_unknown,
            "while their process had another one open": self.while_open,
        }
        text = "operations invoked {} were assigned to new processes: {}, the first on line {}, of process {}"
        return [text.format(reason, count, *first) for reason, (count, *first) in by_reason.items() if count]
