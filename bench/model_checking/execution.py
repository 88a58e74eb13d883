"""Executes one trace of the model checker on live nodes, and checks the properties after each step.

Random walks extend an `Execution` with `take`. The shrinker uses `replay` to try a trace with some steps removed.

Each step runs one handler, which a `Move` describes. For example, `s2 receives Vote from s1 sent=4 nth=1` delivers the
second Vote that s1 sent to s2 in step 4. Here "receives" is the move's `verb`, and "Vote" its `subject`. The other
verbs are "fires" (a timer), "invokes" and "restarts". An `Envelope` is a sent message with its link.
"""

from collections.abc import Iterable
from typing import Final, NamedTuple

from msgspec.structs import replace

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.systems.system import Monitor

from ..definition.generators import Request
from ..definition.moves import Move
from ..runtimes.actions import Completed, InvariantBroken
from ..runtimes.node_simulator.log import EventLog
from ..runtimes.node_simulator.steering import Envelope, SteeredSimulator
from ..runtimes.nodes.host import Host
from ..runtimes.nodes.links import NetworkProfile, OutgoingLinks
from .configurations import Configurations
from .problem import LINEARIZABLE, Problem

CRASH: Final = "crash"


class Step(NamedTuple):
    """A move, with the request that it invokes or the message that it delivers."""

    move: Move
    request: Request | None = None
    envelope: Envelope | None = None


class Execution:
    """A run of a problem's nodes from their start. `failure` is the violated property, CRASH, or ""."""

    def __init__(self, problem: Problem) -> None:
        self.problem = problem
        self.simulator, self.hosts = start_nodes(problem, problem.monitors)
        self.steps: list[Step] = []
        self.failure = ""
        self.punctual = True
        """Whether no timer has fired before its deadline."""
        self.invoked = 0
        self.succeeded = 0
        self.responses: dict[int, Completed] = {}
        """Responses by step number."""
        self.configurations = Configurations()
        self._process_reports()

    def take(self, step: Step) -> None:
        """Execute an enabled step, and record it with the handler's random draws."""
        simulator, move = self.simulator, step.move
        op = None if step.request is None else invocation(step.request, self.invoked, move.node)
        if op is not None:
            self.invoked += 1
            self._check_linearizability(op)
        self.punctual &= move.clock >= self._earliest_time(move)

        try:
            perform(simulator, self.hosts[move.node], move, step.envelope or op)
        except ContractError:
            self.failure = CRASH
        if simulator.draws.taken or move.draws or move.stalls:
            draws = tuple([result for result, _ in simulator.draws.taken])
            step = step._replace(move=replace(move, draws=draws, stalls=move.node in simulator.stalled))
        self.steps.append(step)
        if simulator.reports:
            self._process_reports()

    def may_kill(self, name: str) -> bool:
        """Whether the fault model allows a restart of the server now."""
        problem = self.problem
        return problem.may_kill({server: problem.excerpt(self.hosts[server].node) for server in problem.servers}, name)

    def replay(self, steps: Iterable[tuple[int, Step]], *, punctual: bool) -> Execution:
        """Take the numbered steps of another execution, up to a failure. Steps that are not possible are left out.

        If `punctual`, the clocks advance to the deadline of each timer that fires.
        """
        # Deliveries refer to the step that sent their message, and removing steps renumbers the rest. This maps old
        # numbers to new ones. Step 0 is the start, and -1 stands for a removed step.
        new_numbers = {0: 0}
        for number, step in steps:
            if self.failure:
                break
            if adapted := self._adapted(step, new_numbers.get(step.move.sent, -1)):
                if punctual and (earliest := self._earliest_time(adapted.move)) > adapted.move.clock:
                    adapted = adapted._replace(move=replace(adapted.move, clock=earliest))
                self.take(adapted)
                new_numbers[number] = len(self.steps)
        return self

    def _earliest_time(self, move: Move) -> int:
        now = self.simulator.clock.time
        if move.verb != "fires":
            return now
        _, deadline = self.simulator.alarms[move.node, move.subject]
        return max(now, deadline)

    def _adapted(self, step: Step, sent: int) -> Step | None:
        """Adapt a step of another execution to this one, or return None if it is impossible here.

        `sent` is the new number of the step that sent its message. If that message is unavailable, the newest pending
        one of the same class on that link is delivered instead.
        """
        move, simulator = step.move, self.simulator
        host = self.hosts[move.node]
        if move.verb == "restarts":
            # `keeps` is the number of unsynced writes that survive.
            return Step(replace(move, keeps=min(move.keeps, host.disk.unsynced))) if self.may_kill(host.name) else None
        if host.name in simulator.stalled:  # Its disk sync never finishes, so it can only restart.
            return None
        if move.verb == "invokes":
            return step if host.open is None else None  # A client has one open operation at a time.
        if move.verb == "fires":
            return step if move.subject in simulator.may_fire(host) else None

        envelope = simulator.envelope_of(replace(move, sent=sent))
        if envelope is None or (envelope.delivered and not self.problem.allows_duplicates):
            link = self.hosts[move.src].links[move.node]
            # Only the last 59 messages are searched, newest first.
            waiting = (other for other in simulator.sent[:-60:-1] if other.link is link and not other.delivered)
            same_class = (other for other in waiting if type(other.message).__name__ == move.subject)
            envelope = next(filter(simulator.may_arrive, same_class), None)
        return None if envelope is None else Step(replace(move, sent=envelope.step, nth=envelope.nth), None, envelope)

    def _process_reports(self) -> None:
        for report in self.simulator.reports:
            if isinstance(report, InvariantBroken):
                self.failure = self.failure or report.monitor
            elif isinstance(report, Completed):
                self.succeeded += report.outcome == "ok"
                self.responses[len(self.steps)] = report
                self._check_linearizability(report)
        self.simulator.reports.clear()

    def _check_linearizability(self, event: Invocation | Completed) -> None:
        if self.problem.model is not None and not self.configurations.record(self.problem.model, event):
            self.failure = self.failure or LINEARIZABLE


def start_nodes(problem: Problem, monitors: tuple[Monitor, ...]) -> tuple[SteeredSimulator, dict[str, Host]]:
    """A steered simulator with all nodes of the problem. Raises ContractError if a node does not start."""
    hosts: dict[str, Host] = {}
    deployment, faults = problem.deployment, problem.fault_model
    simulator = SteeredSimulator(
        hosts, 0, network=NetworkProfile(), monitors=monitors, log=EventLog(False), pickle_nodes=False
    )
    for name in problem.names:
        make = deployment.servers.get(name, deployment.client)
        host = hosts[name] = Host(name, make, problem.test.seed, simulator, name not in deployment.servers)
        host.links = OutgoingLinks(name, problem.names, ordered=faults.fifo, reliable=faults.reliable)
        simulator.start(host.name)
    simulator.take_over()  # From now on, moves set the clocks and the random draws.
    return simulator, hosts


def perform(simulator: SteeredSimulator, host: Host, move: Move, subject: Envelope | Invocation | None) -> None:
    """Run the handler of a move. Raises ContractError if the handler raises."""
    simulator.begin(move)
    if isinstance(subject, Envelope):
        simulator.receive(subject)
    elif subject is not None:
        simulator.invoke(host, subject)
    elif move.verb == "fires":
        simulator.fire(host, move.subject)
    else:
        simulator.kill(host.name)
        simulator.start(host.name)
    for report in simulator.reports:
        if isinstance(report, Completed) and report.outcome == "info":
            simulator.discard(host)  # After an unknown outcome the client is replaced, as in an ordinary run.


def invocation(request: Request, number: int, client: str) -> Invocation:
    """The request as the operation with this number."""
    f, key, argument = request.f, request.key, request.input
    return Invocation(operation=number, process=int(client[1:]), f=f, key=key, input=argument, time=0, node=client)
