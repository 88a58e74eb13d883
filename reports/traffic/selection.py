"""Selects the exchanges that explain an application's failed check.

If the check's output names an ID, as in "order 7001 is not paid", the selection follows the requests with that ID.
Otherwise it starts from the rows that the check read, and looks for races and unusual writes on them.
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
from .chains import SHORTEST_ID, Chains, answered_words, asked_words
from .conflicts import Race, conflict, has_changed, lifetime, races, read_before, writes
from .exchanges import Exchange
from .formatting import pattern_of, words_in

MOST: Final = 18
"""The maximum number of selected exchanges, excluding the starts and ends of their transactions."""
FEW: Final = 3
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
        selected = [*dict.fromkeys(each for each in candidates if not _is_control(each))][:MOST]
        transactions = [each.transaction for each in selected if writes(each) or each.transaction[-1].is_left_open]
        return [*dict.fromkeys((*selected, *(each[end] for end in (-1, 0) for each in transactions)))]

    @cached_property
    def work(self) -> list[Exchange]:
        """The selected exchanges that belong to the workload, not to the check."""
        return [each for each in self.chosen if each not in self._checks]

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
        same = [each for each in self._workload if (each.client, each.request) == (exchange.client, exchange.request)]
        later = [each for each in same if each.sent > exchange.sent]
        is_last = self._carries(asked_words(exchange), self.named) and not any(each in self.chosen for each in later)
        return len(later) if is_last else 0

    # By an ID

    def _by_values(self) -> Iterator[Exchange]:
        """Follow the first named value, and a second one if they conflict, as in "the price is 8, but 6 is shown"."""
        values = [*self.named]
        first, second = (self._asking(values[place : place + 1]) for place in (0, 1))
        competes = len(values) == 2 and any(conflict(one, other) for one in first for other in second)
        if values:
            yield from self._following(values[:1], self.named[values[0]], second if competes else [])

    def _following(
        self, values: Collection[str], operations: Collection[Operation], competing: Sequence[Exchange] = ()
    ) -> Iterator[Exchange]:
        requests_with_value = self._asking(values)
        of_operations = self._folded(each for each in self._workload if self.chains.operation(each) in operations)
        replies_with_value = _distinct(
            (each for each in self._workload if self._carries(answered_words(each), values)), _pattern
        )
        related = [*dict.fromkeys((*requests_with_value, *of_operations))]
        if not related:
            return
        yield from requests_with_value[: MOST // 2]
        yield from self._readings(related)
        yield from filter(writes, (*requests_with_value, *competing, *of_operations))
        yield from requests_with_value
        yield from self._recovery(related)
        yield from self._overlapping(related)
        yield from (
            cause for each in (*requests_with_value, *competing) if writes(each) for cause in self._causes(each)
        )
        yield from (*of_operations, *replies_with_value)

    def _asking(self, values: Collection[str]) -> list[Exchange]:
        """Return the requests that contain a value. Of the check's attempts with the same result, keep the last."""
        if not values:
            return []
        of_check = (each for each in reversed(self._checks) if self._carries(asked_words(each), values))
        of_workload = (each for each in self._workload if self._carries(asked_words(each), values))
        return [*self._folded(of_workload), *reversed(_distinct(of_check, _outcome))]

    def _overlapping(self, selected: Sequence[Exchange]) -> Iterator[Exchange]:
        """Yield the conflicting statements of concurrent transactions, and their later writes."""
        by_root: defaultdict[Exchange, list[Exchange]] = defaultdict(list)
        for each in selected:
            if accesses_of(each.request):
                by_root[self.chains.root(each)].append(each)
        transactions = {each.transaction[0] for each in selected}
        others = [each for each in self._workload if each.transaction[0] not in transactions and not _queues(each)]
        rivals: list[Exchange] = []
        for part in by_root.values():
            first, last = min(lifetime(each)[0] for each in part), max(lifetime(each)[1] for each in part)
            concurrent = (each for each in others if lifetime(each)[0] <= last and lifetime(each)[1] >= first)
            rivals += (rival for rival in concurrent if any(conflict(rival, each) for each in part))
        writes_with_id = [each for each in selected if writes(each) and self.chains.ids(each)]

        def weight(rival: Exchange) -> tuple[bool, bool]:
            """A poll that missed the row with the ID matters more if it found other rows."""
            return any(conflict(rival, each) for each in writes_with_id), has_changed(rival) or bool(
                answered_words(rival)
            )

        rivals = _distinct(sorted(rivals, key=weight, reverse=True), _pattern)[:FEW]
        yield from rivals
        yield from self._next_uses(writes_with_id)
        for rival in rivals:
            later = (each for each in reversed(rival.transaction) if each.sent > rival.sent and writes(each))
            yield from _distinct(later, _pattern)[:FEW]

    def _recovery(self, selected: Sequence[Exchange]) -> list[Exchange]:
        """Return a worker's next requests on the same rows or keys, after one of its requests got no response."""
        broken = (each for each in selected if each.returned is None and self.chains.root(each).client == each.client)
        interrupted = next((each for each in broken if each.client in self.chains.servers), None)
        later = (
            each
            for each in self._workload
            if interrupted and each.client == interrupted.client and each.sent > interrupted.sent
        )
        related = (each for each in islice(later, MOST) if any(conflict(each, other) for other in selected))
        return _distinct(related, _pattern)[:FEW]

    def _next_uses(self, writes_with_id: Sequence[Exchange]) -> Iterator[Exchange]:
        """For each write, yield another service's next access, which should have found the row or may remove it."""
        for write in writes_with_id:
            later = (each for each in self._workload if each.sent > lifetime(write)[1] and each.client != write.client)
            yield from islice((each for each in later if not self.chains.ids(each) and conflict(each, write)), 1)

    # By the rows that the check has read

    def _by_rows(self) -> Iterator[Exchange]:
        readings = self._readings(())
        reads = [each for each in readings if not each.is_http] or self._last_attempt
        changes = [each for each in self._workload if has_changed(each) and any(conflict(each, read) for read in reads)]
        yield from readings
        race = max(races(changes, self.chains), key=self._weight, default=None)
        if race is not None:
            yield from (*race, *filter(None, [read_before(race.rival, self.chains)]))
            yield from (request for each in (race.rival, race.write) for request in self._request_for(each))
            if race.loses_update:
                return
        last = sorted(changes, key=lambda each: each.end)[-2:]
        odd = self._oddest(changes)
        if any(self.words & asked_words(each) for each in last) or (odd is None and race is None):
            yield from (*last, *(cause for each in last for cause in self._causes(each)))
        if odd is not None:
            yield from self._following([each for each in atoms(odd.input) if len(each) >= SHORTEST_ID], [odd])

    def _weight(self, race: Race) -> tuple[int, bool, bool]:
        """Rank a race: prefer rows that the check names, then lost updates, then identical writes."""
        read = accesses_of(race.read.request)
        rows = words_in([cell for each in read for cell in chain([each.item], *each.row.values())])
        return len(rows & words_in([self.output])), race.loses_update, race.write.request == race.rival.request

    def _oddest(self, changes: Sequence[Exchange]) -> Operation | None:
        """Return an operation whose writes are unusual for its type, as when it ran twice or only in part."""
        write_patterns: defaultdict[Operation, list[str]] = defaultdict(list)
        for each in filter(has_changed, self._workload):
            if (operation := self.chains.operation(each)) is not None:
                write_patterns[operation].append(_pattern(each))
        effects = {operation: (operation.f, *sorted(patterns)) for operation, patterns in write_patterns.items()}
        frequency = Counter(effects.values())
        usual = {effect[0]: effect for effect, _ in reversed(frequency.most_common())}
        kinds = {operation.f for each in changes if (operation := self.chains.operation(each))}
        odd = [each for each, effect in effects.items() if each.f in kinds and effect != usual[each.f]]
        troubled = {
            self.chains.operation(each) for each in self._workload if not (each.has_succeeded and each.returned)
        }
        return min(odd, key=lambda each: (each not in troubled, frequency[effects[each]]), default=None)

    def _request_for(self, exchange: Exchange) -> Iterator[Exchange]:
        """Return the latest HTTP request that the exchange's sender received for the same operation, if any."""
        earlier = (each for each in reversed(self._workload) if each.is_http and each.sent <= exchange.sent)
        served = (each for each in earlier if each.server == exchange.client)
        return islice((each for each in served if self.chains.operation(each) is self.chains.operation(exchange)), 1)

    # Shared helpers

    def _readings(self, selected: Sequence[Exchange]) -> list[Exchange]:
        """Return the check's reads that contain the output's values, or else touch the selected rows, or came last."""
        attempt = self._last_attempt
        matching = [each for each in attempt if self.words & (answered_words(each) | asked_words(each))]
        related = [each for each in attempt if any(conflict(each, other) for other in selected)]
        of_rows = [each for each in attempt if accesses_of(each.request)]
        sources = [each for each in matching if each in of_rows]
        # A long result may contain a number by chance.
        single = [each for each in sources if each.reply and len(each.reply.rows) == 1]
        reads = single or sources or related or ([] if selected else of_rows)
        explained = {self.chains.root(each) for each in sources}
        requests = [each for each in matching or attempt if each.is_http and each not in explained]
        return [*reads[-FEW:], *requests[-1:]]

    def _causes(self, exchange: Exchange) -> Iterator[Exchange]:
        """Yield the reads just before the exchange, and the request that led to them."""
        for cause in islice((each for each in self.chains.causes(exchange) if not _is_control(each)), FEW):
            if writes(cause) or self.chains.ids(cause) not in ([], self.chains.ids(exchange)):
                return
            yield cause
            if cause.server == exchange.client:
                return

    @cached_property
    def _checks(self) -> list[Exchange]:
        """The check's requests, and the requests that they caused."""
        clients = (each for each in self.chains.exchanges if each.client not in self.chains.servers)
        roots = {each for each in clients if each.sent >= self.since and self.checker in ("", each.client)}
        return [each for each in self.chains.exchanges if self.chains.root(each) in roots]

    @cached_property
    def _last_attempt(self) -> list[Exchange]:
        return _distinct(reversed(self._checks), lambda each: each.request)[::-1]

    @cached_property
    def _workload(self) -> list[Exchange]:
        checks = {*self._checks}
        return [each for each in self.chains.exchanges if each not in checks]

    @staticmethod
    def _carries(words: Collection[str], values: Iterable[str]) -> bool:
        return any(words_in([value]).issubset(words) for value in values)

    @staticmethod
    def _folded(exchanges: Iterable[Exchange]) -> list[Exchange]:
        """Keep two exchanges per outcome, which is enough to show a repetition."""
        return _distinct(exchanges, _outcome, most=2)


def _distinct(exchanges: Iterable[Exchange], key: Callable[[Exchange], Hashable], most: int = 1) -> list[Exchange]:
    seen: Counter[Hashable] = Counter()
    result = []
    for each in exchanges:
        kind = key(each)
        seen[kind] += 1
        if seen[kind] <= most:
            result.append(each)
    return result


def _pattern(exchange: Exchange) -> str:
    return pattern_of(exchange.request) if exchange.request else ""


def _outcome(exchange: Exchange) -> Hashable:
    return exchange.server, _pattern(exchange), exchange.reply and (exchange.reply.status, bool(exchange.reply.rows))


def _queues(exchange: Exchange) -> bool:
    """Return whether this is a Redis queue command. Jobs share the queue's key without conflicting."""
    return exchange.request is not None and exchange.request.text in ("XADD", "XREADGROUP", "LPUSH", "RPUSH")


def _is_control(exchange: Exchange) -> bool:
    """Return whether the request is only transaction control, such as BEGIN, SAVEPOINT or COMMIT."""
    request = exchange.request
    if request is None or ";" in request.text.rstrip("; \n"):  # `BEGIN; UPDATE …` does more.
        return False
    return request.verb in ("BEGIN", "START", "SAVEPOINT", "RELEASE", "COMMIT", "END", "ROLLBACK", "MULTI", "EXEC")
