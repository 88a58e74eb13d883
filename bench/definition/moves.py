"""The text form of a model checker's trace: the order of messages, timers, operations and restarts in a run.

`Test.trace` has one line per `Move`. For example, `s1 receives Ping from c0 sent=1` delivers the first `Ping` that c0
sent to s1 during step 1. Fields that are 0 are omitted.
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

    Attributes:
        subject: The class of the received message, the name of the fired timer, or the invoked operation.
        sent: The step in which `src` sent the message. Step 0 is the first start of the nodes.
        nth: Which message, from 0, if `src` sent several of this class to the node in that step.
        keeps: The number of unsynced writes that survive a restart.
        clock: The time on all clocks, in nanoseconds.
        draws: The results of the handler's calls to `ctx.random`.
        stalls: Whether the handler's disk sync never finishes.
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
