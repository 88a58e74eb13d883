"""Measures the CPU time and peak memory of `splitbrain check` on transaction histories.

    python benchmarks/checking/transactions.py [--transactions 100000,1000000] [--history FILE]... [--peer COMMAND]
    python benchmarks/checking/transactions.py --scans --transactions 100000

Generated histories are strictly serializable. Ten clients run transactions of one to four steps on ten active keys.

By default, list-append histories are checked, and the interpreter's startup time is subtracted.
A peer gets the same history as EDN. Its time includes its startup, which the smallest history shows.

`--scans` compares three register histories instead: one without scans, one in which each transaction also scans the ten
keys, and one in which a quarter of the writes are also deletes.
"""

import os
import shlex
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import click
import msgspec

CHECK = (sys.executable, "-m", "splitbrain", "check")
KEYS = 10
CLIENTS = 10
MAX_STEPS = 4
APPENDS_PER_KEY = 32
WRITES_PER_KEY_RANGE = 50

Step = tuple[str, Any, Any]
"""The function, key and value."""


class Event(NamedTuple):
    type: str
    operation: int
    process: int
    steps: list[Step]


class Lists:
    """A list-append workload and its store. A new key replaces each full list."""

    def __init__(self) -> None:
        self.active_keys = list(range(KEYS))
        self.lists: list[list[int]] = [[] for _ in range(KEYS)]
        self.last_elements = [0] * KEYS

    def transaction(self, random: Random) -> Iterator[Step]:
        for _ in range(random.randint(1, MAX_STEPS)):
            slot = random.randrange(KEYS)
            key = self.active_keys[slot]
            if random.random() < 0.5:
                yield "r", key, None
                continue
            self.last_elements[key] += 1
            yield "append", key, self.last_elements[key]
            if self.last_elements[key] == APPENDS_PER_KEY:
                self.active_keys[slot] = len(self.lists)
                self.lists.append([])
                self.last_elements.append(0)

    def apply(self, f: str, key: int, element: int) -> object:
        if f == "r":
            return list(self.lists[key])
        self.lists[key].append(element)
        return element


class Registers:
    """A register workload and its store. The clients periodically move to a new key range."""

    def __init__(self, *, has_scans: bool = False, delete_share: float = 0.0) -> None:
        self.has_scans = has_scans
        self.delete_share = delete_share
        self.rows: dict[int, int | None] = {}
        self.writes = 0

    def transaction(self, random: Random) -> Iterator[Step]:
        first_key = self.writes // WRITES_PER_KEY_RANGE * KEYS
        if self.has_scans:
            yield "scan", (first_key, first_key + KEYS), None
        for _ in range(random.randint(1, MAX_STEPS)):
            key = first_key + random.randrange(KEYS)
            choice = random.random()
            if choice >= 0.5:
                yield "r", key, None
                continue
            self.writes += 1
            yield ("delete", key, None) if choice < 0.5 * self.delete_share else ("w", key, self.writes)

    def apply(self, f: str, key: Any, value: int | None) -> object:
        if f == "scan":
            return [(row, self.rows[row]) for row in range(*key) if self.rows.get(row)]
        if f != "r":
            self.rows[key] = value
        return self.rows.get(key)


@click.command(help=__doc__)
@click.option("--transactions", default="1000,100000,1000000", show_default=True, help="The history sizes.")
@click.option("--history", "files", multiple=True, type=click.Path(exists=True), help="Check this file instead.")
@click.option("--peer", help="Another checker's command, which takes an EDN file as its last argument.")
@click.option("--scans", is_flag=True, help="Measure the cost of scans and deletes.")
@click.option("--rounds", default=2, show_default=True, help="Measurements per history. The best one counts.")
def main(transactions: str, files: Sequence[str], peer: str | None, scans: bool, rounds: int) -> None:
    if scans and (files or peer):
        raise click.UsageError("--scans cannot be combined with --history or --peer")
    sizes = [int(size) for size in transactions.split(",")]
    with TemporaryDirectory() as folder:
        if scans:
            for size in sizes:
                compare_scans(size, Path(folder), rounds)
        else:
            compare_checkers(sizes, files, peer, Path(folder), rounds)


def compare_checkers(sizes: Sequence[int], files: Sequence[str], peer: str | None, folder: Path, rounds: int) -> None:
    exit_codes = (0, 1) if files else (0,)  # A generated history is valid, so 1 is a crash or a wrong verdict.
    startup_seconds, _ = cost([sys.executable, "-c", "pass"], rounds)
    checkers = ["native", "peer"] if peer else ["native"]
    click.echo(f"{'history':24}" + "".join(f" {name:>9} {'GB':>5}" for name in checkers))

    def print_row(file: str, peer_file: str) -> None:
        seconds, gigabytes = cost([*CHECK, file], rounds, exit_codes)
        costs = [(seconds - startup_seconds, gigabytes)]
        if peer:
            costs.append(cost([*shlex.split(peer), peer_file], 1, exit_codes))
        cells = "".join(f" {seconds:7.2f} s {gigabytes:5.2f}" for seconds, gigabytes in costs)
        click.echo(f"{Path(file).name:24}{cells}")

    if files:
        for file in files:
            print_row(file, file)
        return
    for size in sizes:
        path, peer_path = folder / f"{size}.jsonl", folder / "peer.edn"
        write_json(path, events(Lists(), size))
        if peer:
            write_edn(peer_path, events(Lists(), size))
        print_row(str(path), str(peer_path))


def compare_scans(size: int, folder: Path, rounds: int) -> None:
    workloads = {
        "without scans": Registers(),
        "with scans": Registers(has_scans=True),
        "with scans and deletes": Registers(has_scans=True, delete_share=0.25),
    }
    path = folder / "history.jsonl"
    baseline = 0.0
    for name, workload in workloads.items():
        write_json(path, events(workload, size))
        seconds, gigabytes = cost([*CHECK, str(path)], rounds)
        baseline = baseline or seconds
        click.echo(f"{size:9,} {name:24}{seconds:7.2f} s {seconds / baseline:5.1f}x {gigabytes:5.2f} GB")


def cost(command: Sequence[str], rounds: int, exit_codes: Sequence[int] = (0,)) -> tuple[float, float]:
    """The CPU seconds and peak gigabytes of the fastest round. The command must return one of `exit_codes`."""
    silent = [(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)]
    costs = []
    for _ in range(rounds):
        pid = os.posix_spawnp(command[0], list(command), os.environ, file_actions=silent)
        _, status, usage = os.wait4(pid, 0)
        exit_code = os.waitstatus_to_exitcode(status)
        if exit_code not in exit_codes:
            raise click.ClickException(f"{shlex.join(command)} exited with {exit_code}")
        costs.append((usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1e6))
    return min(costs)


def events(workload: Lists | Registers, size: int) -> Iterator[Event]:
    """Generate `size` transactions. Each takes effect atomically between its invocation and its completion."""
    random = Random(size)
    pending: dict[int, Event] = {}
    invoked = 0
    while invoked < size or pending:
        client = random.randrange(CLIENTS)
        event = pending.pop(client, None)
        if event is None:
            if invoked < size:
                pending[client] = Event("invoke", invoked, client, list(workload.transaction(random)))
                yield pending[client]
                invoked += 1
        elif event.type == "invoke":
            results = [(f, key, workload.apply(f, key, value)) for f, key, value in event.steps]
            pending[client] = Event("ok", event.operation, client, results)
        else:
            yield event


def write_json(path: Path, history: Iterable[Event]) -> None:
    with path.open("wb") as file:
        file.write(b'{"format":"splitbrain","version":1}\n')
        for time, (kind, operation, process, steps) in enumerate(history):
            payload = {"f": "txn", "input": steps} if kind == "invoke" else {"output": steps}
            record = {"type": kind, "operation": operation, "process": process, "time": time, **payload}
            file.write(msgspec.json.encode(record) + b"\n")


def write_edn(path: Path, history: Iterable[Event]) -> None:
    with path.open("w") as file:
        for time, (kind, _, process, steps) in enumerate(history):
            txn = " ".join(f"[:{f} {key} {edn_value(value)}]" for f, key, value in steps)
            file.write(f"{{:type :{kind}, :process {process}, :f :txn, :value [{txn}], :time {time}, :index {time}}}\n")


def edn_value(value: int | list[int] | None) -> str:
    if isinstance(value, list):
        return f"[{' '.join(map(str, value))}]"
    return "nil" if value is None else str(value)


if __name__ == "__main__":
    main()
