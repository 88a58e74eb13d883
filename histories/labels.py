"""How a file names its clients and writes its times, so that reports can use the same words."""

from typing import Final, Literal, TypeAlias

from msgspec import Struct

Times: TypeAlias = Literal["clock", "nanoseconds", "numbers", "dates", "positions", "none"]
"""The kinds of times in a history.

* `clock`: nanoseconds of a clock whose start means nothing, as in our own format.
* `nanoseconds`: since the test began, as the formats of Jepsen and etcd define them.
* `numbers`: any other numbers. Their unit may be a guess.
* `dates`: dates, or times of day.
* `positions`: the file has no times, and the positions of its events stand in for them.
* `none`: the file does not even have an order of events.
"""


class Labels(Struct, frozen=True):
    """The names of clients and the kind of times in the file of a history."""

    times: Times = "clock"
    unit: int = 1
    """The nanoseconds in the history for a 1 in the file."""
    zone: int = 0
    """The nanoseconds by which the dates in the file are ahead of UTC."""
    clients: tuple[tuple[int, int | str], ...] = ()
    """Each process whose number is not in the file, with its client there: a name, or the number of another process."""
    anonymous: int = 0
    """How many operations have no client in the file. Each is a process of its own."""


NO_LABELS: Final = Labels()
