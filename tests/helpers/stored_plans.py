"""Failing runs whose plans are stored, so that they stay the same whatever the planner draws.

    python tests/helpers/stored_plans.py [NAME...]

records these entries of stored_plans.json again; without names, all entries that no longer fail. That is needed after a
change of a system or of the simulator. From the entry's seed on, it searches for a run that is found by `found_by`, and
stores the faults that the failure needs. To add an entry, write its `test` and `found_by`, and run the command.

An entry with the name `SYSTEM/BUG` is for a planted bug that is too rare for a quick search (tests/quality).
"""

import atexit
import json
import shutil
import sys
from functools import cache
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import msgspec
from msgspec.inspect import type_info
from msgspec.structs import replace
from seed_search import first

from splitbrain import Fault, RunResult, Test, run
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.model.failure import cause

FILE = Path(__file__).with_suffix(".json")
SEEDS = 5000


class Entry(msgspec.Struct, frozen=True):
    """The arguments of a `Test`, the checker or invariant that finds its failure, and its plan."""

    test: dict[str, Any]
    found_by: str
    planted: str = ""
    """A bug of benchmarks/detection/planted_bugs.py, whose service is the system."""
    whole: bool = False
    """Whether the plan also keeps the faults that the failure does not need."""
    plan: Plan | None = None


ENTRIES = msgspec.json.decode(FILE.read_bytes(), type=dict[str, Entry])


def stored(name: str, **changes: object) -> Test:
    """The test of this entry, with its plan."""
    entry = ENTRIES[name]
    assert entry.plan is not None, f"{name} has no plan yet: tests/helpers/stored_plans.py records it"
    return _test(entry, plan=entry.plan, **changes)


def main(names: list[str]) -> None:
    """Record the entries, and write the file after each."""
    for name in names or [name for name in ENTRIES if not _still_fails(name)]:
        ENTRIES[name] = _recorded(ENTRIES[name])
        FILE.write_text("{\n" + ",\n".join(map(_lines, sorted(ENTRIES))) + "\n}\n")


def _test(entry: Entry, **changes: object) -> Test:
    system = {"system": _planted(entry.planted)} if entry.planted else {}
    return Test(**entry.test | system | changes)


@cache
def _planted(name: str) -> str:
    from planted_bugs import planted_bugs

    folder = mkdtemp()
    atexit.register(shutil.rmtree, folder)
    return str(next(bug for bug in planted_bugs() if bug.name == name).plant(Path(folder)))


def _still_fails(name: str) -> bool:
    return ENTRIES[name].plan is not None and ENTRIES[name].found_by in run(stored(name)).found_by


def _recorded(entry: Entry) -> Entry:
    start = entry.test.get("seed", 0)
    tests = (_test(entry, seed=seed) for seed in range(start, start + SEEDS))
    found = first(tests, lambda result: entry.found_by in result.found_by)
    return replace(
        entry, test=entry.test | {"seed": found.test.seed}, plan=found.plan if entry.whole else _minimized_plan(found)
    )


def _minimized_plan(found: RunResult) -> Plan:
    """The plan without the faults that the failure does not need. It tries halves, then quarters, and so on."""

    def fails_alike(plan: Plan) -> bool:
        result = run(replace(found.test, plan=plan))
        return (result.found_by, cause(result)) == (found.found_by, cause(found))

    plan, size = found.plan, len(found.plan.faults) + 1
    while size := min(size, len(plan.faults) + 1) // 2:
        for end in range(len(plan.faults), 0, -size):
            smaller = replace(
                plan, faults=_without_dangling_faults(plan.faults[: max(0, end - size)] + plan.faults[end:])
            )
            if smaller != plan and fails_alike(smaller):
                plan = smaller
    return plan


def _without_dangling_faults(faults: tuple[Fault, ...]) -> tuple[Fault, ...]:
    """The faults without those that refer to one that is missing."""
    units = {fault.unit for fault in faults}
    left = tuple(fault for fault in faults if units >= fault.refers_to)
    return faults if left == faults else _without_dangling_faults(left)


def _lines(name: str) -> str:
    """The entry as JSON, with a line for each fault."""
    text = json.dumps(_without_defaults(ENTRIES[name]))
    return f"  {json.dumps(name)}: " + text.replace('{"unit"', '\n    {"unit"').replace(" \n", "\n")


def _without_defaults(value: Any) -> Any:
    if isinstance(value, tuple):
        return [_without_defaults(each) for each in value]
    if isinstance(value, dict | str | int | float | None):
        return value
    given = ((field, getattr(value, field.name)) for field in type_info(type(value)).fields)
    return {field.encode_name: _without_defaults(each) for field, each in given if each != field.default}


if __name__ == "__main__":
    sys.path.append(str(FILE.parents[2] / "benchmarks" / "detection"))
    main(sys.argv[1:])
