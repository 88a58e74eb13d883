"""The faults of combined walks. An entry of `FAULTS` can interrupt every activity, so it must not assume any."""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from splitbrain.nemesis.search_tuning import INSTANT_NS, QUICK_RESTART_NS
from splitbrain.support.units import MILLISECOND

from ..controllers.interface import Until
from ..controllers.stepped import UNTIL_UNDONE
from .walker import Walker

Fields: TypeAlias = dict[str, Any]
"""The fields of a `Fault`, except its id and its start."""

CLOCK_JUMP: Final = "clock jump"
DISK_ERROR: Final = "disk error"
LOST_RESPONSE: Final = "lost response"
NO_JUMP: Final = "no jump"


@dataclass(frozen=True)
class StepFault:
    """A fault that a step can use.

    Attributes:
        family: The fault type that the system must tolerate.
        fields: Describes the fault for a victim.
        needs_peers: Whether it acts on the links between servers.
        damages_files: Whether its damage may stay hidden until the victim has restarted.
        choose_victim: For a fault that needs requests of its own. It then begins before the activity.
    """

    family: str
    fields: Callable[[Walker, str], Fields]
    needs_peers: bool = False
    damages_files: bool = False
    choose_victim: Callable[[Walker], Generator[Until, None, str]] | None = None


def _partition(*shapes: str) -> StepFault:
    def fields(walker: Walker, victim: str) -> Fields:
        return {"family": "partition", "on": victim, "shape": walker.random.choice(shapes)}

    return StepFault("partition", fields, needs_peers=True)


def _pause(walker: Walker, victim: str) -> Fields:
    return {"family": "pause", "on": victim}


def _kill(walker: Walker, victim: str) -> Fields:
    return {"family": "kill", "on": victim, "lasts": walker.random.choice((QUICK_RESTART_NS, UNTIL_UNDONE))}


def _power_failure(walker: Walker, victim: str) -> Fields:
    """If all servers lose the same write, none can repair the others."""
    fields = _kill(walker, victim) | {"family": "power", "delay": INSTANT_NS, "rate": walker.random.choice((0, 1))}
    if walker.random.random() < 0.25:
        return fields | {"on": ",".join((victim, *walker.others(victim))), "lasts": QUICK_RESTART_NS}
    return fields


def _clock_jump(walker: Walker, victim: str) -> Fields:
    """The sizes range from about one lease to far more than any."""
    size = walker.random.choice((2, 8, 100)) * walker.election_time
    return {"family": "clock.jump", "on": victim, "delay": size, "shape": walker.random.choice(("ahead", "behind"))}


def _no_jump(walker: Walker, victim: str) -> Fields:
    """A jump of size 0 makes the same choices at the same times, so a server that ignores its clock runs the same."""
    return _clock_jump(walker, victim) | {"delay": 1}


def _disk_error(walker: Walker, victim: str) -> Fields:
    """A short error hits a single call, after which the server may go on as if it had succeeded."""
    family = walker.random.choice(("files.errors", "files.full"))
    lasts = walker.random.choice((2 * MILLISECOND, walker.brief_time, 10 * walker.brief_time))
    return {"family": family, "on": victim, "rate": 1.0, "lasts": lasts}


def _client_with_open_write(walker: Walker) -> Generator[Until, None, str]:
    """Send a write, and return its client once the write has probably arrived. It repeats the write later."""
    write = walker.write(walker.leader, 10 * walker.election_limit)
    yield from walker.await_packets(1, walker.requests.latency * 2 // 3)
    return walker.requests.client_of(write)


def _lost_response(walker: Walker, client: str) -> Fields:
    return {"family": "partition", "on": client, "shape": "isolate-fully", "reject": walker.model.foreign}


FAULTS: Final = {
    "isolation": _partition("isolate"),
    "cut link": _partition("link"),
    "one-way cut": _partition("deaf", "mute"),
    "pause": StepFault("pause", _pause),
    "kill": StepFault("kill", _kill, damages_files=True),
    "power failure": StepFault("power", _power_failure, damages_files=True),
    DISK_ERROR: StepFault("files.errors", _disk_error, damages_files=True),
    CLOCK_JUMP: StepFault("clock.jump", _clock_jump),
    LOST_RESPONSE: StepFault("partition", _lost_response, choose_victim=_client_with_open_write),
}
FAULTS_AND_CONTROLS: Final = FAULTS | {NO_JUMP: StepFault("clock.jump", _no_jump)}
