"""Planted bugs: common mistakes with snapshots, each a small change to the correct node."""

from collections.abc import Callable

from ..node import Context, Node
from ..system import Bug
from .messages import Marker, Part, Snapshot
from .token_node import Recording, TokenNode


class OneMarker(TokenNode):
    """Sends a marker on its first channel only."""

    def send_markers(self, ctx: Context, marker: Marker) -> None:
        for receiver in self.outgoing[:1]:
            ctx.send(receiver, marker)


class LateMarkers(TokenNode):
    """Sends its markers a little after it has recorded its state."""

    def send_markers(self, ctx: Context, marker: Marker) -> None:
        self.waiting.append(marker)
        ctx.set_timer("markers", 5_000_000)

    def on_timer_markers(self, ctx: Context) -> None:
        for marker in self.waiting:
            super().send_markers(ctx, marker)
        self.waiting.clear()

    def start(self, ctx: Context) -> None:
        self.waiting: list[Marker] = []
        super().start(ctx)


class NothingOnItsWay(TokenNode):
    """Does not record in-flight tokens."""

    def in_transit(self, recording: Recording, channel: str) -> bool:
        return False


class RecordsOn(TokenNode):
    """Keeps recording every channel until the last marker arrives."""

    def in_transit(self, recording: Recording, channel: str) -> bool:
        return bool(recording.open)


class LateState(TokenNode):
    """Records its state when the last marker has come."""

    def part(self, recording: Recording) -> Part:
        early = super().part(recording)
        sent, received = tuple(self.sent.items()), tuple(self.received.items())
        return Part(early.snapshot, early.node, self.tokens, sent, received, early.channels)


class OneSnapshot(TokenNode):
    """Shares the recorded channel state between concurrent snapshots."""

    def on_Marker(self, ctx: Context, src: str, msg: Marker) -> None:
        in_progress: list[Snapshot] = list(self.recordings)
        if in_progress and msg.snapshot not in self.recordings:
            self.record(ctx, msg.snapshot, msg.collector)
            self.recordings[msg.snapshot].channels = self.recordings[in_progress[0]].channels
        super().on_Marker(ctx, src, msg)


PLANTED: dict[str, tuple[Callable[..., Node], Bug]] = {
    bug.name: (node, bug)
    for node, bug in (
        (
            OneMarker,
            Bug(
                "one-marker",
                "The marker is sent on only one channel, so other nodes miss the snapshot or never finish it.",
            ),
        ),
        (
            LateMarkers,
            Bug(
                "late-markers",
                "Tokens are sent after the state is recorded but before the markers, so both ends count them (Chandy "
                "& Lamport 1985, marker-sending rule).",
            ),
        ),
        (
            NothingOnItsWay,
            Bug("nothing-on-its-way", "In-flight tokens are not recorded, so the snapshot misses them."),
        ),
        (
            RecordsOn,
            Bug(
                "records-on",
                "A channel is recorded past its marker, so tokens are counted twice (Chandy & Lamport 1985, "
                "marker-receiving rule).",
            ),
        ),
        (
            LateState,
            Bug(
                "late-state",
                "The state is recorded at the last marker instead of the first, so tokens are counted twice.",
            ),
        ),
        (
            OneSnapshot,
            Bug(
                "one-snapshot",
                "Concurrent snapshots share their recorded state (Princeton COS418, concurrent snapshots).",
            ),
        ),
    )
}
