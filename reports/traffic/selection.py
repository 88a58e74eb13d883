"""Chooses the exchanges that explain a failed check: by the ID that it names, or else by the rows that it read."""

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
"""The number of exchanges in a story, apart from the ends of their transactions."""
FEW: Final = 3
"""The number of a check's reads, of overlapping transactions, and of the causes of one exchange."""


@dataclass(frozen=True)
class Selection:
    """The check has printed `output`, which has the `named` values of operations.

    It began at the time `since`. If other clients were still at work then, `checker` is its own.
    """

    chains: Chains
    output: str
    named: Mapping[str, Sequence[Operation]]
    since: int
    checker: str = ""

    @cached_property
    def chosen(self) -> list[Exchange]:
        """The exchanges of the story, the most important first."""
        wanted = [*self._by_values()] or [*self._by_rows()]
        kept = [*dict.fromkeys(each for each in wanted if not _is_control(each))][:MOST]
        framed = [each.transaction for each in kept if writes(each) or each.transaction[-1].is_left_open]
        return [*dict.fromkeys((*kept, *(each[end] for end in (-1, 0) for each in framed)))]

    @cached_property
    def work(self) -> list[Exchange]:
        """The chosen exchanges that are not the check's."""
        return [each for each in self.chosen if each not in self._checks]

    @cached_property
    def words(self) -> set[str]:
        """The values to look for in long replies."""
        return {*self.named} or {word for word in words_in([self.output]) if word[0].isdigit()}

    @property
    def retries(self) -> set[Exchange]:
        """The exchanges of the check's earlier attempts, as far as the story does without them."""
        return {*self._checks} - {*self._last_attempt, *self.chosen}

    def repeats(self, exchange: Exchange) -> int:
        """How often its request was sent again later without being told, if it is the last that is told."""
        same = [each for each in self._workload if (each.client, each.request) == (exchange.client, exchange.request)]
        later = [each for each in same if each.sent > exchange.sent]
        is_last = self._carries(asked_words(exchange), self.named) and not any(each in self.chosen for each in later)
        return len(later) if is_last else 0

    # By an ID

    def _by_values(self) -> Iterator[Exchange]:
        """A second value is followed if it competes with the first, as in "the price is 8, but the shop shows 6"."""
        values = [*self.named]
        first, second = (self._asking(values[place : place + 1]) for place in (0, 1))
        competes = len(values) == 2 and any(conflict(one, other) for one in first for other in second)
        if values:
            yield from self._following(values[:1], self.named[values[0]], second if competes else [])

    def _following(
        self, values: Collection[str], operations: Collection[Operation], competing: Sequence[Exchange] = ()
    ) -> Iterator[Exchange]:
        asking = self._asking(values)
        on_behalf = self._folded(each for each in self._workload if self.chains.operation(each) in operations)
        answering = _distinct(
            (each for each in self._workload if self._carries(answered_words(each), values)), _pattern
        )
        own = [*dict.fromkeys((*asking, *on_behalf))]
        if not own:
            return
        yield from asking[: MOST // 2]
        yield from self._readings(own)
        yield from filter(writes, (*asking, *competing, *on_behalf))
        yield from asking
        yield from self._recovery(own)
        yield from self._overlapping(own)
        yield from (cause for each in (*asking, *competing) if writes(each) for cause in self._causes(each))
        yield from (*on_behalf, *answering)

    def _asking(self, values: Collection[str]) -> list[Exchange]:
        """The requests that carry a value. Of a check's attempts with the same result, only the last counts."""
        if not values:
            return []
        checking = (each for each in reversed(self._checks) if self._carries(asked_words(each), values))
        working = (each for each in self._workload if self._carries(asked_words(each), values))
        return [*self._folded(working), *reversed(_distinct(checking, _outcome))]

    def _overlapping(self, own: Sequence[Exchange]) -> Iterator[Exchange]:
        """Other transactions on the same rows at the same time: the statements that conflict, and the later writes."""
        by_root: defaultdict[Exchange, list[Exchange]] = defaultdict(list)
        for each in own:
            if accesses_of(each.request):
                by_root[self.chains.root(each)].append(each)
        transactions = {each.transaction[0] for each in own}
        others = [each for each in self._workload if each.transaction[0] not in transactions and not _queues(each)]
        rivals: list[Exchange] = []
        for part in by_root.values():
            first, last = min(lifetime(each)[0] for each in part), max(lifetime(each)[1] for each in part)
            meanwhile = (each for each in others if lifetime(each)[0] <= last and lifetime(each)[1] >= first)
            rivals += (rival for rival in meanwhile if any(conflict(rival, each) for each in part))
        own_rows = [each for each in own if writes(each) and self.chains.ids(each)]

        def weight(rival: Exchange) -> tuple[bool, bool]:
            """A poll that has missed the row with the ID matters more if it has found others."""
            return any(conflict(rival, each) for each in own_rows), has_changed(rival) or bool(answered_words(rival))

        rivals = _distinct(sorted(rivals, key=weight, reverse=True), _pattern)[:FEW]
        yield from rivals
        yield from self._next_uses(own_rows)
        for rival in rivals:
            later = (each for each in reversed(rival.transaction) if each.sent > rival.sent and writes(each))
            yield from _distinct(later, _pattern)[:FEW]

    def _recovery(self, own: Sequence[Exchange]) -> list[Exchange]:
        """What a worker did with the same rows or keys after it had been cut off in this work."""
        broken = (each for each in own if each.returned is None and self.chains.root(each).client == each.client)
        cut = next((each for each in broken if each.client in self.chains.servers), None)
        later = (each for each in self._workload if cut and each.client == cut.client and each.sent > cut.sent)
        related = (each for each in islice(later, MOST) if any(conflict(each, other) for other in own))
        return _distinct(related, _pattern)[:FEW]

    def _next_uses(self, own_rows: Sequence[Exchange]) -> Iterator[Exchange]:
        """For each row with the ID, the first use by another service: one that should have found it, or removes it."""
        for write in own_rows:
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
        """A race on a row that the check names is best, and then one in which both have written the same."""
        read = accesses_of(race.read.request)
        rows = words_in([cell for each in read for cell in chain([each.item], *each.row.values())])
        return len(rows & words_in([self.output])), race.loses_update, race.write.request == race.rival.request

    def _oddest(self, changes: Sequence[Exchange]) -> Operation | None:
        """The operation whose changes are rarest for its kind, as when it was done twice or only by half."""
        done: defaultdict[Operation, list[str]] = defaultdict(list)
        for each in filter(has_changed, self._workload):
            if (operation := self.chains.operation(each)) is not None:
                done[operation].append(_pattern(each))
        effects = {operation: (operation.f, *sorted(patterns)) for operation, patterns in done.items()}
        frequency = Counter(effects.values())
        usual = {effect[0]: effect for effect, _ in reversed(frequency.most_common())}
        kinds = {operation.f for each in changes if (operation := self.chains.operation(each))}
        odd = [each for each, effect in effects.items() if each.f in kinds and effect != usual[each.f]]
        troubled = {
            self.chains.operation(each) for each in self._workload if not (each.has_succeeded and each.returned)
        }
        return min(odd, key=lambda each: (each not in troubled, frequency[effects[each]]), default=None)

    def _request_for(self, exchange: Exchange) -> Iterator[Exchange]:
        """The latest request in HTTP that its sender had got for the same operation."""
        earlier = (each for each in reversed(self._workload) if each.is_http and each.sent <= exchange.sent)
        served = (each for each in earlier if each.server == exchange.client)
        return islice((each for each in served if self.chains.operation(each) is self.chains.operation(exchange)), 1)

    # For both

    def _readings(self, own: Sequence[Exchange]) -> list[Exchange]:
        """The reads of the check that gave the values of its output, or else those of the same rows, or its last."""
        attempt = self._last_attempt
        telling = [each for each in attempt if self.words & (answered_words(each) | asked_words(each))]
        related = [each for each in attempt if any(conflict(each, other) for other in own)]
        of_rows = [each for each in attempt if accesses_of(each.request)]
        sources = [each for each in telling if each in of_rows]
        single = [each for each in sources if each.reply and len(each.reply.rows) == 1]  # A list has any number.
        found = single or sources or related or ([] if own else of_rows)
        explained = {self.chains.root(each) for each in sources}
        requests = [each for each in telling or attempt if each.is_http and each not in explained]
        return [*found[-FEW:], *requests[-1:]]

    def _causes(self, exchange: Exchange) -> Iterator[Exchange]:
        """The reads just before it, and the request that led to them."""
        for cause in islice((each for each in self.chains.causes(exchange) if not _is_control(each)), FEW):
            if writes(cause) or self.chains.ids(cause) not in ([], self.chains.ids(exchange)):
                return
            yield cause
            if cause.server == exchange.client:
                return

    @cached_property
    def _checks(self) -> list[Exchange]:
        """The requests of the check, and those that they have caused."""
        clients = (each for each in self.chains.exchanges if each.client not in self.chains.servers)
        own = {each for each in clients if each.sent >= self.since and self.checker in ("", each.client)}
        return [each for each in self.chains.exchanges if self.chains.root(each) in own]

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
        """Two of each outcome are enough to show that something was done again."""
        return _distinct(exchanges, _outcome, most=2)


def _distinct(exchanges: Iterable[Exchange], key: Callable[[Exchange], Hashable], most: int = 1) -> list[Exchange]:
    seen: Counter[Hashable] = Counter()
    kept = []
    for each in exchanges:
        kind = key(each)
        seen[kind] += 1
        if seen[kind] <= most:
            kept.append(each)
    return kept


def _pattern(exchange: Exchange) -> str:
    return pattern_of(exchange.request) if exchange.request else ""


def _outcome(exchange: Exchange) -> Hashable:
    return exchange.server, _pattern(exchange), exchange.reply and (exchange.reply.status, bool(exchange.reply.rows))


def _queues(exchange: Exchange) -> bool:
    """Whether it is the routine of a queue in Redis, in which jobs share a key without competing."""
    return exchange.request is not None and exchange.request.text in ("XADD", "XREADGROUP", "LPUSH", "RPUSH")


def _is_control(exchange: Exchange) -> bool:
    """Whether it only begins, divides or ends a transaction."""
    request = exchange.request
    if request is None or ";" in request.text.rstrip("; \n"):  # `BEGIN; UPDATE …` does more.
        return False
    return request.verb in ("BEGIN", "START", "SAVEPOINT", "RELEASE", "COMMIT", "END", "ROLLBACK", "MULTI", "EXEC")
