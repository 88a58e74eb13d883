"""The `late-answers` pattern: a deposed leader receives responses from the time when it still led.

A leader that takes them as proof that it still leads may serve a stale read. One *episode* sets this up:

    leader → others    ▓▓▓░░░▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓░     ▓ held   ░ open
    follower → leader  ░░▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓░░░░░░░░░░
    successor → leader ░░▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓░░░░░░
    the leader               |--- paused ---|

1. Queue up the leader's requests. Then release them, and hold the many responses instead.
2. Pause the leader until it is replaced. Hold its later messages, because any response would reveal the successor.
3. Resume it, and release the old responses one server at a time.

`links.hold` on `A > B` buffers the traffic from A to B. `unit:N` selects the targets of fault N, `others:N` the other
servers, and `rest:N` its targets except for one, preferably a follower.
"""

from typing import Any, Final

from msgspec import Struct

from splitbrain.support.units import MILLISECOND

from ..family import Family
from ..fault import Fault, Trigger, TriggerEvent
from ..sampling import log_uniform
from .patterns import PatternContext

STEP_RANGE_NS: Final = (30 * MILLISECOND, 80 * MILLISECOND)
"""The time between two steps of an episode. It is below an election timeout, and above a round trip."""
TIMEOUT_RANGE_NS: Final = (60 * MILLISECOND, 120 * MILLISECOND)
"""The client timeout while the leader is paused. Otherwise all clients would stay blocked in old operations."""
PAUSE_RANGE_NS: Final = (1500 * MILLISECOND, 3000 * MILLISECOND)
"""The length of the pause if no new leader is observed."""
RELEASE_BYTES_PER_SECOND: Final = (5_000, 50_000)
"""The release rate in bytes per second. The leader must handle each old response before the next arrives."""
GAP_NS: Final = 300 * MILLISECOND
"""The quiet time before each episode."""


class _Timing(Struct, frozen=True):
    step: int
    timeout: int
    pause: int
    pace: int  # Bytes per second. The other fields are nanoseconds.


def late_responses(context: PatternContext) -> list[Fault]:
    """Repeat the pattern until `context.end`. Each episode starts after the previous one has ended."""
    timing = _Timing(
        *(
            int(log_uniform(context.random, *bounds))
            for bounds in (STEP_RANGE_NS, TIMEOUT_RANGE_NS, PAUSE_RANGE_NS, RELEASE_BYTES_PER_SECOND)
        )
    )
    faults: list[Fault] = []
    for earliest in range(GAP_NS, max(context.end, GAP_NS + 1), 2 * GAP_NS):  # At least one episode.
        first = context.first + len(faults)
        at = Trigger(moment="stop", follows=first - 1, wait=GAP_NS, after=earliest) if faults else earliest
        faults += _episode(context, timing, first, at, earliest)
    return faults


def _episode(context: PatternContext, timing: _Timing, first: int, at: int | Trigger, earliest: int) -> list[Fault]:
    """Generate one episode, with ids from `first`. It starts at `at`, and the last fault in the list ends last."""
    step = timing.step
    follower_count = len(context.groups) - 1
    time_limit = timing.pause + (follower_count + 4) * step  # Only a limit: `until` normally ends each fault.
    leader = f"unit:{first}"
    others = f"others:{first}"
    pause_id = first + 1  # Ids follow the order of the `add` calls below.
    faults: list[Fault] = []

    def add(family: Family, on: str, at: int | Trigger, lasts: int = time_limit, **fields: Any) -> None:
        faults.append(Fault(unit=first + len(faults), family=family, on=on, at=at, lasts=lasts, **fields))

    def after(moment: TriggerEvent, unit: int, wait: int = 0) -> Trigger:
        return Trigger(moment=moment, follows=unit, wait=wait, after=earliest)

    def scaled(time: float) -> int:
        """Stretch a time for a slower system. schedule.py does that only for a fault's start and length."""
        return int(time * context.model.tempo)

    def resumed(steps: float) -> Trigger:
        """Return a trigger that fires this many steps after the old leader resumes."""
        return Trigger(moment="stop", follows=pause_id, wait=scaled(steps * step))

    response_hold_id = pause_id + 2

    # Queue up the leader's requests. Then pause it until it is replaced.
    add("links.hold", "leader > all", at, 2 * step, until=Trigger(moment="start", follows=response_hold_id))
    # The wait gives the new leader time to commit some writes.
    replaced = Trigger(moment="role", node="primaries", wait=scaled(4 * timing.timeout))
    add("pause", leader, after("stop", first, step // 2), timing.pause, until=replaced)
    add("clients.timeout", "all", after("start", pause_id), delay=scaled(timing.timeout), until=resumed(0))

    # Hold the responses. Once the leader resumes, release them one server at a time, the new leader's last.
    add("links.hold", f"{others} > {leader}", after("start", first, step), bandwidth=timing.pace, until=resumed(0.5))
    for turn in range(1, follower_count):
        senders = f"rest:{faults[-1].unit}"  # One server fewer than the previous hold.
        add(
            "links.hold",
            f"{senders} > {leader}",
            after("stop", pause_id),
            bandwidth=timing.pace,
            until=resumed(turn + 0.5),
        )

    # Hold the old leader's new messages until then.
    add("links.hold", f"{leader} > {others}", after("start", pause_id), until=resumed(follower_count + 0.5))
    return faults
