"""Compares the CPU time of an asyncio service in the simulator, on a real event loop, and in simloop and simloom.

    python benchmarks/speed/services.py [--echoes 5000] [--tests 20] [--rounds 5]

An echo is a ten-byte round trip over asyncio streams. In a small test, five clients send a total of 100 reads and
writes to a register server. For Splitbrain this is a whole `run`, including the workload and the linearizability check;
the others only execute the requests. Rounds alternate, and medians are shown. simloop and simloom are included if they
are installed.
"""

import asyncio
import json
import statistics
import time
from collections.abc import Callable, Coroutine
from functools import partial
from importlib.util import find_spec
from typing import Any

import click

from splitbrain import Invocation, Site, Test, run, service
from splitbrain.bench.runtimes.actions import Completed, Invoke
from splitbrain.bench.runtimes.node_simulator import Simulation

PORT = 7007
CLIENTS, REQUESTS = 5, 100

Program = Callable[..., Coroutine[Any, Any, None]]
registers: dict[str, Any] = {}


async def serve_echoes(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while line := await reader.readline():
        writer.write(line)
        await writer.drain()
    writer.close()


async def serve_registers(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while line := await reader.readline():
        f, key, value = json.loads(line)
        if f == "write":
            registers[key] = value
        writer.write(json.dumps(registers.get(key) if f == "read" else None).encode() + b"\n")
    writer.close()


async def listen(serve: Program) -> None:
    await (await asyncio.start_server(serve, port=PORT)).serve_forever()


async def echo_server(*_: object) -> None:
    await listen(serve_echoes)


async def register_server(*_: object) -> None:
    await listen(serve_registers)


async def echo(times: int, host: str) -> None:
    reader, writer = await asyncio.open_connection(host, PORT)
    for _ in range(times):
        writer.write(b"123456789\n")
        assert await reader.readline() == b"123456789\n"
    writer.close()


async def ask(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *request: object) -> Any:
    writer.write(json.dumps(request).encode() + b"\n")
    return json.loads(await reader.readline())


async def read_and_write(host: str) -> None:
    """One client of a small test. As in Splitbrain, it pauses between requests, and each has a deadline."""
    reader, writer = await asyncio.open_connection(host, PORT)
    for number in range(REQUESTS // CLIENTS):
        await asyncio.sleep(0.001)
        async with asyncio.timeout(10):
            await ask(reader, writer, ("read", "write")[number % 2], "xyz"[number % 3], number)
    writer.close()


class EchoSession:
    async def open(self, site: Site) -> None:
        self.host = site.address

    async def invoke(self, op: Invocation) -> None:
        assert isinstance(op.input, int)
        await echo(op.input, self.host)


class RegisterSession:
    async def open(self, site: Site) -> None:
        self.streams = await asyncio.open_connection(site.address, PORT)

    async def invoke(self, op: Invocation) -> Any:
        return await ask(*self.streams, op.f, op.key, op.input)


def simulated_echoes(times: int) -> None:
    system = service("echo", echo_server, EchoSession, servers=1, port=PORT)
    with Simulation(system.deploy(1, None), 1, 1, model=system.fault_model, trace=False) as simulation:
        op = Invocation(operation=0, process=0, f="echo", key=None, input=times, time=0, node="c0")
        simulation.perform(Invoke(0, op))
        [report] = simulation.advance(None)
        assert isinstance(report, Completed), report
        assert report.outcome == "ok", report


store = service("store", register_server, RegisterSession, servers=1, port=PORT)


def simulated_test() -> None:
    assert run(Test(system=store, seed=1, faults="none", clients=CLIENTS, operations=REQUESTS))


async def together(serve: Program, clients: list[Program]) -> None:
    """Server and clients on one event loop."""
    async with await asyncio.start_server(serve, host="127.0.0.1", port=PORT):
        await asyncio.gather(*(client("127.0.0.1") for client in clients))
        await asyncio.sleep(0.01)  # the server sees the ends of the connections


def on_a_real_loop(serve: Program, clients: list[Program]) -> None:
    asyncio.run(together(serve, clients))


def in_simloop(serve: Program, clients: list[Program]) -> None:
    from simloop import sim_test  # type: ignore[import-not-found]

    async def test() -> None:
        network = asyncio.get_running_loop().net  # type: ignore[attr-defined]
        network.host("server").create_task(listen(serve))
        await asyncio.sleep(1)
        await asyncio.gather(*(network.host(f"c{n}").create_task(client("server")) for n, client in enumerate(clients)))
        await asyncio.sleep(1)

    sim_test(seeds=1)(test)()


def in_simloom(serve: Program, clients: list[Program]) -> None:
    import simloom  # type: ignore[import-not-found]

    async def test() -> None:
        await together(serve, clients)

    simloom.run(test, seed=1)


def compare(
    row: str, ours: Callable[[], None], serve: Program, clients: list[Program], calls: int, rounds: int
) -> None:
    """Print the median time of a call for each tool, and its ratio to Splitbrain's."""
    others = {name: tool for name, tool in (("simloop", in_simloop), ("simloom", in_simloom)) if find_spec(name)}
    tools = {"splitbrain": ours} | {
        name: partial(tool, serve, clients) for name, tool in {"a real event loop": on_a_real_loop, **others}.items()
    }
    seconds: dict[str, list[float]] = {name: [] for name in tools}
    for _ in range(rounds):
        for name, tool in tools.items():
            start = time.process_time()
            for _ in range(calls):
                tool()
            seconds[name].append((time.process_time() - start) / calls)
    medians = {name: statistics.median(measured) for name, measured in seconds.items()}
    for name, median in medians.items():
        click.echo(f"{row:14}{name:20}{median * 1000:8.1f} ms {median / medians['splitbrain']:6.2f}")


@click.command()
@click.option("--echoes", default=5000)
@click.option("--tests", default=20)
@click.option("--rounds", default=5)
def command(echoes: int, tests: int, rounds: int) -> None:
    """Print CPU times, and their ratios to Splitbrain's."""
    compare(f"{echoes} echoes", partial(simulated_echoes, echoes), serve_echoes, [partial(echo, echoes)], 1, rounds)
    compare("a small test", simulated_test, serve_registers, [read_and_write] * CLIENTS, tests, rounds)


if __name__ == "__main__":
    command()
