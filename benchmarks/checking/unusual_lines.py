"""Measures what a few unusual lines cost: `splitbrain check` on such a file, against the same history without them.

    python benchmarks/checking/unusual_lines.py [--operations 100000] [--rounds 3] [--peer COMMAND] [CASE...]

Each row has the best CPU time and peak memory, their ratios to the clean file's, and the growth of the CPU time from a
tenth of the operations. `--peer` adds the ratio to another version's `splitbrain` command. The `-report` rows compare
`check --report` with the check alone. Exits with 1 if a ratio exceeds its limit.
"""

import json
import subprocess
import sys
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

import click
from checker_suite.notations import Record, edn_lines, json_lines

CLIENTS: Final = 10
TIMEOUT_SHARE: Final = 0.005
LIMITS: Final = {"time": 2.5, "memory": 2, "growth": 13, "peer": 1.3, "report": 2}


class Case(NamedTuple):
    content: Callable[[int], bytes]
    """Generates the file for a number of operations."""
    clean: str | None = None
    with_report: bool = False
    exit_code: int = 0


class Cost(NamedTuple):
    seconds: float
    megabytes: float


CASES: Final = {
    "jsonl": Case(lambda size: json_lines(registers(size))),
    "wrapped": Case(lambda size: json.dumps({"operations": registers(size)}).encode(), "jsonl"),
    "footer": Case(lambda size: json_lines(registers(size)) + b"PASS\n", "jsonl"),
    "edn": Case(lambda size: edn_lines(events(registers(size)))),
    "edn-status": Case(lambda size: edn_lines(_with(events(registers(size)), {"info"}, status=504)), "edn"),
    "edn-version": Case(lambda size: edn_lines(_with(events(registers(size)), {"ok"}, version=3)), "edn"),
    "edn-cut": Case(lambda size: edn_lines(events(registers(size)))[:-25], "edn"),
    "elle": Case(lambda size: json_lines(events(registers(size), "n1"))),
    "elle-nemesis": Case(lambda size: json_lines(events(registers(size))), "elle"),
    "txn-extra": Case(lambda size: json_lines(row | {"env": "ci"} for row in events(transactions(size), "n1"))),
    "stale": Case(lambda size: json_lines(_with_stale_read(registers(size))), exit_code=1),
}
CASES.update({f"{name}-report": CASES[name]._replace(with_report=True) for name in ("jsonl", "edn", "stale")})

_MEASURE: Final = """
import resource, subprocess, sys
run = subprocess.run(sys.argv[2:], capture_output=True, text=True)
if run.returncode != int(sys.argv[1]):
    sys.exit(run.stdout + run.stderr)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10))
"""
"""Runs in a small process, because a child's peak memory starts at its parent's."""


@click.command()
@click.argument("names", nargs=-1, type=click.Choice([*CASES]))
@click.option("--operations", default=100_000, show_default=True)
@click.option("--rounds", default=3, show_default=True)
@click.option("--peer", help="The splitbrain command of another version.")
def main(names: Sequence[str], operations: int, rounds: int, peer: str | None) -> None:
    """Measure and print one row per case."""
    has_missed = False
    for name in names or CASES:
        cost = measure(name, operations, rounds)
        ratios = {"growth": cost.seconds / measure(name, operations // 10, rounds).seconds}
        if clean_name := CASES[name].clean:
            clean = measure(clean_name, operations, rounds)
            ratios |= {"time": cost.seconds / clean.seconds, "memory": cost.megabytes / clean.megabytes}
        if CASES[name].with_report:
            ratios["report"] = cost.seconds / measure(name.removesuffix("-report"), operations, rounds).seconds
        if peer:
            ratios["peer"] = cost.seconds / measure(name, operations, rounds, peer).seconds
        is_missed = any(ratio > LIMITS[label] for label, ratio in ratios.items())
        has_missed |= is_missed
        text = "  ".join(f"{label} {ratio:.2f}x" for label, ratio in ratios.items())
        click.echo(f"{name:14}{cost.seconds:6.2f} s{cost.megabytes:6.0f} MB  {text}{'  MISSED' if is_missed else ''}")
    sys.exit(has_missed)


@cache
def measure(name: str, size: int, rounds: int, peer: str | None = None) -> Cost:
    """The cost of the fastest check, which must give the expected verdict."""
    case = CASES[name]
    program = [peer] if peer else [sys.executable, "-m", "splitbrain"]
    command = [
        sys.executable,
        "-S",
        "-c",
        _MEASURE,
        str(case.exit_code),
        *program,
        "check",
        "--time",
        "600s",
        "history",
    ]
    if case.with_report:
        command += ["--report", "report.html"]
    with TemporaryDirectory() as folder:
        Path(folder, "history").write_bytes(case.content(size))
        outputs = [subprocess.check_output(command, cwd=folder) for _ in range(rounds)]
    return min(Cost(*map(float, output.split())) for output in outputs)


@cache
def registers(size: int) -> list[Record]:
    """Linearizable reads and writes, with about 100 per key. Each takes effect when it starts."""
    random = Random(1)
    clocks = [random.randrange(1_000, 90_000) for _ in range(CLIENTS)]
    state: dict[int, int] = {}
    operations = []
    for number in range(size):
        start = min(clocks)
        client = clocks.index(start)
        end = start + random.randrange(200_000, 900_000)
        clocks[client] = end + random.randrange(20_000, 300_000)
        name = random.choice(("read", "write"))
        key = random.randrange(1 + size // 100)
        if name == "write":
            state[key] = 1_000 + number
        status = "timeout" if random.random() < TIMEOUT_SHARE else "ok"
        value = None if (name, status) == ("read", "timeout") else state.get(key)
        request = {"client": client, "op": name, "key": key, "value": value}
        operations.append(request | {"start": start, "end": end, "status": status})
    return operations


def transactions(size: int) -> list[Record]:
    """Serializable list-append transactions with four steps each, and `size` steps in all."""
    random = Random(1)
    lists: dict[int, list[int]] = {}

    def step(number: int) -> list[object]:
        key = number // 32 + random.randrange(6)
        if random.random() < 0.5:
            return ["r", key, [*lists.get(key, ())]]
        lists.setdefault(key, []).append(number)
        return ["append", key, number]

    return [
        operation | {"op": "txn", "status": "ok", "value": [step(4 * number + index) for index in range(4)]}
        for number, operation in enumerate(registers(size // 4))
    ]


def events(operations: Iterable[Record], fault_detail: str | None = None) -> list[Record]:
    """Jepsen's events, with a fault after every 2,000 operations. By default, a fault's value is an object."""
    processes = [*range(CLIENTS)]
    rows = []
    for number, operation in enumerate(operations):
        shared = {"process": processes[operation["client"]], "f": operation["op"]}
        request, response = _values(operation)
        outcome = "ok" if operation["status"] == "ok" else "info"
        rows.append({"time": operation["start"], "type": "invoke", **shared, "value": request})
        rows.append({"time": operation["end"], "type": outcome, **shared, "value": response})
        if outcome == "info":
            processes[operation["client"]] += CLIENTS
        if number % 2_000 == 100:
            fault = {"process": "nemesis", "f": "kill", "value": fault_detail or {"10.0.0.1": "killed"}}
            rows.append({"time": operation["end"], "type": "info", **fault})
    rows.sort(key=lambda row: row["time"])
    return [{"index": index} | row for index, row in enumerate(rows)]


def _values(operation: Record) -> tuple[object, object]:
    """The values of the invocation and of the completion."""
    key, value = operation["key"], operation["value"]
    if operation["op"] == "txn":
        return [[f, name, None if f == "r" else element] for f, name, element in value], value
    return [key, None if operation["op"] == "read" else value], [key, value]


def _with_stale_read(operations: list[Record]) -> list[Record]:
    """Append a read of the first value that was written."""
    write = next(operation for operation in operations if (operation["op"], operation["status"]) == ("write", "ok"))
    start = operations[-1]["end"] + 1_000_000
    return [*operations, write | {"op": "read", "start": start, "end": start + 500_007}]


def _with(rows: Iterable[Record], types: set[str], **fields: object) -> Iterable[Record]:
    return (row | fields if row["type"] in types else row for row in rows)


if __name__ == "__main__":
    main()
