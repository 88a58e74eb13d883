from array import array
from collections.abc import Callable

# Arguments are positional. See engines/columns.py for columns and engines/meter.py for limits; -1 means no deadline.
# Result arrays are raw bytes with typecode `i`, except that `kind` has typecode `B`.

type Numbers = "array[int]"
# outcome (0 valid, 1 invalid, 2 unknown), way, reason, order, operation, since, states, configurations
type Answer = tuple[int, int, int, bytes, int, int, bytes, int]
# The stop reason. If it is 0, the columns kind, a, b, call and return follow, and the original operation numbers.
type Columns = tuple[int, *tuple[bytes, ...]]

def search_register(
    kind: Numbers,
    a: Numbers,
    b: Numbers,
    call: Numbers,
    return_: Numbers,
    values: int,
    initial: int,
    rules: int,
    way: int,
    patience: int,
    configurations: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> Answer: ...
def sweep(
    kind: Numbers,
    a: Numbers,
    b: Numbers,
    call: Numbers,
    return_: Numbers,
    values: int,
    initial: int,
    counters: Numbers,
    is_relaxed: bool,
    width: int,
    configurations: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> tuple[int, int, int, int, bytes]: ...
def search_table(
    code: Numbers,
    call: Numbers,
    return_: Numbers,
    pure: bytes,
    initial: int,
    step: Callable[[int, int], int],
    rules: int,
    way: int,
    patience: int,
    configurations: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> Answer: ...
def search_cells(
    programs: tuple[Numbers, ...],
    rules: int,
    way: int,
    patience: int,
    configurations: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> Answer: ...
def zones(
    kind: Numbers,
    a: Numbers,
    b: Numbers,
    call: Numbers,
    return_: Numbers,
    values: int,
    initial: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> tuple[int, int, bytes]: ...
def tighten(
    kind: Numbers,
    a: Numbers,
    b: Numbers,
    call: Numbers,
    return_: Numbers,
    values: int,
    initial: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> Columns: ...
def verify(
    kind: Numbers,
    a: Numbers,
    b: Numbers,
    call: Numbers,
    return_: Numbers,
    values: int,
    initial: int,
    order: Numbers,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> tuple[int, int]: ...

# Takes a history's columns, the per-value lookup tables, and the upper bound of `same`. Returns the stop reason or 0,
# whether all operations are well-formed, and the concatenated columns of all registers (registers.hpp).
def registers(
    f: Numbers,
    key: Numbers,
    input: Numbers,
    output: Numbers,
    call: Numbers,
    return_: Numbers,
    outcome: Numbers,
    kind: bytes,
    same: Numbers,
    first: Numbers,
    second: Numbers,
    truth: bytes,
    numbers: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> tuple[int, int, *tuple[bytes, ...]]: ...

# These return the result, and the stop reason or 0.
def verify_cells(
    programs: tuple[Numbers, ...], order: Numbers, seconds: float, bytes_: int, stop: bytearray, /
) -> tuple[int, int]: ...
def reference_search(
    programs: tuple[Numbers, ...], configurations: int, seconds: float, bytes_: int, stop: bytearray, /
) -> tuple[int, int]: ...

# The columns of `Decisions` (keys.hpp), for the keys that were reached within the limits.
def decide_registers(
    kind: Numbers,
    a: Numbers,
    b: Numbers,
    call: Numbers,
    return_: Numbers,
    rows: Numbers,
    ends: Numbers,
    values: Numbers,
    configurations: Numbers,
    rules: int,
    patience: int,
    threads: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> tuple[bytes, ...]: ...
def decide_strings(
    columns: tuple[Numbers, ...],
    values: tuple[object, ...],
    threads: int,
    seconds: float,
    bytes_: int,
    stop: bytearray,
    /,
) -> tuple[bytes, ...]: ...
