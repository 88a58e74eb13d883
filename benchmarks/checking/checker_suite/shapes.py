"""Generates register histories from a shape and a seed, as NumPy columns.

Clients barely pause between operations, so the concurrency equals the number of clients. Each operation takes effect at
a random time within its interval.
"""

from dataclasses import dataclass
from typing import Any, Final

import numpy as np

from splitbrain.checkers.linearizability.engines.columns import CAS, DIFFERS, NOWHERE, READ, WRITE

type Ints = np.ndarray[Any, np.dtype[np.int64]]
type Flags = np.ndarray[Any, np.dtype[np.bool_]]

OPEN: Final = -1
"""The return time of an operation that never completed."""

STALE_AT: Final = 0.98
"""The approximate position of the stale read, as a share of the history."""

MIN_LATENCY_NS, MEAN_EXTRA_LATENCY_NS, MEAN_PAUSE_NS = 100_000, 900_000, 20_000
"""The extra latency and the pause between operations are exponentially distributed."""


@dataclass(frozen=True)
class Shape:
    """The parameters of a history.

    Attributes:
        values: The number of distinct values written, or None for unique values.
        cas: Whether half of the updates are compare-and-sets. Half of all operations are always reads.
        crashed: The number of updates that never return. About half of them take effect.
        stale: Whether one read near the end returns an overwritten value.
    """

    operations: int
    clients: int = 10
    values: int | None = None
    cas: bool = False
    crashed: int = 0
    stale: bool = False
    keys: int = 1
    seed: int = 1


@dataclass(frozen=True)
class Recorded:
    """Operations in call order. `kind`, `a` and `b` are as in RegisterColumns, and times are in nanoseconds.

    Values are numbered from 1 across all keys, and 0 is the initial value. If an operation never returned, its
    `return_` is OPEN and its process is not reused.
    """

    process: Ints
    key: Ints
    kind: Ints
    a: Ints
    b: Ints
    call: Ints
    return_: Ints

    def __len__(self) -> int:
        return len(self.kind)


def record(shape: Shape) -> Recorded:
    """Generate a history."""
    rng = np.random.default_rng(shape.seed)
    client, call, return_ = _intervals(rng, shape)
    size = len(call)
    key = rng.integers(0, shape.keys, size)
    kind = rng.choice([WRITE, CAS, READ, READ] if shape.cas else [WRITE, READ], size).astype(np.int64)
    a, b = np.full(size, NOWHERE), np.full(size, NOWHERE)
    mutators = np.flatnonzero(kind != READ)
    own = np.arange(1, len(mutators) + 1)
    b[mutators] = own if shape.values is None else rng.integers(1, shape.values + 1, len(mutators))
    crashed = np.zeros(size, dtype=bool)
    crashed[rng.choice(mutators, shape.crashed, replace=False)] = True
    if shape.stale and shape.values is not None:
        b[crashed & (b == shape.values)] = 1  # else a crashed write could explain any read
    happens = ~crashed | (rng.random(size) < 0.5)
    effect = call + (rng.random(size) * (return_ - call)).astype(np.int64)
    if shape.cas:
        a[kind == CAS] = rng.integers(1, (shape.values or 1) + 1, int((kind == CAS).sum()))
        a, done = _simulate_cas(shape, call, np.where(happens, effect, OPEN), key, kind, a, b)
        missed = (kind == CAS) & ~done & ~crashed
        kind, b = np.where(missed, DIFFERS, kind), np.where(missed, NOWHERE, b)
    else:
        order = np.argsort(effect, kind="stable")
        a = np.where(kind == READ, _observed_values(order, key, np.where(happens, b, NOWHERE)), NOWHERE)
    process = _processes(client, crashed, shape.clients)
    recorded = Recorded(process, key, kind, a, b, call, np.where(crashed, OPEN, return_))
    if shape.stale:
        _make_stale(recorded)
    return recorded


def _intervals(rng: np.random.Generator, shape: Shape) -> tuple[Ints, Ints, Ints]:
    """Client, call and return of each operation, by call. All clients are busy until the last call."""
    per_client = shape.operations // shape.clients
    per_client += 10 + 6 * int(per_client**0.5)
    size = shape.clients, per_client
    latencies = MIN_LATENCY_NS + rng.exponential(MEAN_EXTRA_LATENCY_NS, size)
    pauses = 1 + rng.exponential(MEAN_PAUSE_NS, size)
    ends = np.cumsum(latencies + pauses, axis=1)
    calls, returns = (ends - latencies).ravel().astype(np.int64), ends.ravel().astype(np.int64)
    first = np.argsort(calls, kind="stable")[: shape.operations]
    return (first // per_client).astype(np.int64), calls[first], returns[first]


def _processes(client: Ints, crashed: Flags, clients: int) -> Ints:
    """Assign process ids. A client gets a new id after each crashed operation."""
    process = client.copy()
    for index in np.flatnonzero(crashed):
        later = np.arange(len(client)) > index
        process[later & (client == client[index])] += clients
    return process


def _observed_values(order: Ints, key: Ints, written: Ints) -> Ints:
    """For each operation, the latest value written to its key, when operations take effect in `order`."""
    by_key = order[np.argsort(key[order], kind="stable")]
    index = np.arange(len(by_key))
    starts = np.maximum.accumulate(np.where(np.diff(key[by_key], prepend=-1) != 0, index, 0))
    writer = np.maximum.accumulate(np.where(written[by_key] != NOWHERE, index, -1))
    found = np.zeros(len(by_key), dtype=np.int64)
    found[by_key] = np.where(writer >= starts, written[by_key[writer]], 0)
    return found


def _simulate_cas(
    shape: Shape, call: Ints, effect: Ints, key: Ints, kind: Ints, a: Ints, b: Ints
) -> tuple[Ints, Flags]:
    """Return the value that each operation reads or expects, and which updates succeeded.

    With unique values, a compare-and-set expects the value that its key had when it was called.
    """
    size = len(call)
    done = np.zeros(size, dtype=bool)
    happening = np.flatnonzero(effect != OPEN)
    times = np.concatenate((call, effect[happening]))
    events = np.concatenate((np.arange(size), happening + size))[np.argsort(times, kind="stable")]
    kinds, keys, expected, written = kind.tolist(), key.tolist(), a.tolist(), b.tolist()
    state = [0] * shape.keys
    for event in events.tolist():
        operation = event % size
        if event < size:
            if shape.values is None and kinds[operation] == CAS:
                expected[operation] = state[keys[operation]]
        elif kinds[operation] == READ:
            expected[operation] = state[keys[operation]]
        elif kinds[operation] == WRITE or expected[operation] == state[keys[operation]]:
            state[keys[operation]] = written[operation]
            done[operation] = True
    return np.array(expected), done


def _make_stale(recorded: Recorded) -> None:
    """Make one read return a value that was certainly overwritten before the read was called.

    Every earlier write of that value returned before another update was called, which in turn returned before the read.
    """
    mutators = np.flatnonzero(recorded.b != NOWHERE)
    call, value = recorded.call[mutators], recorded.b[mutators]
    ends = np.where(recorded.return_[mutators] == OPEN, np.iinfo(np.int64).max, recorded.return_[mutators])
    reads = np.flatnonzero(recorded.kind == READ)
    for read in reads[np.argsort(abs(reads - STALE_AT * len(recorded)), kind="stable")]:
        latest = call[ends < recorded.call[read]].max(initial=0)
        gone = ends < latest
        possible = value[~gone & (call <= recorded.return_[read])]
        stale = np.flatnonzero(gone & ~np.isin(value, possible))
        if len(stale):
            recorded.a[read] = value[stale[np.argmax(ends[stale])]]
            return
    raise ValueError("every value was being written all the time: no read can be made stale")
