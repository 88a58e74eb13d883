"""Decides monotonic atomic view: once a transaction has seen a write of another, its later reads miss none of them.

The level is that of Bailis et al., "Highly available transactions" (VLDB 2014), who call its violation OTV: an observed
transaction vanishes.
"""

from collections import defaultdict
from collections.abc import Iterator
from functools import cache

from msgspec.structs import replace

from splitbrain.histories.transactions.columns import LIST, OK, READ, WRITE, Transactions

from .anomalies import RW, WR, WW, Anomaly, Reason, anomaly_in, last_written, reason_between
from .dependencies import Edges
from .kernel import short_cycle
from .precedence import Graph


def vanished(given: Transactions, committed: Graph) -> Anomaly | None:
    """The anomaly of a transaction that vanishes, if there is one. `committed` is the graph of read committed."""
    orders: dict[tuple[int, int], Reason] = {}
    for seen, k, at in _later_reads(given):
        writer, reader, key = seen.before, seen.after, given.key_named(k)
        new, found = last_written(given, writer, key), given.elements_of(k)[at - 1] if at else None
        if not at or given.ordered[k] == LIST:
            return _named(anomaly_in(given, (seen, Reason(reader, writer, RW, key, found, new))))
        other = given.writers[given.versions[k] + at - 1]
        orders.setdefault((writer, other), Reason(writer, other, WW, key, new, found, reader, (seen,)))
    cycle = short_cycle(replace(committed, before=(*committed.before, Edges.of(orders))))
    pairs = zip(cycle, (*cycle[1:], *cycle[:1]), strict=True)
    reasons = [orders.get(pair) or reason_between(given, *pair, missed=False) for pair in pairs]
    return _named(anomaly_in(given, reasons)) if reasons else None


def _named(anomaly: Anomaly) -> Anomaly:
    return replace(anomaly, name="OTV", also="observed transaction vanishes")


def _later_reads(given: Transactions) -> Iterator[tuple[Reason, int, int]]:
    """A read from a transaction, with the key and the version of each later read that does not show a write of it."""

    @cache
    def writes(t: int) -> dict[int, int]:
        steps = range(given.first[t], given.last[t])
        return {given.key[step]: given.place[step] for step in steps if given.kind[step] == WRITE}

    for t in (t for t, outcome in enumerate(given.outcome) if outcome == OK):
        seen: dict[int, tuple[int, int]] = {}
        writers: dict[int, list[int]] = defaultdict(list)
        for step in range(given.first[t], given.last[t]):
            k, at = given.key[step], given.place[step]
            if given.kind[step] != READ or at < 0:
                continue
            is_list, base = given.ordered[k] == LIST, given.versions[k]
            shown = given.writers[base if is_list or not at else base + at - 1 : base + at]
            for writer in writers[k] if is_list or not at or shown[0] >= 0 else ():
                if not 0 < writes(writer)[k] <= at if is_list else writer not in shown:
                    on, place = seen[writer]
                    yield Reason(writer, t, WR, given.key_named(on), given.elements_of(on)[place]), k, at
            for place, writer in enumerate(shown, at - len(shown)):
                if writer >= 0 and writer != t and writer not in seen:
                    seen[writer] = k, place
                    for on in writes(writer):
                        writers[on].append(writer)
