"""Measures the node simulator on one core: events, whole runs of 100 operations, and operations per second.

    python benchmarks/speed/simulator.py [SYSTEM] [--servers 5] [--runs 20] [--rounds 5] [--peer CHECKOUT]

Runs have five clients and no faults. The runner's actions are recorded once and replayed on new simulations, so only
the simulator is timed: handlers, network and event log. The row `whole tests` adds the runner, journal and checkers.
Times are median CPU times, and the rounds of all rows alternate.

The second table has the throughput of closed-loop clients, and the messages delivered per operation, including
heartbeats and responses.

`--peer` instead compares events per second with another checkout, in which `pip install -e .` has built the native
code. The two versions alternate, and the best round of each counts.
"""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import count, cycle
from pathlib import Path

import click

from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.bench.pipeline.run import run
from splitbrain.bench.runner.runner import Runner
from splitbrain.bench.runtimes.actions import Action, Completed, Invoke
from splitbrain.bench.runtimes.node_simulator import Simulation
from splitbrain.bench.setup.setup import setup_of
from splitbrain.histories.event import Invocation
from splitbrain.histories.journal import MemoryJournal
from splitbrain.nemesis.plan import Outline, Plan
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import deployment_of

OPERATIONS = 100
CLIENTS = 5
THROUGHPUT_OPERATIONS = 3000
"""The number of operations in the throughput measurement."""


@dataclass(frozen=True)
class Recording:
    """A runner's actions in each step, with the time to which the simulation then advanced."""

    test: Test
    steps: tuple[tuple[tuple[Action, ...], int | None], ...]
    events: int


@dataclass(frozen=True)
class Options:
    """The simulator features that are enabled."""

    trace: bool = True
    codec: bool = False
    pickle_nodes: bool = False
    monitors: bool = True


def new_simulation(test: Test, options: Options) -> Simulation:
    system = catalogue.system(test.system)
    return Simulation(
        deployment_of(system, test.servers, test.bug, test.options),
        test.clients,
        test.seed,
        model=system.fault_model,
        monitors=system.monitors if options.monitors else (),
        codec=options.codec,
        trace=options.trace,
        pickle_nodes=options.pickle_nodes,
    )


def test_of(system: str, servers: int | None, seed: int) -> Test:
    """A test without faults."""
    tested = catalogue.system(system)
    return Test(
        system=system,
        workload=tested.workloads[0],
        seed=seed,
        faults="none",
        operations=OPERATIONS,
        servers=tested.servers if servers is None else servers,
        clients=CLIENTS,
    )


def record(test: Test) -> Recording:
    """Run a test once and record the runner's actions."""
    simulation = new_simulation(test, Options())
    runner = Runner(prepare(test, Plan((), Outline(test.time))), MemoryJournal())
    steps = []
    while not runner.done:
        actions, wake = tuple(runner.next(simulation.now)), runner.wake
        for action in actions:
            simulation.perform(action)
        for report in simulation.advance(wake):
            runner.handle(report, simulation.now)
        steps.append((actions, wake))
    return Recording(test, tuple(steps), simulation.events)


def repeat(recording: Recording, options: Options) -> None:
    """Replay the recorded actions on a new simulation."""
    with new_simulation(recording.test, options) as simulation:
        for actions, wake in recording.steps:
            for action in actions:
                simulation.perform(action)
            simulation.advance(wake)
    simulation.event_log_hash()
    assert simulation.events == recording.events


@dataclass(frozen=True)
class Throughput:
    """Messages delivered per operation, operations per CPU second, and mean latency in virtual milliseconds."""

    messages: float
    rate: float
    latency: float


def throughput(test: Test, options: Options) -> Throughput:
    """Run closed-loop clients that send the workload's probe requests."""
    simulation = new_simulation(test, options)
    workload = setup_of(test).workload
    probes = cycle(workload.calls(test, stream(test.seed, "benchmark")).probes)
    numbers = count()
    thread_of: dict[int, int] = {}

    def invoke(thread: int) -> None:
        number, request = next(numbers), next(probes)()
        thread_of[number] = thread
        op = Invocation(
            operation=number, process=thread, f=request.f, key=request.key, input=request.input, time=simulation.now
        )
        simulation.perform(Invoke(thread, op))

    simulation.advance(1_000_000_000)  # until there is a leader
    start, begin = simulation.now, time.process_time()
    for thread in range(test.clients):
        invoke(thread)
    completed = 0
    while completed < THROUGHPUT_OPERATIONS:
        for report in simulation.advance(None):
            assert isinstance(report, Completed), report
            completed += 1
            invoke(thread_of[report.operation])
    taken = time.process_time() - begin
    delivered = sum(event["kind"] == "deliver" and event["time"] > start for event in simulation.trace)
    return Throughput(
        delivered / completed, completed / taken, (simulation.now - start) * test.clients / completed / 1e6
    )


def seconds(work: Callable[[Recording], object], recordings: Sequence[Recording]) -> float:
    """The CPU time of `work` on all recordings."""
    begin = time.process_time()
    for recording in recordings:
        work(recording)
    return time.process_time() - begin


@click.command()
@click.argument("system", default="primary_backup")
@click.option("--servers", type=int, help="How many servers the deployment has; the system's default if not given.")
@click.option("--runs", default=20, show_default=True, help="Runs in each round, each with a seed of its own.")
@click.option("--rounds", default=5, show_default=True)
@click.option("--peer", type=click.Path(exists=True, file_okay=False, path_type=Path), help="Another version.")
def main(system: str, servers: int | None, runs: int, rounds: int, peer: Path | None) -> None:
    """Measure the simulator with SYSTEM."""
    if peer is not None:
        compare_with_peer(peer.resolve(), system, rounds)
        return
    recordings = [record(test_of(system, servers, seed)) for seed in range(runs)]
    events = sum(recording.events for recording in recordings)

    rows: dict[str, Callable[[Recording], object]] = {
        "simulator: trace, hash, monitors": partial(repeat, options=Options()),
        "  without the trace": partial(repeat, options=Options(trace=False)),
        "  without monitors": partial(repeat, options=Options(monitors=False)),
        "  every message serialized": partial(repeat, options=Options(codec=True)),
        "  every node pickled after each handler": partial(repeat, options=Options(pickle_nodes=True)),
        "whole tests": lambda recording: run(recording.test),
    }
    times: dict[str, list[float]] = {name: [] for name in rows}
    for _ in range(rounds):
        for name, work in rows.items():
            times[name].append(seconds(work, recordings))
    base = statistics.median(next(iter(times.values())))
    click.echo(f"{system}: {runs} runs of {OPERATIONS} operations, {events / runs:.0f} events each")
    click.echo(f"{'':40}{'events/s':>10}{'runs/s':>8}{'time':>7}")
    for name, taken in times.items():
        median = statistics.median(taken)
        click.echo(f"{name:40}{events / median:10.0f}{runs / median:8.1f}{median / base:6.2f}x")
    print_throughput(test_of(system, servers, 0), rounds)


PROBE = """
import sys
sys.path.insert(0, sys.argv[1])
from simulator import Options, record, repeat, seconds, test_of
recordings = [record(test_of(sys.argv[2], None, seed)) for seed in range(6)]
events = sum(recording.events for recording in recordings)
for options in Options(), Options(monitors=False):
    print(events / min(seconds(lambda recording: repeat(recording, options), recordings) for _ in range(4)))
"""
"""Prints events per second with and without monitors. It imports each version's own copy of this script, so these names
must not change.
"""


def compare_with_peer(peer: Path, system: str, rounds: int) -> None:
    """Print the events per second of both versions, and their ratio."""
    own_rates, peer_rates = [], []
    for _ in range(rounds):
        own_rates.append(event_rates(Path(__file__).resolve().parents[2], system))
        peer_rates.append(event_rates(peer, system))

    click.echo(f"{system + ', events/s':40}{'here':>10}{'peer':>10}{'ratio':>8}")
    for index, name in enumerate(("trace, hash, monitors", "  without monitors")):
        ours = max(rates[index] for rates in own_rates)
        theirs = max(rates[index] for rates in peer_rates)
        click.echo(f"{name:40}{ours:10.0f}{theirs:10.0f}{ours / theirs:7.2f}x")


def event_rates(checkout: Path, system: str) -> list[float]:
    """Run PROBE with the sources of a checkout."""
    script = next((checkout / "benchmarks").rglob("simulator.py"))  # Its folder depends on the release.
    command = [sys.executable, "-P", "-c", PROBE, str(script.parent), system]
    output = subprocess.check_output(command, env=os.environ | {"PYTHONPATH": str(checkout / "src")})
    return [float(rate) for rate in output.split()]


def print_throughput(test: Test, rounds: int) -> None:
    """Print the throughput with and without the trace and monitors."""
    click.echo(f"\n{test.servers} servers, {test.clients} clients, closed loop: {THROUGHPUT_OPERATIONS} operations")
    click.echo(f"{'':40}{'operations/s':>14}")
    traced = throughput(test, Options())
    for name, options in {
        "trace, hash, monitors": Options(),
        "  without the trace": Options(trace=False),
        "  without trace and monitors": Options(trace=False, monitors=False),
    }.items():
        rate = statistics.median(throughput(test, options).rate for _ in range(rounds))
        click.echo(f"{name:40}{rate:14.0f}")
    click.echo(f"{traced.messages:.1f} messages and {traced.latency:.1f} ms (virtual) for each operation")


if __name__ == "__main__":
    main()
