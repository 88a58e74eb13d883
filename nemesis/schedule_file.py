"""Loads handwritten fault schedules, which are JSON lists of faults."""

from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any

import msgspec

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories import files
from splitbrain.support.encoding import decode
from splitbrain.support.units import length_of

from .family import FAMILIES
from .fault import TIME_FIELDS, TRIGGER_TIME_FIELDS, Fault
from .schedule_validation import require_family, validate_schedule
from .selection import NONE, PATTERNS, SWARM


def is_schedule_file(faults: str) -> bool:
    """Return whether a `--faults` value names a schedule file rather than fault types."""
    first = faults.partition(",")[0].partition(".")[0]  # "messages" for "messages.loss,kill".
    families = {name.partition(".")[0] for name in (*FAMILIES, *PATTERNS, SWARM, NONE)}
    # A file that happens to be called `kill` does not hide the fault type.
    return faults.lower().endswith(".json") or (first not in families and Path(faults).is_file())


def load_schedule(path: Path, nodes: Collection[str] | None = None) -> tuple[Fault, ...]:
    """Load a JSON list of objects with the fields of `Fault`. A time without a unit is in nanoseconds.

        [{"family": "partition", "shape": "isolate", "on": "primaries", "at": "500ms", "lasts": "700ms"},
         {"family": "kill", "on": "trigger", "at": {"moment": "role", "type": "primary", "n": 2}, "lasts": "0.3s"}]

    `unit` defaults to the fault's position. An entry with `times` and `every` expands to `times` faults that start
    `every` apart. `nodes` are the names that `on` may use, if they are known. Raises UsageError for an invalid fault.
    """
    try:
        text = decode(files.read(path), path)
    except HistoryError as error:
        raise UsageError(
            f"{path}: cannot be read ({error.reason}); expected a JSON file with a list of faults"
        ) from None
    try:
        entries = msgspec.json.decode(text, type=list[dict[str, Any]])
    except msgspec.DecodeError as error:
        raise UsageError(f"{path}: not a JSON list of faults: {error}") from None
    entries = [_in_nanoseconds(path, position, entry) for position, entry in enumerate(entries)]
    repeated = (
        repetition
        for position, entry in enumerate(entries)
        for repetition in _expand_repetitions(path, position, entry)
    )
    faults = tuple(_parse_fault(path, position, entry) for position, entry in enumerate(repeated))
    validate_schedule(faults, nodes, str(path))
    return faults


def _in_nanoseconds(path: Path, position: int, entry: dict[str, Any]) -> dict[str, Any]:
    """Convert an entry's times to nanoseconds. As in `Fault`, a numbered entry with integer times is unchanged."""
    # `length_of` rejects very small integers as times that lack a unit, but a saved run may contain such times.
    is_recorded = "unit" in entry and not any(isinstance(entry.get(name), str | float) for name in TIME_FIELDS)

    def converted(name: str, raw: Any) -> Any:
        if isinstance(raw, dict) and name in ("at", "until"):
            return {inner: converted(inner, value) for inner, value in raw.items()}
        if name not in (*TIME_FIELDS, *TRIGGER_TIME_FIELDS, "every"):
            return raw
        if type(raw) is int and (is_recorded or raw < 0):  # Validation reports a negative time later.
            return raw
        return length_of(name, raw)

    try:
        return {name: converted(name, raw) for name, raw in entry.items()}
    except UsageError as error:
        raise UsageError(f"{path}: fault {position}: {error}") from None


def _expand_repetitions(path: Path, position: int, entry: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Expand an entry's `times` and `every` into one entry per repetition."""
    times, every = entry.pop("times", None), entry.pop("every", None)
    if times is None and every is None:
        yield entry
        return
    if isinstance(entry.get("at"), dict):
        raise UsageError(
            f"{path}: fault {position}: a fault with a trigger cannot repeat: remove `times` and `every`, and list "
            "the fault several times, each with `follows` or `after` in its trigger"
        )
    if not (isinstance(times, int) and isinstance(every, int) and isinstance(entry.get("at"), int)):
        raise UsageError(f"{path}: fault {position}: `times` must be an integer, and `every` and `at` durations")
    if times < 1 or every < 1 or "unit" in entry:
        raise UsageError(f"{path}: fault {position}: `times` and `every` must be positive, and `unit` omitted")
    for number in range(times):
        yield {**entry, "at": entry["at"] + number * every}


def _parse_fault(path: Path, position: int, entry: dict[str, Any]) -> Fault:
    require_family(str(path), position, entry.get("family"))
    try:
        return msgspec.convert({"unit": position, **entry}, Fault)
    except msgspec.ValidationError as error:
        raise UsageError(f"{path}: fault {position}: {error}") from None
