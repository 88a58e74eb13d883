"""Reduces a run's timeline, which may have millions of events, to the few thousand that its trace stores.

The key events, which explain the failure, are already chosen. This module adds their context: all events around the
failure, each key event's neighbours, the nearest faults, roles and log lines, and a ranked sample of the *traffic*
(network transfers and file system calls). That sample prefers a rare vote, for example, to yet another heartbeat.

An event's id is its index in the timeline. All counts and weights are tuning choices: they trade the size of the report
against the chance that it has the event that the user needs.
"""

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain, islice, zip_longest
from typing import Final

from ...model.server_record import MAX_EXCERPT_ENTRIES, LogLine
from ...traffic.observations import FileCall
from ...traffic.payloads import shape
from ...traffic.transfer import Transfer
from .logs import pattern_of
from .observed import ExternalTimeline
from .other_keys import OtherKeys

WINDOW_EVENTS: Final = 2_000
"""The number of consecutive events around the failure. A shorter run is kept whole."""
NEIGHBOURS: Final = 12
"""The number of events on each side of a key event."""
MAX_PER_KIND: Final = 300
"""The limit for each category of extra events: faults, roles, log lines, and operations on the failing key."""
PERIOD: Final = 4
"""A transfer is a repetition if it equals one of this many recent transfers on its link."""
MAX_RARE_SHARE: Final = 0.05
"""A type of message or file call is rare if it has at most this share of the traffic."""


class Context:
    """Selects event ids around the time `focus`. `routine` traffic, such as handshakes, is not ranked."""

    def __init__(
        self, observed: ExternalTimeline, key_ids: Collection[int], focus: int, routine: Collection[object]
    ) -> None:
        self._observed = observed
        self._timeline = observed.timeline
        self._key_ids = sorted(key_ids)
        self._focus = self._timeline.ids_at(focus).stop  # The first id after that time.
        # Seven eighths of the window precede the focus, unless the run begins or ends too close to it.
        first = max(0, min(self._focus - WINDOW_EVENTS * 7 // 8, len(self._timeline) - WINDOW_EVENTS))
        self.window = range(first, min(first + WINDOW_EVENTS, len(self._timeline)))
        self.traffic = self._ranked_traffic(routine)
        """Transfers and file system calls, the most relevant first."""

    def included_ids(self) -> set[int]:
        all_ids = range(len(self._timeline))
        culprit = self._observed.run.culprit
        on_failing_key = self._timeline.ids_on(culprit.key) if culprit else []
        return {
            *self.window,
            *self.traffic,
            *(id for key_id in self._key_ids for id in all_ids[max(0, key_id - NEIGHBOURS) : key_id + NEIGHBOURS + 1]),
            *self._nearest(on_failing_key, MAX_PER_KIND),
            *self._nearest(self._faults(), MAX_PER_KIND),
            *self._nearest(self._ids("role", "inferred role"), MAX_PER_KIND),
            *self._log_lines(MAX_PER_KIND),
        }

    def nearby(self) -> set[int]:
        """Return the events that `explain` and the JSON output list besides the key events."""
        ids = {*self._nearest(self._faults(), 12), *self._log_lines(12)}
        if self.traffic:
            other_keys = OtherKeys(self._observed)
            ids.update(id for id in self.traffic[:50] if not other_keys.has(self._timeline[id].subject))
        return ids

    def _ids(self, *stages: str) -> list[int]:
        return [id for id, ref in self._timeline.others.items() if ref.stage in stages]

    def _faults(self) -> list[int]:
        return self._ids("fault", "disk stall", "interruption", "fault end")

    def _nearest(self, ids: Sequence[int], limit: int) -> Iterator[int]:
        return islice(_outwards_from(ids, self._focus, before=3), limit)

    def _log_lines(self, limit: int) -> Iterator[int]:
        """Return the nearest lines, and each pattern's last earlier line, so that noise cannot hide a rare line."""
        ids = self._ids("log", "report")  # A report is an event from a server's assertion library.
        last_of_pattern = {}
        for id in ids[: bisect_left(ids, self._focus)]:
            if isinstance(line := self._timeline[id].subject, LogLine):
                last_of_pattern[line.server, pattern_of(line)] = id
        return chain(self._nearest(ids, limit // 2), sorted(last_of_pattern.values())[-limit // 2 :])

    def _ranked_traffic(self, routine: Collection[object]) -> list[int]:
        """Rank traffic by interleaving four sources: near the focus, near key operations, rare, and near faults."""
        ids = list(self._without_repetitions(routine))
        operations = [id for id in self._key_ids if self._timeline[id].stage in ("invoke", "complete")]
        faults = [id for id in reversed(self._faults()) if id < self._focus]

        near_focus = _outwards_from(ids, self._focus, before=3)
        near_operations = _interleave(*((_outwards_from(ids, id), 1) for id in reversed(operations)))
        rare = self._rare(ids[: bisect_left(ids, self._focus)])
        near_faults = chain.from_iterable(islice(_outwards_from(ids, id), 24) for id in faults)
        candidates = _interleave((near_focus, 4), (near_operations, 5), (rare, 3), (near_faults, 2))

        # Traffic that is itself a key event comes first.
        ranked = dict.fromkeys(
            id for id in self._key_ids if isinstance(self._timeline[id].subject, Transfer | FileCall)
        )
        for id in candidates:
            if len(ranked) >= MAX_EXCERPT_ENTRIES:
                break
            ranked[id] = None
        return list(ranked)

    def _without_repetitions(self, routine: Collection[object]) -> Iterator[int]:
        """Yield traffic ids. Skip heartbeats and retries, except for their first round after a fault or key event."""
        recent: defaultdict[object, deque[object]] = defaultdict(lambda: deque(maxlen=PERIOD))
        reset_ids = {*self._key_ids, *self._faults()}
        for id in sorted({*reset_ids, *self._timeline.others}):
            _, stage, subject = self._timeline[id]
            if id in reset_ids:
                recent.clear()
            if isinstance(subject, FileCall) and subject not in routine:
                yield id
            elif isinstance(subject, Transfer) and subject not in routine:
                on_link = recent[stage, subject.src, subject.dst]
                decoded = self._observed.network.messages.decoded.get(subject, ())
                content = [message.fields for message in decoded] or subject.data  # Ignore the RPC's sequence number.
                if content not in on_link:
                    on_link.append(content)
                    yield id

    def _rare(self, ids: Sequence[int]) -> Iterator[int]:
        """Return rare file calls and peer messages: the latest of each type, then the second latest, and so on.

        `ids` are in time order. `shape` guesses the type of an undecoded message from its first bytes.
        """
        servers, messages = self._observed.servers.names, self._observed.network.messages
        by_type: defaultdict[object, list[int]] = defaultdict(list)
        for id in reversed(ids):
            subject = self._timeline[id].subject
            if isinstance(subject, FileCall):
                by_type[subject.call, subject.path].append(id)
            elif isinstance(subject, Transfer) and subject.src in servers and subject.dst in servers:
                decoded = messages.decoded.get(subject)  # Names look like `Raft.Vote#3`, with a sequence number.
                by_type[decoded[0].name.partition("#")[0] if decoded else shape(messages.payload(subject))].append(id)
        rare = [group for group in by_type.values() if len(group) <= MAX_RARE_SHARE * len(ids)]
        return (id for turn in zip_longest(*rare) for id in turn if id is not None)


def _outwards_from(ids: Sequence[int], middle: int, before: int = 1) -> Iterator[int]:
    """Order the sorted ids from `middle` outwards, with `before` earlier ones for each later one.

    >>> list(_outwards_from([1, 2, 3, 4, 5, 6], middle=5, before=2))
    [4, 3, 5, 2, 1, 6]
    """
    split = bisect_left(ids, middle)
    return (ids[index] for index in _interleave((range(split - 1, -1, -1), before), (range(split, len(ids)), 1)))


def _interleave(*sources: tuple[Iterable[int], int]) -> Iterator[int]:
    """Interleave `(source, share)` pairs, taking `share` items from each source per round."""
    iterators = [(iter(source), share) for source, share in sources]
    while taken := [item for source, share in iterators for item in islice(source, share)]:
        yield from taken
