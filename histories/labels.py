"""A file's client names and timestamp format, so that reports can match the file."""

from typing import Final, Literal

from msgspec import Struct

type Times = Literal["clock", "nanoseconds", "numbers", "dates", "positions", "none"]
"""The kinds of times in a history.

* `clock`: nanoseconds of a clock whose start means nothing, as in our own format.
* `nanoseconds`: since the test began, as the formats of Jepsen and etcd define them.
* `numbers`: any other numbers. Their unit may be a guess.
* `dates`: dates, or times of day.
* `positions`: the file has no times, and the positions of its events are used instead.
* `none`: the file does not even have an order of events.
"""


class Labels(Struct, frozen=True):
    """The names of clients and the kind of times in the file of a history."""

    times: Times = "clock"
    unit: int = 1
    """Nanoseconds per time unit of the file."""
    zone: int = 0
    """The UTC offset of the file's dates, in nanoseconds."""
    clients: tuple[tuple[int, int | str], ...] = ()
    """(process, client name or number in the file) for each process whose number was assigned by the reader."""
    anonymous: int = 0
    """The number of operations without a client. Each gets a separate process."""


NO_LABELS: Final = Labels()
