"""How long it takes from a file of transactions to its verdict, in CPU seconds beside Python's start, and the memory.

    python benchmarks/checking/transactions.py [--transactions 100000,1000000] [--history FILE ...] [--peer COMMAND]

Histories are of lists, strictly serializable, by ten clients on ten keys at a time, in our own format; or the files
that are named. Each is judged by `splitbrain check`, natively and in Python. A peer is a command that is given the
file, in EDN: its whole time counts, and what it needs to start is shown by the smallest history.
"""

import os
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import click

KEYS, CLIENTS, WRITES, STEPS = 10, 10, 32, 4
Step = tuple[str, int, int | list[int] | None]


@click.command()
@click.option("--transactions", default="1000,100000,1000000", show_default=True, help="Sizes of histories.")
@click.option("--history", "files", multiple=True, type=click.Path(exists=True), help="A file to judge instead.")
@click.option("--peer", help="Another checker: a command that takes a file in EDN as its last argument.")
@click.option("--rounds", default=2, show_default=True, help="How often each is measured; the best counts.")
def main(transactions: str, files: Sequence[str], peer: str | None, rounds: int) -> None:
    """Measure and print one row per history."""
    with TemporaryDirectory() as folder:
        codes = (0, 1) if files else (0,)  # a generated history is valid, so 1 is a crash or a wrong verdict
        if not files:
            sizes = [int(size) for size in transactions.split(",")]
            files = [write(Path(folder, f"{size}.jsonl"), size, edn=False) for size in sizes]
        start = cost([sys.executable, "-c", "pass"], rounds)[0]
        click.echo(
            f"{'history':24} {'native':>9} {'GB':>5} {'Python':>9} {'GB':>5}"
            + (f" {'peer':>9} {'GB':>5}" if peer else "")
        )
        for file in files:
            command = [sys.executable, "-m", "splitbrain", "check", file]
            found = [cost(command, rounds, codes), cost(command, rounds, codes, {"SPLITBRAIN_KERNEL": "python"})]
            row = "".join(f" {seconds - start:7.2f} s {size:5.2f}" for seconds, size in found)
            if peer:
                text = str(Path(folder, "peer.edn"))
                if Path(file).parent == Path(folder):
                    write(Path(text), int(Path(file).stem), edn=True)
                seconds, size = cost([*shlex.split(peer), text if Path(text).exists() else file], 1, codes)
                row += f" {seconds:7.2f} s {size:5.2f}"
            click.echo(f"{Path(file).name:24}{row}")


def cost(
    command: Sequence[str], rounds: int, codes: Sequence[int] = (0,), environment: Mapping[str, str] | None = None
) -> tuple[float, float]:
    """CPU seconds, and the peak of memory in GB. The command must exit with one of the `codes`."""
    found = []
    for _ in range(rounds):
        silent = [(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)]
        pid = os.posix_spawnp(command[0], list(command), {**os.environ, **(environment or {})}, file_actions=silent)
        _, status, usage = os.wait4(pid, 0)
        if os.waitstatus_to_exitcode(status) not in codes:
            raise click.ClickException(f"{shlex.join(command)} ended with {os.waitstatus_to_exitcode(status)}")
        found.append((usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1e6))
    return min(found)


def write(path: Path, size: int, *, edn: bool) -> str:
    """Write a history of so many transactions, and say where."""
    with path.open("w") as file:
        if not edn:
            file.write('{"format":"splitbrain","version":1}\n')
        for place, (kind, operation, process, steps) in enumerate(events(size)):
            value = "[" + " ".join(map(in_edn, steps)) + "]" if edn else str(steps).replace("'", '"')
            if edn:
                file.write(
                    f"{{:type :{kind}, :process {process}, :f :txn, :value {value}, :time {place}, :index {place}}}\n"
                )
                continue
            what = f'"f":"txn","input":{value}' if kind == "invoke" else f'"output":{value}'
            value = what.replace("None", "null").replace("(", "[").replace(")", "]").replace(" ", "")
            file.write(f'{{"type":"{kind}","operation":{operation},"process":{process},"time":{place},{value}}}\n')
    return str(path)


def in_edn(step: Step) -> str:
    """A step as Jepsen writes it."""
    f, key, value = step
    held = "nil" if value is None else f"[{' '.join(map(str, value))}]" if isinstance(value, list) else value
    return f"[:{f} {key} {held}]"


def events(size: int) -> Iterator[tuple[str, int, int, list[Step]]]:
    """Invocations and answers of transactions, each of which takes effect at one moment between the two."""
    random = Random(size)
    lists: dict[int, list[int]] = {key: [] for key in range(KEYS)}
    active, elements, called = list(lists), dict.fromkeys(lists, 0), 0
    running: dict[int, tuple[int, list[Step], bool]] = {}

    def step() -> Step:
        place = random.randrange(KEYS)
        key = active[place]
        if random.random() < 0.5:
            return "r", key, None
        elements[key] += 1
        if elements[key] == WRITES:
            active[place] = len(lists)
            elements[active[place]], lists[active[place]] = 0, []
        return "append", key, elements[key]

    while called < size or running:
        client = random.randrange(CLIENTS)
        operation, steps, done = running.pop(client, (-1, [], False))
        if done:
            yield "ok", operation, client, steps
        elif steps:
            found: list[Step] = []
            for f, key, element in steps:
                if isinstance(element, int):
                    lists[key].append(element)
                found.append((f, key, list(lists[key]) if f == "r" else element))
            running[client] = operation, found, True
        elif called < size:
            steps = [step() for _ in range(random.randint(1, STEPS))]
            running[client] = called, steps, False
            yield "invoke", called, client, steps
            called += 1


if __name__ == "__main__":
    main()
