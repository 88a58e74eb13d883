"""Measures latency and throughput in real time, with closed-loop clients and no faults.

    python benchmarks/speed/latency.py [--mode real|remote] [--seconds 5]

Real mode compares the networks: setup time, a one-byte TCP round trip, ping_pong and Raft. It then runs Raft with its
files in the temporary directory and in /dev/shm, which shows the cost of syncs.

Remote mode needs root. Its five hosts are network namespaces on this machine, each with an sshd.
"""

import os
import socket
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from statistics import median
from time import perf_counter
from timeit import repeat
from typing import Any
from unittest.mock import patch

import click

from splitbrain import Test, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.network_names import NETWORKS
from splitbrain.bench.runtimes.node_processes.remote_machines import RemoteMachines
from splitbrain.bench.runtimes.processes.networks.network import Network, missing, network_of
from splitbrain.support.units import SECOND

sys.path.append(str(Path(__file__).parents[2] / "tests" / "helpers"))
import sshd

SAMPLES = 2000
UNLIMITED_RATE = 1_000_000
WORKLOADS = {"ping_pong": "ping", "raft": "register"}
SERVERS = ("s1", "s2", "s3", "s4", "s5")


@click.command(help=__doc__)
@click.option("--mode", type=click.Choice(["real", "remote"]), default="real", show_default=True)
@click.option("--seconds", default=5, show_default=True, help="The duration of each run.")
def main(mode: str, seconds: int) -> None:
    if mode == "remote":
        measure_remote_hosts(seconds)
        return
    for network in NETWORKS:
        measure_network(network, seconds)
    for directory in (tempfile.gettempdir(), "/dev/shm"):
        if os.access(directory, os.W_OK):
            measure_disk(directory, seconds)


def measure_network(name: str, seconds: int) -> None:
    click.echo(f"network {name}")
    if reason := missing(name):
        click.echo(f"  skipped: {reason}")
        return
    with print_duration("set up two nodes"):
        network = network_of(name, ("one", "two"), lambda _: None)
    with closing(network):
        measure_round_trip(network)
    measure_run("ping_pong", seconds, clients=1, mode="real", network=name)
    measure_run("raft", seconds, clients=5, mode="real", network=name)


def measure_disk(directory: str, seconds: int) -> None:
    click.echo(f"files in {directory}")
    with patch.object(tempfile, "tempdir", directory):
        for clients in (5, 20):
            measure_run("raft", seconds, clients=clients, mode="real")


def measure_remote_hosts(seconds: int) -> None:
    if reason := sshd.missing_requirement():
        raise click.ClickException(f"cannot create the SSH hosts: {reason}")
    click.echo(f"{len(SERVERS)} remote hosts")
    with tempfile.TemporaryDirectory() as folder, sshd.hosts(Path(folder), len(SERVERS)) as hosts:
        remote = sshd.remote_for(hosts)
        measure_agents(Test("raft", remote=remote, network="nftables"))
        measure_run("ping_pong", seconds, clients=1, mode="remote", remote=remote)
        measure_run("raft", seconds, clients=5, mode="remote", remote=remote)


def measure_agents(test: Test) -> None:
    with print_duration("start the agents"):
        machines = RemoteMachines(test, catalogue.system(test.system), SERVERS, None)
    request = machines.agents[0].request
    print_latency("read an agent's clock", partial(request, "clock"))
    print_latency("install a partition", partial(request, "cut", cuts=[["0", "10.255.255.1"]]))
    with print_duration("stop the agents"):
        machines.close()


def measure_run(system: str, seconds: int, *, clients: int, **options: Any) -> None:
    """Print the median latency, the throughput and the verdict of one run."""
    test = Test(
        system,
        workload=WORKLOADS[system],
        seed=1,
        faults="none",
        clients=clients,
        operations=10**9,
        time=seconds * SECOND,
        rate=UNLIMITED_RATE,
        **options,
    )
    result = run(test)
    latencies = [op.completed - op.invoked for op in result.history if op.completed is not None]
    label = f"{system}, {clients=}"
    click.echo(f"  {label:24}{median(latencies) / 1e3:8.0f} us {len(latencies) / seconds:8.0f} ops/s  {result.grade}")


def measure_round_trip(network: Network) -> None:
    with network.new_socket("two") as server, network.new_socket("one") as client:
        server.bind((network.address("two"), 0))
        server.listen()
        echo_thread = threading.Thread(target=echo, args=(server,))
        echo_thread.start()
        client.connect(network.route("one", "two", server.getsockname()))
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def round_trip() -> None:
            client.sendall(b"x")
            client.recv(1)

        print_latency("one-byte round trip", round_trip)
        client.shutdown(socket.SHUT_RDWR)
        echo_thread.join()


def echo(server: socket.socket) -> None:
    """Echo the bytes of the first connection."""
    connection, _ = server.accept()
    with connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := connection.recv(1):
            connection.sendall(data)


def print_latency(label: str, action: Callable[[], object]) -> None:
    seconds = median(repeat(action, number=1, repeat=SAMPLES))
    click.echo(f"  {label:24}{seconds * 1e6:8.0f} us")


@contextmanager
def print_duration(label: str) -> Iterator[None]:
    start = perf_counter()
    yield
    click.echo(f"  {label:24}{(perf_counter() - start) * 1e3:8.0f} ms")


if __name__ == "__main__":
    main()
