"""How much longer `splitbrain check` takes for transactions with scans than without, in CPU seconds.

    python benchmarks/checking/scans.py [--transactions 100000]

Ten clients run strictly serializable transactions on registers, ten keys at a time. Each transaction has one to four
reads and writes. With scans, each has one more step, which scans the ten keys; with deletes, every fourth write is one.
"""

import sys
from collections.abc import Iterator
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any

import click
import msgspec
from transactions import CLIENTS, KEYS, STEPS, cost

WRITES = 50
"""After this number of writes the clients go on to ten new keys."""
KINDS = {"without scans": (False, 0.0), "with scans": (True, 0.0), "with scans and deletes": (True, 0.25)}


@click.command()
@click.option("--transactions", default=100_000, show_default=True, help="The size of each history.")
@click.option("--rounds", default=2, show_default=True, help="How often each is measured; the best counts.")
def main(transactions: int, rounds: int) -> None:
    """Measure and print one row per history."""
    first = 0.0
    with TemporaryDirectory() as folder:
        for name, (scans, deletes) in KINDS.items():
            path = write(Path(folder, "history.jsonl"), transactions, scans=scans, deletes=deletes)
            seconds, size = cost([sys.executable, "-m", "splitbrain", "check", str(path)], rounds)
            first = first or seconds
            click.echo(f"{name:24}{seconds:7.2f} s {seconds / first:5.1f} times {size:5.2f} GB")


def write(path: Path, size: int, *, scans: bool, deletes: float) -> Path:
    """Write a history in our own format."""
    with path.open("wb") as file:
        file.write(b'{"format":"splitbrain","version":1}\n')
        for time, event in enumerate(events(size, scans=scans, deletes=deletes)):
            file.write(msgspec.json.encode({**event, "time": time}) + b"\n")
    return path


def events(size: int, *, scans: bool, deletes: float) -> Iterator[dict[str, Any]]:
    """Invocations and answers of transactions, each of which takes effect at one moment between the two."""
    random, called, written = Random(size), 0, 0
    rows: dict[int, int | None] = {}
    running: dict[int, tuple[int, list[Any], bool]] = {}

    def run(f: str, key: Any, value: int | None) -> Any:
        if f == "scan":
            return [[each, rows[each]] for each in range(*key) if rows.get(each)]
        if f != "r":
            rows[key] = value
        return rows.get(key)

    while called < size or running:
        client = random.randrange(CLIENTS)
        operation, steps, done = running.pop(client, (-1, [], False))
        if done:
            yield {"type": "ok", "operation": operation, "process": client, "output": steps}
        elif steps:
            running[client] = operation, [[f, key, run(f, key, value)] for f, key, value in steps], True
        elif called < size:
            low = written // WRITES * KEYS
            steps = [["scan", [low, low + KEYS], None]] if scans else []
            for _ in range(random.randint(1, STEPS)):
                key, kind = low + random.randrange(KEYS), 2 * random.random()
                written += kind < 1
                steps.append(["w", key, written] if deletes <= kind < 1 else ["delete" if kind < 1 else "r", key, None])
            running[client] = called, steps, False
            yield {"type": "invoke", "operation": called, "process": client, "f": "txn", "input": steps}
            called += 1


if __name__ == "__main__":
    main()
