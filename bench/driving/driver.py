"""The main loop of a run, which passes actions and events between the runner and the world until the run ends."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import ContractError, WorldError
from splitbrain.histories.event import Event
from splitbrain.histories.history import History
from splitbrain.histories.journal import Journal, MemoryJournal
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.reports.record import Finding

from ..judging.live_check import Watch
from ..worlds.crash import OUT_OF_FILES, crash_of, out_of_files, sentence_of
from ..worlds.world import World, WorldRecord
from .preparation import Prepared
from .runner import Runner, Summary


class Progress(Struct, frozen=True):
    """How far a run is: its phase, the world's time (nanoseconds), and how many operations were invoked.

    Phases are `starting`, those of the runner (runner.py), and after them what is done with the history. `waits`
    is what a start waits for, "" where that is not known.
    """

    phase: str
    now: int
    operations: int
    waits: str = ""


@dataclass(frozen=True)
class Played:
    """The record of a driven run. `interrupted` says why it is incomplete, and is "" if it is complete."""

    history: History
    summary: Summary
    faults: Sequence[Fault]
    world: WorldRecord
    interrupted: str = ""

    @property
    def effects(self) -> tuple[Effect, ...]:
        """What each fault of the plan did, those that never fired included."""
        by_unit = {effect.unit: effect for effect in self.world.effects}
        by_unit |= {unit: replace(by_unit[unit], count=count) for unit, count in self.summary.awaited.items()}
        return tuple(by_unit.get(fault.unit) or Effect(unit=fault.unit, family=fault.family) for fault in self.faults)


class Ending(Struct, frozen=True):
    """How a run ended."""

    interrupted: str = ""
    """Why it did not go on to its end; "" if it did."""
    findings: Sequence[Finding] = ()
    """The violations that the world found after the last operation."""


class Record:
    """Remembers the events of a run, writes them to the journal, if there is one, and shows them to whoever watches."""

    def __init__(self, journal: Journal | None, watch: Watch | None) -> None:
        self._journal = journal
        self._watch = watch
        self._memory = MemoryJournal()

    @property
    def events(self) -> list[Event]:
        return self._memory.events

    def write(self, event: Event) -> None:
        if self._journal is not None:
            self._journal.write(event)
        self._memory.write(event)
        if self._watch is not None:
            self._watch.event(event)

    def close(self) -> None:
        if self._journal is not None:
            self._journal.close()


def drive(
    runner: Runner, world: World, watch: Watch | None, progress: Callable[[Progress], None] | None, prepared: Prepared
) -> Ending:
    """Drive the run to its end, or to the first violation.

    Where the code of the system goes wrong the run ends, and the runner knows of a crash. Raises ContractError if that
    happens while the nodes start, or in the warm-up of a database. (When the first operation comes depends on the seed,
    and must not decide.)
    """
    runner.expect(world.restart)
    started = world.now if prepared.kind.repeatable else 0
    runner.begin(started)
    try:
        if runner.script is not None:
            runner.script(runner, world, prepared.test)
        while not runner.done and not (watch and watch.stopped):
            for action in runner.next(world.now):
                world.perform(action)
            for report in world.advance(runner.wake):
                runner.handle(report, world.now)
                if watch is not None:
                    watch.report(report, world.now)
            if watch is not None and world.has_broken_assertion:
                watch.stop(world.now)
            if progress is not None:
                progress(Progress(runner.phase, world.now, runner.operations))
        return Ending(findings=world.findings() if runner.done else ())
    except KeyboardInterrupt:
        return Ending("the run was interrupted")
    except WorldError as error:
        return Ending(f"the run could not go on: {error}")
    except OSError as error:
        if not (runner.operations and out_of_files(error)):
            raise
        return Ending(f"the run could not go on: {OUT_OF_FILES}")
    except (ContractError, SystemExit) as error:
        if world.now == started:
            raise
        if runner.phase == "warm-up" and not runner.summary.crashes:
            raise ContractError(f"before any fault, {sentence_of(error)}") from None
        runner.handle(crash_of(error), world.now)
    return Ending()
