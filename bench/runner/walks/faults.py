"""The faults of combined walks. An entry of `FAULTS` can interrupt every activity, so it must not assume any."""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, Final

from splitbrain.nemesis.family import FILE_ERRORS, STOPS
from splitbrain.nemesis.search_tuning import INSTANT_NS, QUICK_RESTART_NS
from splitbrain.support.units import MILLISECOND

from ..controllers.interface import Until
from ..controllers.stepped import UNTIL_UNDONE
from .walker import Walker

type Fields = dict[str, Any]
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
        is_mild: Whether it takes no server away, so that it can accompany another fault.
        choose_victim: For a fault that needs requests of its own. It then begins before the activity.
    """

    family: str
    fields: Callable[[Walker, str], Fields]
    needs_peers: bool = False
    damages_files: bool = False
    is_mild: bool = False
    choose_victim: Callable[[Walker], Generator[Until, None, str]] | None = None

    @property
    def stops_server(self) -> bool:
        """Whether its victim counts against the fault model's limit of unavailable servers."""
        return self.family in (*STOPS, *FILE_ERRORS)


def _partition(shape: str, *, is_mild: bool = False) -> StepFault:
    def fields(walker: Walker, victim: str) -> Fields:
        return {"family": "partition", "on": victim, "shape": shape}

    return StepFault("partition", fields, needs_peers=True, is_mild=is_mild)


def _one_way_cut(walker: Walker, victim: str) -> Fields:
    """Clients still get the victim's responses, because they may be wrong."""
    others = ",".join(name for name in walker.packets.servers if name != victim)
    return {"family": "partition", "on": walker.random.choice((f"{victim} > {others}", f"{others} > {victim}"))}


def _pause(walker: Walker, victim: str) -> Fields:
    return {"family": "pause", "on": victim}


def _kill(walker: Walker, victim: str) -> Fields:
    return {"family": "kill", "on": victim, "lasts": walker.random.choice((QUICK_RESTART_NS, UNTIL_UNDONE))}


def _power_failure(walker: Walker, victim: str) -> Fields:
    """While syncs stall, unsynced writes pile up. If all servers lose the same write, none can repair the others."""
    random = walker.random
    stall = random.choice((INSTANT_NS, walker.brief_time // 4))
    fields = {"family": "power", "delay": stall, "rate": random.choice((0, 0, 1)), "lasts": stall + QUICK_RESTART_NS}
    if random.random() < 0.5:
        return fields | {"on": ",".join((victim, *walker.others(victim)))}
    return fields | {"on": victim, "lasts": random.choice((fields["lasts"], UNTIL_UNDONE))}


def _clock_jump(walker: Walker, victim: str) -> Fields:
    """Each clock jumps in its own direction. The sizes range from about one lease to far more than any."""
    size = walker.random.choice((2, 8, 100)) * walker.election_time
    servers = walker.random.choice((victim, *[",".join(walker.members)] * 2))
    return {"family": "clock.jump", "on": servers, "delay": size}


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
    if walker.requests.idle_clients(walker.contact_for(walker.leader)) < 3:  # The other requests need some too.
        return ""
    write = walker.write(walker.leader, 10 * walker.election_limit)
    yield from walker.await_packets(1, walker.requests.latency * 2 // 3)
    return walker.requests.client_of(write)


def _lost_response(walker: Walker, client: str) -> Fields:
    """The retry may come many steps later, when the servers have had every chance to forget the request."""
    fields = {"family": "partition", "on": client, "shape": "isolate-fully", "reject": walker.model.foreign}
    return fields | {"lasts": walker.random.choice((1, 2, 6)) * walker.election_time, "heals": False}


FAULTS: Final = {
    "isolation": _partition("isolate"),
    "cut link": _partition("link", is_mild=True),
    "one-way cut": StepFault("partition", _one_way_cut, needs_peers=True),
    "pause": StepFault("pause", _pause),
    "kill": StepFault("kill", _kill, damages_files=True),
    "power failure": StepFault("power", _power_failure, damages_files=True),
    DISK_ERROR: StepFault("files.errors", _disk_error, damages_files=True),
    CLOCK_JUMP: StepFault("clock.jump", _clock_jump, is_mild=True),
    LOST_RESPONSE: StepFault("partition", _lost_response, is_mild=True, choose_victim=_client_with_open_write),
}
FAULTS_AND_CONTROLS: Final = FAULTS | {NO_JUMP: StepFault("clock.jump", _no_jump)}
