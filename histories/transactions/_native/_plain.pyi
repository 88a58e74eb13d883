from typing import Any

# Each function returns None if the text is not plain, and otherwise these arrays as bytes:
# - the columns of columns.Transactions from `process` to `odd`
# - the text offsets of each transaction's steps, each key's name, each list's elements, and the register values
# - a nested tuple with the times, nodes, errors, inputs and outputs (see binding.cpp)
def read_ours(data: bytes, begin: int, /) -> tuple[Any, ...] | None: ...
def read_edn(data: bytes, begin: int, /) -> tuple[Any, ...] | None: ...
def read_json(data: bytes, begin: int, /) -> tuple[Any, ...] | None: ...

# The same for the step lists at the offsets `starts` (type `q`), which must repeat those at `requests` (`q`), with
# `outcomes` (`B`), stored in this `order` of transactions (`i`). The result has no processes, event positions or times.
def read_step_lists(
    text: bytes, starts: bytes, requests: bytes, outcomes: bytes, order: bytes, /
) -> tuple[Any, ...] | None: ...
