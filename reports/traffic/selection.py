"""Selects the few requests, out of an application's whole traffic, that explain a failed check.

- If the check's output names an ID, as in "order 7001 is not paid", `_by_values` follows the requests with that ID, and
  the concurrent transactions on the same rows.
- Otherwise, as for "the stock is 9, expected 8", `_by_rows` starts from the rows that the check read. It looks for a
  race on them, such as two requests that both read 10 and wrote 9, or for an operation with unusual writes.

Both yield candidates, most important first, and `chosen` keeps the first `MAX_SELECTED`. The order is a heuristic.

An *exchange* is a request with its reply, between any two nodes. `chains` guesses its causes: the *root* of an `UPDATE`
may be a client's `POST /pay/7001`. That request's *pattern* is `POST /pay/#`. Two exchanges *conflict* if they may
touch the same row and one writes it. A check may make several *attempts* before it fails.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, islice
from typing import Final

from splitbrain.histories.operation import Operation

from ..formatting.named_values import atoms
from .accesses import accesses_of
from .chains import MIN_ID_LENGTH, Chains, reply_words, request_words
from .conflicts import Race, conflict, has_changed, lifetime, races, read_before, writes
from .exchanges import Exchange
from .formatting import pattern_of, words_in

MAX_SELECTED: Final = 18
"""The maximum number of selected exchanges, excluding the starts and ends of their transactions."""
MAX_PER_RULE: Final = 3
"""The maximum number of a check's reads, of overlapping transactions, and of causes per exchange."""


@dataclass(frozen=True)
class Selection:
    """The selection for one failed check.

    Attributes:
        output: The check's output.
        named: The values in that output, each with the operations that it identifies.
        since: When the check began.
        checker: The check's client, if other clients were still active then.
    """

    chains: Chains
    output: str
    named: Mapping[str, Sequence[Operation]]
    since: int
    checker: str = ""

    @cached_property
    def chosen(self) -> list[Exchange]:
        """The selected exchanges, most important first."""
        candidates = [*self._by_values()] or [*self._by_rows()]
        selected = [*dict.fromkeys(exchange for exchange in candidates if not _is_control(exchange))][:MAX_SELECTED]
        transactions = [
            exchange.transaction for exchange in selected if writes(exchange) or exchange.transaction[-1].is_left_open
        ]
        ends = [transaction[-1] for transaction in transactions]
        starts = [transaction[0] for transaction in transactions]
        return list(dict.fromkeys(selected + ends + starts))

    @cached_property
    def work(self) -> list[Exchange]:
        """The selected exchanges that belong to the workload, not to the check."""
        return [exchange for exchange in self.chosen if exchange not in self._checks]

    @cached_property
    def words(self) -> set[str]:
        """The values to look for in long replies."""
        return {*self.named} or {word for word in words_in([self.output]) if word[0].isdigit()}

    @property
    def retries(self) -> set[Exchange]:
        """The exchanges of the check's earlier attempts that were not selected."""
        return {*self._checks} - {*self._last_attempt, *self.chosen}

    def repeats(self, exchange: Exchange) -> int:
        """Count the later repetitions of a request that contains a named value. Return 0 if one of them is selected."""
        same = [
            other for other in self._workload if (other.client, other.request) == (exchange.client, exchange.request)
        ]
        later = [other for other in same if other.sent > exchange.sent]
        is_last = self._carries(request_words(exchange), self.named) and not any(
            other in self.chosen for other in later
        )
        return len(later) if is_last else 0

    # By an ID

    def _by_values(self) -> Iterator[Exchange]:
        """Follow the first named value, and a second one if they conflict, as in "the price is 8, but 6 is shown"."""
        values = list(self.named)
        if not values:
            return
        first = self._requests_with(values[:1])
        second = self._requests_with(values[1:2])
        competes = len(values) == 2 and any(conflict(one, other) for one in first for other in second)
        yield from self._following(values[:1], self.named[values[0]], second if competes else [])

    def _following(
        self, values: Collection[str], operations: Collection[Operation], competing: Sequence[Exchange] = ()
    ) -> Iterator[Exchange]:
        """Yield the exchanges around these values and operations, most important first, with duplicates."""
        requests_with_value = self._requests_with(values)
        of_operations = self._folded(
            exchange for exchange in self._workload if self.chains.operation(exchange) in operations
        )
        replies_with_value = _distinct(
            (exchange for exchange in self._workload if self._carries(reply_words(exchange), values)), _pattern
        )
        related = [*dict.fromkeys((*requests_with_value, *of_operations))]
        if not related:
            return

        # At first, use only half of the limit, to leave room for the check's reads and for the writes.
        yield from requests_with_value[: MAX_SELECTED // 2]
        yield from self._check_reads(related)
        yield from filter(writes, (*requests_with_value, *competing, *of_operations))
        yield from requests_with_value
        yield from self._recovery(related)
        yield from self._overlapping(related)
        yield from (
            cause
            for exchange in (*requests_with_value, *competing)
            if writes(exchange)
            for cause in self._causes(exchange)
        )
        yield from (*of_operations, *replies_with_value)

    def _requests_with(self, values: Collection[str]) -> list[Exchange]:
        """Return the requests that contain a value. Of the check's attempts with the same result, keep the last."""
        if not values:
            return []
        of_check = (exchange for exchange in reversed(self._checks) if self._carries(request_words(exchange), values))
        of_workload = (exchange for exchange in self._workload if self._carries(request_words(exchange), values))
        return [*self._folded(of_workload), *reversed(_distinct(of_check, _outcome))]

    def _overlapping(self, selected: Sequence[Exchange]) -> Iterator[Exchange]:
        """Yield the conflicting statements of concurrent transactions, and their later writes."""
        by_root: defaultdict[Exchange, list[Exchange]] = defaultdict(list)
        for exchange in selected:
            if accesses_of(exchange.request):
                by_root[self.chains.root(exchange)].append(exchange)
        transactions = {exchange.transaction[0] for exchange in selected}
        others = [
            exchange
            for exchange in self._workload
            if exchange.transaction[0] not in transactions and not _is_queue_command(exchange)
        ]

        # A rival overlaps in time with the statements of one root request, and conflicts with one of them.
        rivals: list[Exchange] = []
        for statements in by_root.values():
            start = min(lifetime(exchange).start for exchange in statements)
            end = max(lifetime(exchange).end for exchange in statements)
            concurrent = (other for other in others if lifetime(other).start <= end and lifetime(other).end >= start)
            rivals += (rival for rival in concurrent if _conflicts_with_any(rival, statements))
        writes_with_id = [exchange for exchange in selected if writes(exchange) and self.chains.ids(exchange)]

        def weight(rival: Exchange) -> tuple[bool, bool]:
            """Prefer a rival that conflicts with a write of an ID, and then one that found or changed any rows."""
            has_found_rows = has_changed(rival) or bool(reply_words(rival))
            return _conflicts_with_any(rival, writes_with_id), has_found_rows

        rivals = _distinct(sorted(rivals, key=weight, reverse=True), _pattern)[:MAX_PER_RULE]
        yield from rivals
        yield from self._next_uses(writes_with_id)
        for rival in rivals:
            later = (
                exchange for exchange in reversed(rival.transaction) if exchange.sent > rival.sent and writes(exchange)
            )
            yield from _distinct(later, _pattern)[:MAX_PER_RULE]

    def _recovery(self, selected: Sequence[Exchange]) -> list[Exchange]:
        """Return a worker's next requests on the same rows or keys, after one of its requests got no response."""
        for lost in selected:
            is_from_worker = lost.client in self.chains.servers and self.chains.root(lost).client == lost.client
            if lost.returned is None and is_from_worker:
                later = (other for other in self._workload if other.client == lost.client and other.sent > lost.sent)
                related = (other for other in islice(later, MAX_SELECTED) if _conflicts_with_any(other, selected))
                return _distinct(related, _pattern)[:MAX_PER_RULE]
        return []

    def _next_uses(self, writes_with_id: Sequence[Exchange]) -> Iterator[Exchange]:
        """For each write, yield another service's next access, which should have found the row or may remove it."""
        for write in writes_with_id:
            end = lifetime(write).end
            later = (other for other in self._workload if other.sent > end and other.client != write.client)
            yield from islice((other for other in later if not self.chains.ids(other) and conflict(other, write)), 1)

    # By the rows that the check has read

    def _by_rows(self) -> Iterator[Exchange]:
        """Yield the check's reads, then a race on those rows, their last writes, or an unusual operation."""
        check_reads = self._check_reads(())
        reads = [read for read in check_reads if not read.is_http] or self._last_attempt
        committed_writes = [
            exchange for exchange in self._workload if has_changed(exchange) and _conflicts_with_any(exchange, reads)
        ]
        yield from check_reads

        # Show the best race: its reads, its writes and their HTTP requests. A lost update needs nothing further.
        race = max(races(committed_writes, self.chains), key=self._weight, default=None)
        if race is not None:
            yield from (*race, *filter(None, [read_before(race.rival, self.chains)]))
            yield from (request for write in (race.rival, race.write) for request in self._request_for(write))
            if race.loses_update:
                return

        # Show the last writes if they contain a value from the check's output, or if there is no other lead.
        last_writes = sorted(committed_writes, key=lambda write: write.end)[-2:]
        unusual = self._most_unusual(committed_writes)
        if any(self.words & request_words(write) for write in last_writes) or (unusual is None and race is None):
            yield from (*last_writes, *(cause for write in last_writes for cause in self._causes(write)))
        if unusual is not None:
            yield from self._following([atom for atom in atoms(unusual.input) if len(atom) >= MIN_ID_LENGTH], [unusual])

    def _weight(self, race: Race) -> tuple[int, bool, bool]:
        """Rank a race: prefer rows that the check names, then lost updates, then identical writes."""
        read = accesses_of(race.read.request)
        rows = words_in([cell for access in read for cell in chain([access.item], *access.row.values())])
        return len(rows & words_in([self.output])), race.loses_update, race.write.request == race.rival.request

    def _most_unusual(self, changes: Sequence[Exchange]) -> Operation | None:
        """Return an operation whose writes are unusual for its type, as when it ran twice or only in part."""
        write_patterns: defaultdict[Operation, list[str]] = defaultdict(list)
        for write in filter(has_changed, self._workload):
            if (operation := self.chains.operation(write)) is not None:
                write_patterns[operation].append(_pattern(write))

        effects = {op: (op.f, tuple(sorted(patterns))) for op, patterns in write_patterns.items()}
        frequency = Counter(effects.values())
        usual = {f: patterns for (f, patterns), _ in reversed(frequency.most_common())}  # The most frequent one wins.
        relevant_types = {op.f for op in map(self.chains.operation, changes) if op}
        unusual = [op for op, (f, patterns) in effects.items() if f in relevant_types and patterns != usual[f]]

        # Prefer an operation with a failed request, and then the rarest effect.
        failures = (exchange for exchange in self._workload if not (exchange.has_succeeded and exchange.returned))
        disturbed = set(map(self.chains.operation, failures))
        return min(unusual, key=lambda op: (op not in disturbed, frequency[effects[op]]), default=None)

    def _request_for(self, exchange: Exchange) -> Iterator[Exchange]:
        """Return the latest HTTP request that the exchange's sender received for the same operation, if any."""
        earlier = (other for other in reversed(self._workload) if other.is_http and other.sent <= exchange.sent)
        served = (other for other in earlier if other.server == exchange.client)
        return islice((other for other in served if self.chains.operation(other) is self.chains.operation(exchange)), 1)

    # Shared helpers

    def _check_reads(self, selected: Sequence[Exchange]) -> list[Exchange]:
        """Return the check's reads that contain the output's values, or else touch the selected rows, or came last."""
        attempt = self._last_attempt
        with_value = [read for read in attempt if self.words & (reply_words(read) | request_words(read))]
        on_selected_rows = [read for read in attempt if _conflicts_with_any(read, selected)]
        queries = [read for read in attempt if accesses_of(read.request)]
        queries_with_value = [read for read in with_value if read in queries]
        # A long result may contain a number by chance.
        single_row = [read for read in queries_with_value if read.reply and len(read.reply.rows) == 1]
        reads = single_row or queries_with_value or on_selected_rows or ([] if selected else queries)

        # Add one of the check's HTTP requests, unless a query that it caused already has the value.
        covered_requests = {self.chains.root(read) for read in queries_with_value}
        http_requests = [read for read in with_value or attempt if read.is_http and read not in covered_requests]
        return [*reads[-MAX_PER_RULE:], *http_requests[-1:]]

    def _causes(self, exchange: Exchange) -> Iterator[Exchange]:
        """Yield the reads just before the exchange, and the request that led to them."""
        for cause in islice((other for other in self.chains.causes(exchange) if not _is_control(other)), MAX_PER_RULE):
            if writes(cause) or self.chains.ids(cause) not in ([], self.chains.ids(exchange)):
                return
            yield cause
            if cause.server == exchange.client:  # The request that the sender was serving.
                return

    @cached_property
    def _checks(self) -> list[Exchange]:
        """The check's requests, and the requests that they caused."""
        clients = (exchange for exchange in self.chains.exchanges if exchange.client not in self.chains.servers)
        roots = {
            exchange for exchange in clients if exchange.sent >= self.since and self.checker in ("", exchange.client)
        }
        return [exchange for exchange in self.chains.exchanges if self.chains.root(exchange) in roots]

    @cached_property
    def _last_attempt(self) -> list[Exchange]:
        """The last occurrence of each of the check's requests."""
        return _distinct(reversed(self._checks), lambda exchange: exchange.request)[::-1]

    @cached_property
    def _workload(self) -> list[Exchange]:
        checks = {*self._checks}
        return [exchange for exchange in self.chains.exchanges if exchange not in checks]

    @staticmethod
    def _carries(words: Collection[str], values: Iterable[str]) -> bool:
        return any(words_in([value]).issubset(words) for value in values)

    @staticmethod
    def _folded(exchanges: Iterable[Exchange]) -> list[Exchange]:
        """Keep two exchanges per outcome, which is enough to show a repetition."""
        return _distinct(exchanges, _outcome, per_key=2)


def _distinct(exchanges: Iterable[Exchange], key: Callable[[Exchange], Hashable], per_key: int = 1) -> list[Exchange]:
    """Keep the first `per_key` exchanges with each key, in order."""
    seen: Counter[Hashable] = Counter()
    result = []
    for exchange in exchanges:
        kind = key(exchange)
        seen[kind] += 1
        if seen[kind] <= per_key:
            result.append(exchange)
    return result


def _conflicts_with_any(exchange: Exchange, others: Iterable[Exchange]) -> bool:
    return any(conflict(exchange, other) for other in others)


def _pattern(exchange: Exchange) -> str:
    return pattern_of(exchange.request) if exchange.request else ""


def _outcome(exchange: Exchange) -> Hashable:
    return exchange.server, _pattern(exchange), exchange.reply and (exchange.reply.status, bool(exchange.reply.rows))


def _is_queue_command(exchange: Exchange) -> bool:
    """Return whether this is a Redis queue command. Jobs share the queue's key without conflicting."""
    return exchange.request is not None and exchange.request.text in ("XADD", "XREADGROUP", "LPUSH", "RPUSH")


def _is_control(exchange: Exchange) -> bool:
    """Return whether the request is only transaction control, such as BEGIN, SAVEPOINT or COMMIT."""
    request = exchange.request
    if request is None or ";" in request.text.rstrip("; \n"):  # `BEGIN; UPDATE …` does more.
        return False
    return request.verb in ("BEGIN", "START", "SAVEPOINT", "RELEASE", "COMMIT", "END", "ROLLBACK", "MULTI", "EXEC")
