"""Process order: an operation follows the earlier `ok` operations of its process.

An operation with an unknown outcome may still be in flight when its process continues, so it precedes nothing:

    write 1 (ok) ──► read 1 (ok) ──► read 2 (ok)     lane 0
         └──► write 2 (info)                         lane 1

A *lane* is a sequence of operations that process order sorts totally. Each process has one lane, plus one for each
operation with an unknown outcome that is not its last.
"""

from collections.abc import Sequence

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import in_time


class ProcessOrder:
    """The process order of operations that did not fail. They are in call order, and identified by list position.

    Consecutive entries with the same index are the steps of one operation, and share a lane.

    Attributes:
        lanes: The positions in each lane.
        lane_of: The lane of each position.
        forks: (before, after) for each lane whose first operation follows an operation in another lane.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self.lanes: list[list[int]] = []
        self.lane_of: list[int] = []
        self.forks: list[tuple[int, int]] = []

        last_index = {operation.process: operation.index for operation in operations}
        lane_numbers: dict[tuple[int, int | None], int] = {}
        last_ok_position: dict[int, int] = {}
        for position, operation in enumerate(in_time(operations)):
            process = operation.process
            has_own_lane = operation.outcome == "info" and operation.index != last_index[process]
            lane = lane_numbers.setdefault((process, operation.index if has_own_lane else None), len(self.lanes))
            if lane == len(self.lanes):
                self.lanes.append([])
                if process in last_ok_position:
                    self.forks.append((last_ok_position[process], position))
            self.lanes[lane].append(position)
            self.lane_of.append(lane)
            if operation.outcome == "ok":
                last_ok_position[process] = position
