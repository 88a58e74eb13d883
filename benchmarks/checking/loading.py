"""Measures how fast each history format is read and written, on one core.

    python benchmarks/checking/loading.py [--operations 100000] [--rounds 3] [--peer CHECKOUT]

A compare-and-set register history with five clients is read into operations and, except for logs, into columns, which
are all that most checks need. Times are the CPU time of the best round.

`--peer` instead compares loading times with another checkout, in which `pip install -e .` has built the native code.
The two versions alternate. The last row uses a short file, for which format detection dominates.
"""

import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import click
import msgspec

from splitbrain.histories.formats.parsers import edn
from splitbrain.histories.operation import Value
from splitbrain.histories.store import load, save

CLIENTS = 5


class Line(msgspec.Struct, frozen=True):
    """An invocation or completion, with Jepsen's field names."""

    index: int
    process: int
    type: str
    f: str
    value: Value
    time: int


@click.command()
@click.option("--operations", default=100_000, show_default=True)
@click.option("--rounds", default=3, show_default=True)
@click.option("--peer", type=click.Path(exists=True, file_okay=False, path_type=Path), help="Another version.")
def main(operations: int, rounds: int, peer: Path | None) -> None:
    """Measure and print one row per format."""
    lines = list(generate(operations))
    if peer is not None:
        compare_with_peer(peer.resolve(), lines, rounds)
        return
    with TemporaryDirectory() as folder:
        path = Path(folder, "history")
        for name, text in texts(lines).items():
            path.write_text(text)
            read(name, path, len(lines) // 2 if name.startswith("paired") else len(lines), rounds)
        history = load(path)
        for format in ("splitbrain", "jepsen"):
            row(f"write {format}", path, len(lines), *best(rounds, partial(save, history, path, format)))
            read(f"{format}, as written", path, len(lines), rounds)
        text = path.read_text()
        row("the EDN reader alone", path, len(lines), *best(rounds, lambda: sum(1 for _ in edn.elements("", text))))


def read(name: str, path: Path, lines: int, rounds: int) -> None:
    """Measure how fast the file is read."""
    row(f"read {name}", path, lines, *best(rounds, lambda: load(path).operations))
    if name != "jepsen-log":
        row("  into columns", path, lines, *best(rounds, lambda: load(path).columns))


PROBE = """
import sys, time
from splitbrain.histories.store import load
for path in sys.argv[1:]:
    times = []
    for _ in range(3):
        begun = time.process_time()
        for _ in range(100 if path.endswith("short") else 1):
            load(path).columns
        times.append(time.process_time() - begun)
    print(min(times))
"""
"""Runs under each version, and prints the seconds to load each file (100 times for the short one)."""


def compare_with_peer(peer: Path, lines: list[Line], rounds: int) -> None:
    """Print the loading times of both versions, and their ratio."""
    with TemporaryDirectory() as folder:
        files: dict[str, str] = {}
        for name, text in texts(lines).items():
            files[name] = f"{folder}/{len(files)}"
            Path(files[name]).write_text(text)
        files["splitbrain"] = f"{folder}/{len(files)}"
        save(load(files["jepsen"]), files["splitbrain"], "splitbrain")
        files["paired, 20 lines, 100 times"] = f"{folder}/short"
        Path(folder, "short").write_text("\n".join([*paired(lines)][:20]))
        best: dict[Path, list[float]] = {}
        for _ in range(rounds):
            for checkout in (Path(__file__).resolve().parents[2], peer):
                command = [sys.executable, "-c", PROBE, *files.values()]
                env = os.environ | {"PYTHONPATH": str(checkout / "src")}
                times = [*map(float, subprocess.check_output(command, cwd=folder, env=env).split())]
                best[checkout] = [*map(min, best.get(checkout, times), times, strict=False)]
    click.echo(f"{'into columns, seconds':30}{'here':>9}{'peer':>9}{'ratio':>8}")
    for name, ours, theirs in zip(files, *best.values(), strict=True):
        click.echo(f"{name:30}{ours:9.3f}{theirs:9.3f}{ours / theirs:7.2f}x")


def generate(operations: int) -> Iterator[Line]:
    """Generate rounds of concurrent operations, one per client."""
    random = Random(1)
    index = time = 0
    for _ in range(operations // CLIENTS):
        requests = [
            random.choice((("read", None), ("write", random.randrange(5)), ("cas", (1, 2)))) for _ in range(CLIENTS)
        ]
        for kind in ("invoke", "ok"):
            for process, (f, value) in enumerate(requests):
                time += random.randrange(1, 1000)
                event_value = 3 if f == "read" and kind == "ok" else value
                yield Line(index, process, kind, f, event_value, time)
                index += 1


def texts(lines: list[Line]) -> dict[str, str]:
    """The history's text in each third-party format."""
    maps = [
        f"{{:process {line.process}, :type :{line.type}, :f :{line.f}, :value {edn.write(line.value)}, "
        f":time {line.time}, :index {line.index}}}\n"
        for line in lines
    ]
    logged = [
        f"INFO  jepsen.util - {line.process}\t:{line.type}\t:{line.f}\t{edn.write(line.value)}\n" for line in lines
    ]
    objects = [msgspec.json.encode(line).decode() for line in lines]
    return {
        "jepsen": "".join(maps),
        "jepsen, in a vector": f"[{''.join(maps)}]",
        "jepsen-log": "".join(logged),
        "elle": f"[{','.join(objects)}]",
        "elle, in lines": "\n".join(objects),
        "events": "\n".join(objects).replace('"time"', '"t"'),
        "paired, with other names": "\n".join(paired(lines)).replace('"call"', '"start"').replace('"out"', '"result"'),
        "paired, an unknown field": "\n".join(paired(lines)).replace('"key"', '"zone":"a","key"'),
        "paired": "\n".join(paired(lines)),
    }


def paired(lines: list[Line]) -> Iterator[str]:
    """The operations, in the order in which they return."""
    called: dict[int, Line] = {}
    for line in lines:
        if line.type == "invoke":
            called[line.process] = line
            continue
        invocation = called[line.process]
        row = {"client": line.process, "op": line.f, "key": "x", "in": invocation.value, "out": line.value}
        yield msgspec.json.encode(row | {"call": invocation.time, "return": line.time}).decode()


def best[T](rounds: int, work: Callable[[], T]) -> tuple[float, T]:
    """The shortest CPU time of `work` in seconds, and its result."""
    times: list[float] = []
    for _ in range(rounds):
        begun = time.process_time()
        result = work()
        times.append(time.process_time() - begun)
    return min(times), result


def row(name: str, path: Path, lines: int, seconds: float, _result: object) -> None:
    """Print one measurement."""
    size = path.stat().st_size / 1e6
    click.echo(f"{name:28} {size:6.1f} MB {seconds:6.2f} s {size / seconds:6.1f} MB/s {lines / seconds:9.0f} lines/s")


if __name__ == "__main__":
    main()
