"""The text form of a model checker's trace: the order of messages, timers, operations and restarts in a run.

Each line is one `Move`, such as `s1 receives Ping from c0 sent=1`. `Test.trace` holds these lines.
"""

import re
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import Final, Literal, cast

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.support.units import MILLISECOND

Verb = Literal["receives", "fires", "invokes", "restarts"]

_NUMBERS: Final = ("sent", "nth", "keeps", "clock")
# NODE VERB [SUBJECT [from SRC]] [sent=N] [nth=N] [keeps=N] [clock=N] [draws=N,...] [(stalls)]
_LINE: Final = re.compile(
    r"(?P<node>\S+) (?P<verb>receives(?= \S+ from )|fires(?= \w)|invokes|restarts)"
    r"(?: (?P<subject>[^\s=]+)(?: from (?P<src>\S+))?)??"
    + "".join(rf"(?: {name}=(?P<{name}>\d{{1,18}}))?" for name in _NUMBERS)
    + r"(?: draws=(?P<draws>\d+(?:,\d+)*))?(?P<stalls> \(stalls\))?"
)


class Move(Struct, frozen=True, gc=False):
    """One step of a trace, in which one handler of `node` runs. Steps are numbered from 1.

    `subject` is the class of the message, the name of the timer, or the operation. The message is the `nth` (from 0) of
    its class that `src` sent to the node in step `sent`; step 0 is the first start. A restart `keeps` this many of the
    unsynced writes. `clock` is the time on all clocks (nanoseconds), and `draws` are the results of `ctx.random`. If
    the handler `stalls`, its sync never finishes.
    """

    node: str
    verb: Verb
    subject: str = ""
    src: str = ""
    sent: int = 0
    nth: int = 0
    keeps: int = 0
    clock: int = 0
    draws: tuple[int, ...] = ()
    stalls: bool = False

    def __str__(self) -> str:
        words = [self.node, self.verb, self.subject, self.src and f"from {self.src}"]
        words += [f"{name}={getattr(self, name)}" for name in _NUMBERS if getattr(self, name)]
        if any(self.draws):
            words.append(f"draws={','.join(map(str, self.draws))}")
        if self.stalls:
            words.append("(stalls)")
        return " ".join(filter(None, words))


def parse(lines: Iterable[object]) -> tuple[Move, ...]:
    """Read a trace. Raises UsageError for a line that is not a move."""
    return tuple(_move(step, line) for step, line in enumerate(lines, 1))


def times(moves: Sequence[Move]) -> list[int]:
    """The time of each move in a simulated run, and then the time at which the trace ends (nanoseconds)."""
    # Each move happens at its clock, rounded up to a millisecond, and at least a millisecond after the previous move.
    clocks = [-(-move.clock // MILLISECOND) * MILLISECOND for move in moves]
    # The extra 0 adds the end time, and `[1:]` drops the initial value: clocks of 0, 0, 100 ms give 1, 2, 100, 101 ms.
    return list(accumulate([*clocks, 0], lambda before, clock: max(before + MILLISECOND, clock), initial=0))[1:]


def _move(step: int, line: object) -> Move:
    found = _LINE.fullmatch(line) if isinstance(line, str) else None
    if found is None:
        raise UsageError(f"step {step} of the trace is {line!r:.80}: write it like 's1 receives Ping from c0 sent=1'")
    sent, nth, keeps, clock = (int(found[name] or 0) for name in _NUMBERS)
    draws = tuple(map(int, found["draws"].split(","))) if found["draws"] else ()
    verb = cast(Verb, found["verb"])
    subject = found["subject"] or ""
    src = found["src"] or ""
    return Move(found["node"], verb, subject, src, sent, nth, keeps, clock, draws, bool(found["stalls"]))
