"""Measures one checker on one history: `python -m checker_suite.cell '{"contender": …}'`.

Prints a JSON line at the start and the end of each round, with the current CPU time as `at`. The parent process takes
the best round, and kills this process if a round takes too long.
"""

import gc
import json
import pickle
import resource
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from splitbrain.bench.checking.files.check_history import CheckOptions, check_history
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.linearizability.engines.columns import RegisterColumns
from splitbrain.checkers.linearizability.engines.meter import Limits
from splitbrain.checkers.models import infer
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.store import load

from . import rivals

MIN_ROUNDS, MIN_SECONDS, MAX_SECONDS = 3, 0.5, 10.0
"""Rounds continue until both minimums or the maximum are reached. The times include garbage collection."""

Check = Callable[[], bool | None]
"""Whether a history is linearizable; None for unknown."""


def main(request: dict[str, Any]) -> None:
    """`request` has the keys `contender`, `input_kind`, `path`, `megabytes` (the memory limit) and `quick`."""
    limit_bytes = request["megabytes"] << 20
    resource.setrlimit(resource.RLIMIT_AS, (limit_bytes, limit_bytes))
    try:
        check = prepared(request["contender"], request["input_kind"], request["path"])
        first, rounds, spent = time.process_time(), 0, 0.0
        while spent < MAX_SECONDS and (rounds < MIN_ROUNDS or spent < MIN_SECONDS):
            gc.collect()
            start = time.process_time()
            _emit(at=start)
            valid = check()
            end = time.process_time()
            _emit(at=end, seconds=end - start, megabytes=_peak_megabytes(), valid=valid)
            rounds, spent = rounds + 1, end - first
            if request["quick"] and spent > MIN_SECONDS / 5:
                break
    except MemoryError:
        _emit(at=time.process_time(), out_of_memory=True)


def _peak_megabytes() -> float:
    """Read the peak from /proc, because `getrusage` would include the memory of the parent process."""
    status = Path("/proc/self/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024


def _emit(**fields: float | bool | None) -> None:
    sys.stdout.write(json.dumps(fields) + "\n")
    sys.stdout.flush()


def prepared(contender: str, input_kind: str, path: str) -> Check:
    """Load the input in the contender's form, and return the check to be timed."""
    rival = contender == "porcupine-py"
    if input_kind == "file":
        return (lambda: rivals.prepared_history(load(path))()) if rival else (lambda: check_file(path))
    if input_kind == "history":
        history = load(path)
        return rivals.prepared_history(history) if rival else lambda: check_operations(history)
    with Path(path).open("rb") as file:
        data = pickle.load(file)
    return rivals.prepared_columns(data) if rival else lambda: check_columns(data)


def check_columns(keys: Sequence[RegisterColumns]) -> bool | None:
    """Check each key, and verify its linearization."""
    limits = Limits(configurations=Budget().configurations)
    for columns in keys:
        result, checked_columns = kernel.zones(columns, limits), columns
        if result is None:
            checked_columns, _ = kernel.tightened(columns)
            result = kernel.search(checked_columns, limits)
        if not result.valid:
            return result.valid
        if not kernel.is_linearization(checked_columns, result.order):
            raise AssertionError("the witness is not a linearization")
    return True


def check_operations(history: History) -> bool | None:
    """Run the whole checker, including the search for a counterexample."""
    verdict = linearizable(infer(history)).check(history, Budget(seconds=None))
    return {Validity.VALID: True, Validity.INVALID: False}.get(verdict.validity)


def check_file(path: str) -> bool | None:
    """Read and check a file, as `splitbrain check` does."""
    *_, checked = check_history(path, CheckOptions(), Budget(seconds=None))
    (verdict,) = checked.verdicts
    return {Validity.VALID: True, Validity.INVALID: False}.get(verdict.validity)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
