"""Planted bugs: common mistakes in this lab, each a small change to the correct nodes."""

from collections.abc import Callable
from dataclasses import dataclass

from ..node import Context
from ..system import Bug
from .coordinator import Coordinator, Work
from .messages import Fetch, MapDone, Missing, Pairs, Piece, ReduceDone, ReduceTask, Source
from .worker import Worker


@dataclass(frozen=True)
class Nodes:
    """The classes that make up a deployment."""

    coordinator: Callable[[], Coordinator] = Coordinator
    worker: Callable[[], Worker] = Worker


class CountsTwice(Worker):
    """Appends every piece that arrives, including duplicates."""

    def take(self, map_task: int, pairs: Pairs) -> None:
        self.pieces[map_task] = self.pieces.get(map_task, ()) + pairs


class BusyForEver(Coordinator):
    """Treats a worker as busy until it reports on its task, with no timeout."""

    def __init__(self) -> None:
        super().__init__()
        self.busy: set[str] = set()

    def give_task(self, ctx: Context, worker: str) -> None:
        if worker not in self.busy:
            assigned = sum(len(work.given) for work in self.jobs.values())
            super().give_task(ctx, worker)
            if sum(len(work.given) for work in self.jobs.values()) > assigned:
                self.busy.add(worker)

    def on_MapDone(self, ctx: Context, src: str, msg: MapDone) -> None:
        self.busy.discard(src)
        super().on_MapDone(ctx, src, msg)

    def on_Missing(self, ctx: Context, src: str, msg: Missing) -> None:
        self.busy.discard(src)
        super().on_Missing(ctx, src, msg)

    def on_ReduceDone(self, ctx: Context, src: str, msg: ReduceDone) -> None:
        self.busy.discard(src)
        super().on_ReduceDone(ctx, src, msg)


class HalfOutputs(Worker):
    """Publishes its output in two halves."""

    def publish(self, ctx: Context, task: ReduceTask, pairs: Pairs) -> None:
        half = len(pairs) // 2
        super().publish(ctx, task, pairs[:half])
        super().publish(ctx, task, pairs[half:])


class AddsOutputs(Coordinator):
    """Appends every published output, and treats a task as finished after its first output."""

    def accept(self, work: Work, done: ReduceDone) -> None:
        work.outputs[done.task] = work.outputs.get(done.task, ()) + done.pairs


class EmptyForLost(Worker):
    """Gives an empty piece for an output that it has lost."""

    def on_Fetch(self, ctx: Context, src: str, msg: Fetch) -> None:
        parts = self.kept.get((msg.job, msg.map_task))
        pairs = () if parts is None else parts[msg.bucket]
        ctx.send(src, Piece(msg.job, msg.map_task, msg.bucket, Source(ctx.id, msg.epoch), pairs))


class ReducesEarly(Coordinator):
    """Starts the reduce phase once all map tasks are assigned, rather than finished."""

    def mapped(self, work: Work) -> bool:
        return len(work.given) >= len(work.submit.documents) and bool(work.sources)


class AnyPiece(Worker):
    """Accepts a piece by its map task number, without checking its job or bucket."""

    def wanted(self, task: ReduceTask, piece: Piece) -> bool:
        return piece.map_task < len(task.sources) and piece.map_task not in self.pieces


PLANTED: dict[str, tuple[Nodes, Bug]] = {
    bug.name: (nodes, bug)
    for nodes, bug in (
        (
            Nodes(worker=CountsTwice),
            Bug(
                "counts-twice",
                "Duplicated map output is counted twice (MIT 6.5840 lab 1: a non-idempotent handler).",
            ),
        ),
        (
            Nodes(coordinator=BusyForEver),
            Bug(
                "busy-for-ever",
                "A worker stays marked as busy until it reports back, so it gets no more tasks after a crash or a "
                "lost response (MIT 6.5840 lab 1, crash test).",
            ),
        ),
        (
            Nodes(coordinator=AddsOutputs, worker=HalfOutputs),
            Bug(
                "half-outputs",
                "Reduce output is not published atomically, so a job can end with partial output or count a "
                "re-executed part twice (Dean & Ghemawat 2004, section 3.3: atomic renames).",
            ),
        ),
        (
            Nodes(coordinator=AddsOutputs),
            Bug(
                "late-output",
                "A straggler's output is added to its replacement's output (MIT 6.5840 lab 1, late workers).",
            ),
        ),
        (
            Nodes(worker=EmptyForLost),
            Bug(
                "empty-for-lost",
                "A restarted worker returns empty map output instead of reporting it lost, so words are missing "
                "(Dean & Ghemawat 2004, section 3.3: completed map tasks are executed again).",
            ),
        ),
        (
            Nodes(coordinator=ReducesEarly),
            Bug(
                "reduces-early",
                "The reduce phase starts once all map tasks are assigned rather than finished, so words are missing "
                "(MIT 6.5840 lab 1, early exit).",
            ),
        ),
        (
            Nodes(worker=AnyPiece),
            Bug(
                "any-piece",
                "Late map output for the previous task is used in the current one, mixing in words from another "
                "bucket or job.",
            ),
        ),
    )
}
