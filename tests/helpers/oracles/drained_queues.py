"""Small random histories of queues that are drained, and an oracle that drains them element by element.

It knows nothing of models: a drain takes one element after another until it finds the queue empty, and what others do
may come between any two of these steps.
"""

import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from splitbrain.histories.operation import Operation, Value


@dataclass
class Running:
    """An operation that was invoked: whether it has done all that it does, and what it got so far."""

    index: int
    done: bool = False
    got: list[Value] = field(default_factory=list)


@dataclass
class Queue:
    """A queue with some clients, of values that come again with `twice`."""

    choose: random.Random
    in_order: bool
    twice: bool
    size: int
    elements: list[Value] = field(default_factory=list)
    operations: list[Operation] = field(default_factory=list)
    position: int = 0

    def history(self) -> list[Operation]:
        """Operations in the order of their calls, some with wrong answers."""
        idle = list(range(self.choose.randint(1, 4)))
        fresh = len(idle)
        running: list[Running] = []
        while running or len(self.operations) < self.size:
            if idle and len(self.operations) < self.size and (not running or self.choose.random() < 0.35):
                running.append(self.invoked(idle.pop(self.choose.randrange(len(idle)))))
                continue
            one = self.choose.choice(running)
            if self.choose.random() < 0.04:
                running.remove(one)
                idle.append(fresh)
                fresh += 1
            elif not one.done:
                self.go_on(one)
            else:
                running.remove(one)
                idle.append(self.complete(one))
        return [self.spoilt(each) for each in self.operations]

    def invoked(self, process: int) -> Running:
        f = self.choose.choice(["enqueue"] * 3 + ["dequeue", "drain"])
        index = len(self.operations)
        value = None if f != "enqueue" else self.choose.randint(1, 2) if self.twice else index
        call = self.position
        self.position += 1
        self.operations.append(Operation(index=index, process=process, f=f, input=value, call=call, invoked=call))
        return Running(index)

    def go_on(self, one: Running) -> None:
        operation = self.operations[one.index]
        if operation.f == "enqueue":
            self.elements.append(operation.input)
            one.done = True
            return
        place = 0 if self.in_order or not self.elements else self.choose.randrange(len(self.elements))
        one.got.append(self.elements.pop(place) if self.elements else None)
        one.done = operation.f == "dequeue" or one.got[-1] is None

    def complete(self, one: Running) -> int:
        operation, at = self.operations[one.index], self.position
        answers: dict[str, Value] = {"enqueue": None, "dequeue": (one.got or [None])[0], "drain": tuple(one.got[:-1])}
        answer = answers[operation.f]
        self.operations[one.index] = replace(operation, outcome="ok", output=answer, return_=at, completed=at)
        self.position += 1
        return operation.process

    def spoilt(self, operation: Operation) -> Operation:
        """The operation, perhaps with another answer."""
        if operation.outcome != "ok" or operation.f == "enqueue" or self.choose.random() < 0.85:
            return operation
        if isinstance(operation.output, tuple):
            answer = self.choose.sample(operation.output, len(operation.output))
            return replace(operation, output=tuple(answer[self.choose.random() < 0.2 :]))
        return replace(operation, output=self.choose.choice([None, *range(1, self.size)]))


def histories(count: int, *, in_order: bool, twice: bool) -> Iterator[list[Operation]]:
    """As many different histories with a drain in which something was answered, always the same."""
    choose = random.Random(f"{count} {in_order} {twice}")
    while count:
        operations = Queue(choose, in_order, twice, choose.randint(2, 8)).history()
        if any(each.f == "drain" for each in operations) and any(each.outcome == "ok" for each in operations):
            count -= 1
            yield operations


def is_possible(operations: Sequence[Operation], *, in_order: bool) -> bool:
    """Whether a queue can have answered so: tries every order of all steps."""
    seen: set[tuple[tuple[int, ...], tuple[Value, ...]]] = set()
    work: list[tuple[tuple[int, ...], tuple[Value, ...]]] = [((0,) * len(operations), ())]
    while work:
        steps, queue = state = work.pop()
        if state in seen:
            continue
        seen.add(state)
        left = [
            each for each, done in zip(operations, steps, strict=True) if each.outcome == "ok" and done < _size(each)
        ]
        if not left:
            return True
        for place, operation in enumerate(operations):
            crashed_drain = operation.f == "drain" and operation.outcome == "info"
            if steps[place] == _size(operation) or any(each.precedes(operation) for each in left):
                continue
            following = (*steps[:place], steps[place] + (not crashed_drain), *steps[place + 1 :])
            work += [(following, after) for after in _after(operation, steps[place], queue, in_order=in_order)]
    return False


def _size(operation: Operation) -> int:
    """How many steps it consists of."""
    return 1 + len(operation.output) if isinstance(operation.output, tuple) else 1


def _after(operation: Operation, step: int, queue: tuple[Value, ...], *, in_order: bool) -> Iterator[tuple[Value, ...]]:
    """What may be in the queue after that step."""
    if operation.f == "enqueue":
        yield (*queue, operation.input)
        return
    answer = (*operation.output, None)[step] if isinstance(operation.output, tuple) else operation.output
    if operation.outcome == "ok" and answer is None:
        yield from [()] if not queue else []
        return
    for place in range(min(1, len(queue)) if in_order else len(queue)):
        if operation.outcome != "ok" or queue[place] == answer:
            yield (*queue[:place], *queue[place + 1 :])
