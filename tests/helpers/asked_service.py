"""Has a service in the simulator, and asks it what a test wants to know."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from splitbrain import Fault, Invocation, System
from splitbrain.bench.runtimes.actions import Completed, Inject, Invoke, Undo
from splitbrain.bench.runtimes.node_simulator import Simulation
from splitbrain.histories.operation import Value
from splitbrain.nemesis.family import Family

SECOND = 10**9


class Asked:
    """A simulation of the system with one client."""

    def __init__(self, simulation: Simulation) -> None:
        self.simulation = simulation
        self._operations = 0
        self._units = 0

    def ask(self, f: str, key: Value = None, given: Value = None, meanwhile: Callable[[], None] | None = None) -> Any:
        """The output of an operation. AssertionError, with what came instead, if there is none within ten seconds."""
        answer = self.answer(f, key, given, meanwhile)
        assert answer.outcome == "ok", answer
        return answer.output

    def answer(
        self, f: str, key: Value = None, given: Value = None, meanwhile: Callable[[], None] | None = None
    ) -> Completed:
        """What came of an operation. `meanwhile` is called half a second after it was asked for."""
        simulation = self.simulation
        self._operations += 1
        op = Invocation(
            operation=self._operations, process=0, f=f, key=key, input=given, time=simulation.now, node="c0"
        )
        simulation.perform(Invoke(0, op))
        if meanwhile is not None:
            later = simulation.now + SECOND // 2
            while simulation.now < later:
                assert not any(isinstance(report, Completed) for report in simulation.advance(later))
            meanwhile()
        end = simulation.now + 10 * SECOND
        while simulation.now < end:
            for report in simulation.advance(end):
                if isinstance(report, Completed):
                    return report
        raise AssertionError(f"{f} was not answered: {simulation.logs}")

    def begin(self, family: Family, on: str, **more: Any) -> int:
        """Begin a fault on these servers, and give its number."""
        self._units += 1
        self.simulation.perform(Inject(Fault(unit=self._units, family=family, at=0, lasts=0, on=on, **more)))
        return self._units

    def end(self, unit: int) -> None:
        self.simulation.perform(Undo(unit))

    def kill(self, server: str, family: Family = "kill") -> None:
        """Kill a server, and start it again."""
        self.end(self.begin(family, server))


@contextmanager
def simulated(system: System, seed: int = 1, *, beyond: bool = False) -> Iterator[Asked]:
    """The system, started. Its servers are never held up, so that times are exact."""
    deployment = system.deploy(system.servers, None)
    assert deployment.platform is not None
    deployment.platform.fix_task_order()
    with Simulation(deployment, 1, seed, model=system.fault_model, beyond_tolerance=beyond) as simulation:
        yield Asked(simulation)
