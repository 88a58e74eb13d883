"""The sequels of combined walks, which look for the damage that a fault has done to its victim."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from ..controllers.stepped import Steps
from .walker import Walker


@dataclass(frozen=True)
class Sequel:
    """It follows a step with the relative frequency `weight`, or `weight_after_damage` if files may be damaged."""

    run: Callable[[Walker, str], Steps]
    weight: int
    weight_after_damage: int
    family: str = ""
    """The fault type that it needs, if any."""


def _read_elsewhere(walker: Walker, victim: str) -> Steps:
    """Just after the next acknowledged write, read its key at the others. One may still believe that it leads."""
    if (yield from walker.restore_service()):
        yield from walker.read_elsewhere()


def _promote(walker: Walker, victim: str) -> Steps:
    """Restart the victim, so that it depends on its files, and remove the other leaders until it serves the reads."""
    if (yield from walker.serve(walker.election_time)):
        yield from walker.read_elsewhere()
    walker.heal()
    yield from walker.restart(victim)
    yield from walker.sleep(2 * walker.brief_time)
    if walker.random.random() < 0.5:  # Let it append to its files.
        yield from walker.sleep(3 * walker.brief_time)
        yield from walker.serve(walker.election_limit)
    for _ in walker.members:
        walker.heal()
        if walker.leader != victim and walker.has_failovers:
            yield from walker.isolate(walker.leader)
        if not (yield from walker.serve(walker.election_limit)) or walker.leader == victim or not walker.has_failovers:
            break
    yield from walker.read_keys(victim if victim in walker.present else walker.leader)


def _nothing(walker: Walker, victim: str) -> Steps:
    """The next step then meets the servers as the fault has left them."""
    yield from ()


SEQUELS: Final = {
    "read elsewhere": Sequel(_read_elsewhere, 16, 4),
    "promote": Sequel(_promote, 1, 4, "kill"),
    "none": Sequel(_nothing, 3, 2),
}
