"""The deciding steps of a missed write: where its value was when it was acknowledged, and when it was missed.

A search for bytes can miss a value. So "nobody had it" needs more than a search in vain: either no bytes at all had
moved, or the value was found in its usual form elsewhere.
"""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass
from functools import cached_property

from splitbrain.histories.operation import Operation
from splitbrain.support.lists import listed

from ..story.event_sentences import LATE, written
from ..story.story import Mark, Sentence
from ..story.transfer import Transfer
from ..words import clipped, duration, plain, show
from .observations import FileCall, Traffic
from .payloads import is_text, shown
from .trails import Way


@dataclass(frozen=True)
class Whereabouts:
    """The `server`, one of `servers`, sent its acknowledgement of the `write` at the time `acknowledged`."""

    traffic: Traffic
    way: Way
    write: Operation
    server: str
    servers: Sequence[str]
    acknowledged: int

    @property
    def value(self) -> str:
        return show(written(self.write), 40)

    @property
    def was_safe(self) -> bool:
        """Whether a majority had it in a synced file when it was acknowledged."""
        return 2 * len(self._synced_at(self.acknowledged)) > len(self.servers)

    @property
    def was_in_no_synced_file(self) -> bool:
        return all(self.has_synced_nothing(each, self.acknowledged) for each in self.servers)

    @property
    def was_copied(self) -> bool:
        """Whether another server had it in a file when it was acknowledged."""
        return any(self.files(each, self.acknowledged) for each in self._reached(self.acknowledged))

    @cached_property
    def copies(self) -> list[Transfer]:
        """For each other server, the first transfer with the value from a server that arrived, or else the first."""
        passed = [each for each in self.way.sent if each.src in self.servers and each.dst != self.server]
        passed.sort(key=lambda each: (each in self._lost, each.sent if each in self._lost else each.arrived))
        return sorted({each.dst: each for each in reversed(passed)}.values(), key=lambda each: each.dst)

    def at_acknowledgement(self, missed: int, kills: Set[str]) -> Iterator[Sentence]:
        """Its arrows reach up to the time when the value was `missed`. `kills` are the families of those since."""
        time, arrows = self.acknowledged, [self._arrow(each, missed) for each in self.copies]
        facts = [*self._on_other_servers(), *self._on_disk(kills)]
        if facts:
            text = f"When {self.server} acknowledged {self.value}, {', and '.join(facts)}{self._as_sent()}"
            note = Mark(time=time, kind="note", node=self.server, label=clipped(facts[0].replace("`", ""), 40))
            yield Sentence(time=time, node=self.server, text=text, marks=(*arrows, note))

    def at_reader(self, reader: str, missed: int) -> Iterator[Sentence]:
        """When the value came to the server that `missed` it at that time, if it came late or never."""
        if reader not in self.servers or reader == self.server or not self.copies:
            return
        arrived = next((each.arrived for each in self.copies if each.dst == reader), missed)
        if reader not in self._reached(missed):
            yield Sentence(time=missed, node="", text=f"No message with {self.value} has reached {reader} yet")
        elif arrived > self.acknowledged:
            is_ignored = self.files(self.server, missed) and not self.files(reader, missed)
            fate = f", and {reader} is not seen to write it to a file" if is_ignored else ""
            yield Sentence(time=arrived, node="", text=f"Only now {self.value} reaches {reader}{fate}")

    def files(self, server: str, time: int) -> dict[str, FileCall]:
        """The files to which a server had written the value by a time, by their names then, each with the write."""
        writes, found = {*self._writes(server)}, dict[str, FileCall]()
        for call in self.calls(server, time):
            if call in writes:
                found.setdefault(call.path, call)
            elif call.call == "rename" and call.path in found:
                found.setdefault(call.new_path, found.pop(call.path))
        return found

    def calls(self, server: str, time: int) -> list[FileCall]:
        """A server's calls on files from the request to a time."""
        own = (each for each in self.traffic.file_calls if each.server == server and not each.is_stopped)
        return [each for each in own if self._received <= each.time <= time]

    def has_synced(self, server: str, time: int) -> bool:
        """Whether the server had written the value to a file and then synced that file, by a time."""
        writes, paths = {*self._writes(server)}, set[str]()
        for call in self.calls(server, time):
            if call in writes or (call.call == "rename" and call.path in paths):
                paths |= {call.new_path or call.path, ""}  # "" stands for all files
            elif call.path in paths and _is_synced_by(call, time):
                return True
        return False

    def has_synced_nothing(self, server: str, time: int) -> bool:
        """Whether no sync of the server lies between the request and a time."""
        return not any(_is_synced_by(call, time) for call in self.calls(server, time))

    def _on_other_servers(self) -> Iterator[str]:
        if reached := self._reached(self.acknowledged):
            is_ignored = bool(self.files(self.server, self.acknowledged)) and not self.was_copied
            yield f"it had reached {listed(reached)}" + f", but only {self.server} had it in a file" * is_ignored
        elif self._is_alone:
            is_asked = any(each.dst != self.server for each in self._requests)
            yield f"no other server had {f'got it from {self.server}' if is_asked else 'it'}"

    def _as_sent(self) -> str:
        """The message with the value, if it is text and has not made a copy in time. Its version may say why."""
        if not self.copies or self.was_copied or not is_text((copy := self.copies[0]).data):
            return ""
        return f". Its message to {copy.dst} is `{shown(copy.data.strip(), 200, self.way.sent[copy].start())}`"

    def _on_disk(self, kills: Set[str]) -> Iterator[str]:
        """A plain kill keeps what was written without a sync, so a missing sync does not explain it."""
        time, synced = self.acknowledged, self._synced_at(self.acknowledged)
        if not kills or (kills == {"kill"} and not synced and self.calls(self.server, time)):
            return
        if synced:
            yield f"{listed(synced)} had it in a synced file"
        elif self.was_in_no_synced_file:
            yield "it was in no synced file"
        elif files := self.files(self.server, time):
            yield f"{self.server} had written it to `{plain(next(iter(files)), 80)}`, but not synced it since"
        elif self.has_synced_nothing(self.server, time):
            yield f"it was in no synced file of {self.server}"

    @property
    def _is_alone(self) -> bool:
        passed = [each for each in self._between_servers if each.src == self.server and each.sent >= self._received]
        is_on_its_way = any(each.src == self.server and each.sent <= self.acknowledged for each in self.way.sent)
        is_readable = bool(self.copies) and all(is_text(each.data) and len(each.data) == each.size for each in passed)
        return len(self.servers) > 1 and (not passed or is_on_its_way or is_readable)

    def _reached(self, time: int) -> list[str]:
        return [each.dst for each in self.copies if each.arrived <= time and each not in self._lost]

    def _synced_at(self, time: int) -> list[str]:
        return [each for each in self.servers if self.has_synced(each, time)]

    def _writes(self, server: str) -> list[FileCall]:
        """Before the value has reached a server, its bytes there mean something else."""
        own = [each for each in self.way.stored if each.server == server]
        if server == self.server or not self.copies:
            return own
        return [each for each in own if server in self._reached(each.time)]

    def _arrow(self, copy: Transfer, until: int) -> Mark:
        has_arrived = copy.dst in self._reached(until)
        return Mark(
            time=copy.arrived if has_arrived else copy.sent,
            kind="message" if has_arrived else "lost",
            sender=copy.src,
            node=copy.dst,
            label=self.value + (" (not in time)" if not has_arrived else " (held back)" * copy.is_late),
            text=shown(copy.data, 160, self.way.sent[copy].start()),
        )

    @cached_property
    def _between_servers(self) -> list[Transfer]:
        """The transfers that arrived during the write."""
        during = (each for each in self.traffic.transfers if self.write.invoked <= each.arrived <= self.acknowledged)
        return [each for each in during if each.src in self.servers and each.dst in self.servers]

    @cached_property
    def _requests(self) -> list[Transfer]:
        own = (each for each in self.traffic.transfers if each.src == self.write.node)
        return [each for each in own if self.write.invoked <= each.sent <= self.acknowledged]

    @cached_property
    def _received(self) -> int:
        """No server can have had the value before this time."""
        return min((each.arrived for each in self._requests), default=self.write.invoked)

    @cached_property
    def _lost(self) -> set[Transfer]:
        return {*self.traffic.undelivered}


def prompt_of(traffic: Traffic, servers: Sequence[str], server: str, first: int, answered: int) -> Iterator[Sentence]:
    """The last message that a server got from another one between a request and its answer, if it is text."""
    arrivals = (each for each in reversed(traffic.transfers) if first <= each.arrived <= answered)
    last = next((each for each in arrivals if each.dst == server and each.src in servers), None)
    if last is not None and is_text(last.data):
        data, delay = shown(last.data.strip(), 200), last.arrived - last.sent
        late = f", sent {duration(delay)} earlier" * (delay >= LATE)
        text = f"The last bytes from a server before {server}'s answer come from {last.src}{late}: `{data}`"
        mark = Mark(time=last.arrived, kind="message", sender=last.src, node=server, label=clipped(data, 30), text=data)
        yield Sentence(time=last.arrived, node="", text=text, aside=True, marks=(mark,))


def _is_synced_by(call: FileCall, time: int) -> bool:
    return call.call == "sync" and not call.is_cut_short and call.time + (call.takes or 0) <= time
