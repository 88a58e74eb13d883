"""The base class of controllers that choose their own faults, written as generators that yield `Until` waits.

For example, to keep n1 down for a second in `_run_steps`, call `_inject(family="kill", on="n1", lasts=UNTIL_UNDONE)`,
`yield from self._sleep(SECOND)`, and append an `Undo` to `_outbox`. `next` and `update` belong to the request
`Generator` interface, which is unrelated to Python generators. interface.py documents the other public methods.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator
from itertools import count
from typing import Any, Final

from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.support.units import NEVER, SECOND

from ...definition.generators import DONE, Context, Generator, Step, Update
from ...definition.recorded_walk import WalkRecord
from ...definition.test import Test
from ...runtimes.actions import Action, Inject
from ..progress import Extent
from .interface import Until

UNTIL_UNDONE: Final[int] = 3600 * SECOND
"""The nominal duration of a fault that the controller ends explicitly."""

Steps = Iterator[Until]


class SteppedController(ABC):
    """A `FaultController`, and also the generator of the fault phase, which ends with the last step.

    Its faults are numbered from `first_unit`. `max_wait` is its longest wait (nanoseconds).
    """

    warnings: Final = ()

    def __init__(self, test: Test, generator: Generator, first_unit: int, max_wait: int) -> None:
        self._generator = generator
        self._unit_ids = count(first_unit)
        self._max_wait = max_wait
        self._upgrades = bool(test.upgrade)
        self._length = NEVER if test.open_ended else test.time  # `open_ended`: the user set no time.
        self._now = self._end = 0
        self._outbox: list[Action] = []
        self._steps = self._run_steps()
        self._until: Until | None = Until(0)
        """The time or condition that ends the current step, or None after the last step."""

    @property
    def walk_record(self) -> WalkRecord | None:
        return None

    @property
    @abstractmethod
    def extent(self) -> Extent: ...

    def begin(self, now: int) -> None:
        self._now, self._end = now, now + self._length

    def end(self) -> None:
        self._until = None

    def on_outage_due(self, fault: Fault, now: int) -> None:
        raise AssertionError("a plan that chooses its faults has no outages")

    def actions(self, now: int) -> list[Action]:
        self._now = now
        if now >= self._end:
            self._until = None
        # Stop at the first step with actions, so that the runtime performs them before the next step.
        while self._until is not None and not self._outbox and (now >= self._until.time or self._until.condition()):
            self._until = next(self._steps, None)
        actions, self._outbox = self._outbox, []
        return actions

    def wake(self, now: int, latest: int) -> int:
        return latest if self._until is None else min(latest, self._until.time, self._end)

    def deadline(self, now: int) -> int:
        return now if self._until is None else now + self._max_wait

    @abstractmethod
    def began(self, unit: Unit, now: int) -> bool: ...

    @abstractmethod
    def ended(self, unit: int, now: int) -> None: ...

    def failed_over(self, unit: int, now: int) -> None:  # noqa: B027
        """Do nothing: failovers are reported only for outages."""

    def next(self, context: Context) -> Step:
        return DONE if self._until is None else self._generator.next(context)

    def update(self, update: Update) -> None:
        self._generator.update(update)

    @abstractmethod
    def _run_steps(self) -> Steps: ...

    def _inject(self, **fields: Any) -> int:
        """Begin a fault, and return its number."""
        fault = Fault(unit=next(self._unit_ids), at=self._now, **fields)
        self._outbox.append(Inject(fault))
        return fault.unit

    def _sleep(self, time: int) -> Steps:
        yield Until(self._now + time)
