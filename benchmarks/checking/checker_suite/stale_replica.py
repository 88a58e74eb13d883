"""Times `splitbrain check` on Jepsen's five-value register, with timeouts and a replica that starts to lag."""

import sys
from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Final

from .measure import Limits, process
from .notations import Record, json_lines

SEEDS: Final = range(101, 126)
OPERATIONS: Final = 2_000
VALUES: Final = 5
LATENCY_NS: Final = 1_000_000
LAG_NS: Final = 3 * LATENCY_NS
MAX_SECONDS: Final = 10
MIN_DECIDED: Final = 22

HEADING: Final = f"\n{'stale replica: seed':20}{'clients':>8}{'timeouts':>10}{'verdict':>11}{'seconds':>9}"


def measured(folder: Path, limits: Limits) -> Iterator[tuple[str, bool]]:
    """A line for each history and a summary, each with whether it missed the target."""
    path, decided = folder / "stale-replica.jsonl", 0
    seeds = SEEDS[:1] if limits.quick else SEEDS
    for seed in seeds:
        random = Random(seed)
        clients, timeouts = random.randint(10, 20), random.uniform(0.02, 0.05)
        path.write_bytes(json_lines(history(random, clients, timeouts)))
        command = [sys.executable, "-m", "splitbrain", "check", str(path)]
        cell, code = process(command, replace(limits, seconds=MAX_SECONDS))
        is_decided = code in (0, 1) and cell.seconds is not None and cell.seconds <= MAX_SECONDS
        decided += is_decided
        result = f"{('valid', 'invalid')[code]:>11}{cell.seconds:9.2f}" if is_decided else f"{'undecided':>11}"
        yield f"{seed:<20}{clients:8}{timeouts:10.1%}{result}", False
    yield f"{decided} of {len(seeds)} decided within {MAX_SECONDS} s", decided < MIN_DECIDED


def history(random: Random, clients: int, timeouts: float, operations: int = OPERATIONS) -> Iterator[Record]:
    """Every other client reads from the replica. The share `timeouts` of updates time out, and half of those apply."""
    schedule = _schedule(random, clients, operations)
    lags_from = random.uniform(0.2, 0.8) * schedule[-1][0]
    write_times, values = [-LAG_NS], list[int | None]([None])
    for effect_time, client, call, end in schedule:
        f = random.choice(("read", "write", "cas"))
        record = {"client": client, "op": f, "call": call, "return": end}
        if f == "read":
            lag = LAG_NS if client % 2 and effect_time > lags_from else 0
            yield record | {"out": values[bisect_right(write_times, effect_time - lag) - 1]}
            continue
        expected, new = random.randrange(VALUES), random.randrange(VALUES)
        succeeds, times_out = f == "write" or expected == values[-1], random.random() < timeouts
        record |= {"in": new} if f == "write" else {"in": [expected, new], "out": succeeds}
        yield record | {"out": None, "return": None} if times_out else record
        if succeeds and (not times_out or random.random() < 0.5):
            write_times.append(effect_time)
            values.append(new)


def _schedule(random: Random, clients: int, operations: int) -> list[tuple[int, int, int, int]]:
    """The moment of effect, the client, the start and the end of each operation."""
    free_at, schedule = [0] * clients, []
    for _ in range(operations):
        client = free_at.index(min(free_at))
        call = free_at[client] + random.randrange(1, LATENCY_NS // 2)
        end = free_at[client] = call + int(LATENCY_NS * (0.1 + random.expovariate(1)))
        schedule.append((random.randrange(call, end), client, call, end))
    return sorted(schedule)
