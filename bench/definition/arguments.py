"""Declares test options, and converts their arguments to fields of `Test`.

Python callers may pass objects such as a `System` instead of names. The command line and campaign files pass strings.
"""

import os
import sys
from collections.abc import Callable, Iterable, Mapping, Set
from operator import index
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.histories.argument_errors import argument_error
from splitbrain.nemesis.fault import UNNUMBERED, Fault
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.selection import PLANNER
from splitbrain.reports.formatting.text import encodable, printable
from splitbrain.support.units import length_of
from splitbrain.systems.running.names import public
from splitbrain.systems.system import Bug, System

from .catalogue import OWN, WORKLOADS
from .explicit_requests import chosen
from .generators import Request
from .hosts import Remote
from .mode_names import world_of
from .moves import parse
from .probe import Probe
from .workload import Workload


class Option(Struct, frozen=True):
    """Declares a field of `Test` for the Python API, the command line, campaign files and printed commands.

    `convert(name, value)` returns the field's value or raises UsageError. Only options with `help` appear on the
    command line. `flags` overrides their names there, and `choices` lists the allowed values. Descriptions of a test
    omit an option that has its `usual` value.
    """

    convert: Callable[[str, Any], Any]
    help: str = ""
    metavar: str | None = None
    flags: tuple[str, ...] = ()
    choices: tuple[str, ...] = ()
    usual: object = None


def unchanged(_: str, given: Any) -> Any:
    """Accept any value. Used for names that are validated when the test runs."""
    return given


def mode(_: str, given: Any) -> str:
    return world_of(given)


def system_name(_: str, given: object) -> str:
    if isinstance(given, str):
        return public(given)
    if isinstance(given, System):
        return _place_of(given, "system")
    raise argument_error("system must be a name such as 'raft', 'module:attribute' or a splitbrain.System", given)


def workload_name(_: str, given: object) -> str | None:
    if given is None or isinstance(given, str):
        return given
    if isinstance(given, Workload):
        return _place_of(given, "workload")
    raise argument_error("workload must be a name such as 'kv', 'module:attribute' or a splitbrain.Workload", given)


def _place_of(target: System | Workload, what: str) -> str:
    """Return the name or `module:attribute` of a system or workload, since a test holds only plain data."""
    cached = _places.get(id(target), ":")
    module_name, _, attribute = cached.partition(":")
    if getattr(sys.modules.get(module_name), attribute, None) is target:
        return cached
    modules = [(name, module) for name, module in [*sys.modules.items()] if module is not None]
    references = [
        f"{name}:{attribute}"
        for name, module in modules
        for attribute, value in [*getattr(module, "__dict__", {}).items()]
        if value is target
    ]
    bundled = {reference: name for name, reference in {**OWN, **WORKLOADS}.items()}
    named = [bundled[reference] for reference in references if reference in bundled]
    imported = sorted(references, key=lambda reference: reference.startswith("__main__:"))
    best = next(iter((*named, *imported)), None)
    if best is None:
        raise UsageError(f"the {what} {target.name} cannot be imported: assign it to a module-level variable")
    _places[id(target)] = best
    return best


_places: Final[dict[int, str]] = {}
"""Caches references by object `id`. Searching all modules takes a tenth of a short test's time."""


def bug_name(_: str, given: object) -> str | None:
    if given is None or isinstance(given, str):
        return given
    if isinstance(given, Bug):
        return given.name
    raise argument_error("bug must be a name from `splitbrain list bugs`", given)


def upgrade(name: str, given: object) -> str:
    if not isinstance(given, str):
        raise argument_error(f"{name} must be a string with two programs, as in '/opt/old/etcd:/opt/new/etcd'", given)
    return _text(name, given)


def file_patterns(name: str, given: object) -> str:
    """Join patterns with commas. Absolute paths become relative, so that they also work in a bundle."""
    patterns = given.split(",") if isinstance(given, str) else [given] if isinstance(given, os.PathLike) else given
    if not isinstance(patterns, list | tuple) or not all(isinstance(each, str | os.PathLike) for each in patterns):
        raise argument_error(
            f"{name} must be a list of files, folders or patterns, as in ['kv.conf', 'lib/*.so']", given
        )
    return ",".join(os.path.relpath(each) if os.path.isabs(each) else os.fspath(each) for each in patterns)


def fault_names(name: str, given: object) -> str:
    if isinstance(given, str | os.PathLike):
        return _text(name, os.fspath(given))
    if isinstance(given, list | tuple | Set) and all(isinstance(each, str) for each in given):
        return ",".join(sorted(given) if isinstance(given, Set) else given) or "none"
    raise argument_error(
        "faults must be 'swarm', 'none', a list of fault names or splitbrain.Fault objects, or a file", given
    )


def is_plan(given: object) -> bool:
    """Return whether `faults` was passed as Fault objects instead of names."""
    return any(isinstance(each, Fault) for each in (given if isinstance(given, list | tuple) else (given,)))


def schedule(_: str, given: object) -> tuple[Fault, ...]:
    """Validate faults, and use the position as the `unit` of each fault that has none."""
    if isinstance(given, str | os.PathLike):
        raise UsageError(f"schedule must be a list of splitbrain.Fault: to load a file, pass faults={given!r}")
    faults = tuple(given) if isinstance(given, Iterable) and not isinstance(given, Mapping) else (given,)
    for fault in faults:
        if not isinstance(fault, Fault):
            raise argument_error("schedule must be a list of splitbrain.Fault", fault)
    return tuple(replace(each, unit=at) if each.unit == UNNUMBERED else each for at, each in enumerate(faults))


def pairs(name: str, given: object) -> tuple[tuple[str, str], ...]:
    """Convert a mapping, pairs, or strings such as `reads=serializable` to (name, value) pairs."""
    if isinstance(given, Mapping):
        return tuple(sorted((_text(name, str(key)), _text(name, str(value))) for key, value in given.items()))
    each: Any = (given,) if isinstance(given, str) or not isinstance(given, Iterable) else given
    pairs = [tuple(one.split("=", 1)) if isinstance(one, str) else tuple(one) for one in each]
    if any(len(pair) != 2 for pair in pairs):
        raise UsageError(f"options and binaries must be name-value pairs, as in {{'name': 'value'}}, not {given!r}")
    return tuple((_text(name, str(key)), _text(name, str(value))) for key, value in pairs)


def _text(name: str, text: str) -> str:
    """Reject text that cannot be stored as UTF-8, as is possible with file names."""
    if encodable(text) != text:
        raise UsageError(f"{name}: {printable(text)} is not UTF-8 text, so the test cannot be stored: rename the file")
    return text


def requests(_: str, given: object) -> tuple[Request, ...]:
    """Convert Request objects or their JSON form."""
    each = given if isinstance(given, Iterable) and not isinstance(given, str | Mapping) else (given,)
    return tuple(chosen(position, request) for position, request in enumerate(each))


def trace(_: str, given: object) -> tuple[str, ...]:
    """Validate and normalize a trace, with one string per move."""
    if isinstance(given, str) or not isinstance(given, Iterable):
        raise argument_error("trace must be a list of strings, as written by `splitbrain explore --emit-test`", given)
    return tuple(map(str, parse(given)))


def remote(_: str, given: object) -> Remote | None:
    if given is None or isinstance(given, Remote):
        return given
    hosts = (given,) if isinstance(given, str) else given
    if isinstance(hosts, list | tuple) and all(isinstance(host, str) for host in hosts):
        return Remote(hosts=tuple(hosts))
    raise argument_error("remote must be a list of hosts, as in ['user@host:22']", given)


def probe(_: str, given: object) -> Probe | None:
    if given is None or isinstance(given, Probe):
        return given
    raise argument_error("probe is set by the command `splitbrain probe`", given)


def plan(_: str, given: object) -> Plan | None:
    if given is None or isinstance(given, Plan):
        return given
    raise argument_error("plan must be the `plan` of an earlier result; pass a list of faults as `faults`", given)


def flag(name: str, given: object) -> bool:
    if given in (True, False):
        return bool(given)
    raise argument_error(f"{name} must be True or False", given)


def count(name: str, given: Any) -> int:
    """A whole number, at least 1."""
    return _number(name, given, 1)


def seed(name: str, given: Any) -> int:
    """A whole number, at least 0."""
    return _number(name, given, 0)


def planner(name: str, given: Any) -> int:
    """Validate a planner version against the latest that this release supports."""
    version = _number(name, given, 1)
    if version > PLANNER:
        raise UsageError(f"{name} is {version}, but the latest version here is {PLANNER}: use a newer Splitbrain")
    return version


def duration(name: str, given: object) -> int:
    """Nanoseconds, more than 0."""
    length = length_of(name, given)
    if not length:
        raise UsageError(f'{name} is 0: expected a positive duration, such as "3s"')
    return length


def _number(name: str, value: Any, minimum: int) -> int:
    if isinstance(value, float) and value.is_integer() and value >= 1e4:  # as in operations=1e6
        value = int(value)
    try:
        if isinstance(value, bool):
            raise TypeError
        number = index(value)  # numpy's integers are integers too
    except TypeError:
        raise UsageError(f"{name} is {value!r}: expected an integer") from None
    if number < minimum:
        raise UsageError(f"{name} is {number}: expected at least {minimum}")
    return number
