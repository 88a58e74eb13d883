"""Formats a test's parameters for display, and the command that reproduces it.

Some tests have fields without an option: `trace` (the steps that `explore` found), `plan` (a complete fault schedule),
`schedule` (handwritten faults) and `requests`. `probe` is the user's command in `splitbrain probe`, which replaces the
faults.
"""

import os
import sys
from pathlib import Path
from typing import Any, Final

from splitbrain.nemesis.schedule_file import is_schedule_file
from splitbrain.nemesis.selection import NONE, SWARM
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.record import EXACT_BUT_FOR_SETS, EXACT_REPLAY, NO_PROMISE, SAME_SEED
from splitbrain.support import shell
from splitbrain.support.units import MILLISECOND, SECOND

from ..definition import arguments
from ..definition.arguments import Option
from ..definition.catalogue import SYSTEMS, TESTS, declared_name, is_simulated_compose_file, workload
from ..definition.dates import SEEDED
from ..definition.defaults import UNCAPPED_OPERATIONS, defaults_of
from ..definition.hosts import PYTHON, Remote
from ..definition.paths import display_path
from ..definition.project import ISOLATED, changes_tests
from ..definition.recorded_walk import walk_length
from ..definition.test import OPTIONS, Test
from ..runtimes.registry import runtime_kind_for
from ..runtimes.runtime import RuntimeLog
lazy from ..definition.user_files import is_installed, module_file

LEADING_OPTIONS: Final = ("bug", "workload", "faults", "mode", "seed")
"""The options that a reader looks for first in a command."""
NO_TRACE: Final = RuntimeLog()
"""The empty default log, for callers that have no run."""


def command(test: Test) -> str:
    """Return the shortest shell command that runs exactly this test.

    If the command line cannot express the test, such as a system defined in a notebook, return a line of Python.
    """
    if (
        test.system.startswith("__main__:")
        or test.trace
        or test.plan
        or test.requests
        or (test.schedule and not is_schedule_file(test.faults))
    ):
        return f"from splitbrain import *; run({test!r})"
    # If the project's configured defaults would change the test, `--isolated` ignores them.
    isolated = (ISOLATED,) if test.probe is None and changes_tests() else ()
    if implied := runtime_kind_for(test).implied_options:  # Only a running cluster has any.
        return shell.join([*_cluster_command(test, implied), *isolated])
    name_and_folder = {name: _importable(name) for name in (test.system, test.workload)}
    folders = os.pathsep.join(dict.fromkeys(folder for _, folder in name_and_folder.values() if folder))
    words = [name_and_folder[word][0] if word in name_and_folder else word for word in (test.system, *_options(test))]
    if test.remote is not None:
        words += _remote_options(test.remote)
    line = shell.join(["splitbrain", "run", *words, *isolated])
    return f"PYTHONPATH={shell.quote(folders)} {line}" if folders else line


def replay_command(directory: Path, name: str = "replay") -> str:
    """Return the command that replays a saved run, or another subcommand that takes a run."""
    return shell.join(["splitbrain", name, display_path(directory)])


def _importable(name: str) -> tuple[str, str]:
    """A system or workload as the command line can find it, and the folder that PYTHONPATH then needs, or "".

    pytest, for example, imports `tests/store.py` as `store`. The command line knows only the working directory.
    """
    if ":" not in name or ".py:" in name:
        return name, ""
    file = module_file(name)
    known = {os.path.realpath(folder) for folder in (".", *os.environ.get("PYTHONPATH", "").split(os.pathsep))}
    if file is None or is_installed(file.path) or os.path.realpath(file.folder) in known:
        return name, ""
    if "/" in file.name:  # a module of a package
        return name, display_path(file.folder)
    return f"{display_path(file.path)}:{name.rpartition(':')[2]}", ""


def _cluster_command(test: Test, implied: tuple[str, ...]) -> list[str]:
    """The command for a cluster that already runs, without the options that the cluster decides."""
    probe = test.probe
    if probe is None:
        return ["splitbrain", "run", test.system, *_options(test, without=implied)]
    return [
        *("splitbrain", "probe", test.system, *_options(test, without=(*implied, "faults"))),
        *("--before", duration(probe.before), "--after", duration(probe.after)),
        *(("--undo", probe.undo) if probe.undo else ()),
        *("--", *probe.command),
    ]


def _options(test: Test, without: tuple[str, ...] = ()) -> list[str]:
    """Return the options that differ from their defaults, such as `["--seed", "1"]`, except the fields `without`."""
    words = []
    defaults = {} if without else _defaults(test)
    for name in dict.fromkeys((*LEADING_OPTIONS, *OPTIONS)):
        option = OPTIONS[name]
        value = getattr(test, name)
        is_chosen = value not in (None, defaults.get(name, option.usual))
        # Fields without `help` are not command-line options, except for the seed.
        if is_chosen and (option.help or name == "seed") and name not in without:
            words += _option_words(option.flags[0] if option.flags else f"--{name.replace('_', '-')}", value, option)
    return words


def _defaults(test: Test) -> dict[str, object]:
    """Return, by field of `Test`, the value at which its option can be left out of the command.

    The system determines the default workload and mode. The other defaults depend on the chosen workload and mode.
    """
    is_compose_file = is_simulated_compose_file(test.system, test.mode)
    system_defaults = {"mode": None, "workload": TESTS} if is_compose_file else defaults_of(test.system)
    explicit_workload = None if test.workload == system_defaults["workload"] else test.workload
    explicit_mode = None if test.mode == system_defaults["mode"] else test.mode
    # An option deleted from these is printed even at its default value, because passing it has an effect.
    defaults = dict(defaults_of(test.system, explicit_workload, explicit_mode, test.options))
    if runtime_kind_for(test).is_deterministic:
        defaults["network"] = "loopback"  # what a database's `auto` stands for there
    if not test.open_ended:
        del defaults["time"]  # Without --time the run could get longer.
    if test.is_timed:  # An explicit --time lifts the limit on operations.
        defaults["operations"] = UNCAPPED_OPERATIONS
    elif test.pins_operations:  # An explicit --operations lifts the time limit.
        del defaults["operations"]
    if test.date != SEEDED:
        del defaults["date"]  # The default date changes every day.
    return {
        **defaults,
        "faults": SWARM,
        "mode": system_defaults["mode"],
        "workload": None if explicit_workload else defaults["workload"],
    }


def _option_words(flag: str, value: Any, option: Option) -> list[str]:
    """An option with its value, as words of a command line."""
    if value is True:
        return [flag]
    if option.convert is arguments.pairs:
        return [word for name, setting in value for word in (flag, f"{name}={setting}")]
    return [flag, duration(value) if option.convert is arguments.duration else str(value)]


def _remote_options(remote: Remote) -> list[str]:
    words = [word for host in remote.hosts for word in ("--host", host)]
    if remote.known_hosts is not None:
        words += ["--known-hosts", remote.known_hosts]
    if remote.identity is not None:
        words += ["--identity", remote.identity]
    if not remote.check:
        words.append("--no-host-key-check")
    if remote.python != PYTHON:
        words += ["--remote-python", remote.python]
    return words


def replay_guarantee(test: Test, trace: RuntimeLog = NO_TRACE, equal: bool | None = None) -> str:
    """Describe how exactly the command reproduces the run, as a phrase that follows "this".

    `equal` is whether a rerun was identical, or None without a rerun. The command line fixes Python's hash seed. A run
    from Python may have had a different one, and so a different set order. No bundled system depends on that.
    """
    kind = runtime_kind_for(test)
    if not kind.is_deterministic:
        return NO_PROMISE
    if trace.forced:
        return "runs it again with the same seed, but not exactly, because a program had to be preempted"
    if trace.unseeded:
        return f"replays it, except for random numbers generated by native code (in {', '.join(trace.unseeded)})"
    if trace.heap_dependent_client:
        return (
            f"runs it again, but perhaps not exactly, because {trace.heap_dependent_client} depends on memory "
            "addresses (use a `Process` client with `env -i`)"
        )
    if equal is None:
        return NO_PROMISE if kind.inspect is None else SAME_SEED  # For external programs, only a rerun can tell.
    if not equal:
        return "runs it again, but a rerun differed, so the system is not deterministic"
    exact = test.system in SYSTEMS or kind.inspect is None or not sys.flags.hash_randomization
    return EXACT_REPLAY if exact else EXACT_BUT_FOR_SETS


def parameter_rows(test: Test, servers: int) -> tuple[tuple[str, str], ...]:
    """Return the test's parameters as (label, value) pairs, in display order."""
    name = declared_name(test.system)
    rows = {"system": test.system if name == test.system else f"{name} ({test.system})"}
    if test.bug is not None:
        rows["bug"] = test.bug

    if ":" in test.workload and (case := workload(test.workload)).script:
        rows["workload"] = f"the case {test.workload.rpartition(':')[2]}, {pluralize(test.clients, 'client')}"
        if case.summary:
            rows["demands"] = case.summary
        faults = "defined by the case"
    else:
        rows["workload"] = _describe_workload(test)
        faults = _describe_faults(test)

    if test.probe:
        rows["command"] = shell.join(test.probe.command)
    elif test.beyond_tolerance and test.faults != NONE:
        rows["faults"] = f"{faults}, beyond the fault model"
    else:
        rows["faults"] = faults

    rows["mode"] = f"{_describe_mode(test)}, {pluralize(servers, 'server')}"
    if test.options:
        rows["options"] = ", ".join(f"{name}={value}" for name, value in test.options)
    if test.upgrade:
        rows["upgrade"] = test.upgrade
    rows["seed"] = str(test.seed)
    return tuple(rows.items())


def _describe_workload(test: Test) -> str:
    clients = pluralize(test.clients, "client")
    keys = pluralize(test.keys, "key")
    if test.plan is not None and test.plan.chooses_faults:
        return f"{test.workload}, {clients} on {keys}"
    return f"{test.workload}, {clients}, {_describe_load(test)} on {keys}"


def _describe_load(test: Test) -> str:
    # Show the rate if time runs out before the operations do. A test that `is_counted` runs all its operations.
    if test.rate is not None and test.operations > test.rate * test.time / SECOND and not test.is_counted:
        rate = f"{pluralize(test.rate, 'operation')} per second"
        return rate if test.probe else f"{rate} for {duration(test.time)}"
    if test.operations == UNCAPPED_OPERATIONS:
        return f"operations for {duration(test.time)}"
    count = sum(request.at is not None for request in test.requests) if test.trace else test.operations
    return pluralize(count, "operation")


def _describe_faults(test: Test) -> str:
    if test.trace:
        return f"from a trace of {pluralize(len(test.trace), 'step')}"
    plan = test.plan
    if plan and plan.has_walk:
        return f"a walk of {pluralize(walk_length(plan), 'step')}"
    if plan and plan.aim:
        return "crash-point injection"
    has_inline_schedule = test.schedule and not is_schedule_file(test.faults)
    faults = pluralize(len(test.schedule), "scheduled fault") if has_inline_schedule else test.faults
    if plan and plan.stalls:
        return f"{faults}, with thread suspension" if plan.faults else "thread suspension"
    return faults


def _describe_mode(test: Test) -> str:
    text = test.mode
    if test.network != "loopback":
        text += f" in {test.network}" if test.remote is None else f" with {test.network}"
    if test.remote is not None:
        text += f", {pluralize(len(test.remote.hosts), 'host')}"
    return text


def duration(nanoseconds: int) -> str:
    """A length of time as the command line takes it: `20s`, `500ms`, `7ns`."""
    for unit, size in (("s", SECOND), ("ms", MILLISECOND), ("us", 1000)):
        if nanoseconds % size == 0:
            return f"{nanoseconds // size}{unit}"
    return f"{nanoseconds}ns"
