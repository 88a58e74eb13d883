"""Lists the public API of the importable Splitbrain. For a release, store the output in `tests/released/api/`.

Each line has a name and its features: the members of a class or module, the parameters of a function, or the flags of
a command. `0:test` is the first positional parameter, `test` is a keyword, and `test=` has a default.
"""

import importlib
import inspect
import re
import sys
from contextlib import suppress
from enum import EnumType

import click

import splitbrain
from splitbrain.bench.cli.commands import cli

PACKAGES = ("checkers.porcupine", "checkers.models", "checkers.transactions", "bench.runtimes.shims")
DOCUMENTED = {
    "bench.labs.lab": "Part case",
    "bench.labs.scenario": "Scenario",
    "checkers.consistency.grading": "grade lines",
    "checkers.consistency.sequential": "sequential",
    "checkers.consistency.sessions": "sessions",
    "checkers.consistency.staleness": "staleness",
    "checkers.data_types.counters": "counter",
    "checkers.data_types.locks": "lock",
    "checkers.data_types.queues": "total_queue",
    "checkers.data_types.sets": "set_full",
    "checkers.data_types.unique_ids": "unique_ids",
    "checkers.linearizability": "linearizable",
    "checkers.signatures": "",
    "checkers.streams.watches": "watches",
    "histories.store": "save",
    "systems.external.watches.watcher": "Feed Watcher",
}


def listing():
    api = dict(_module("splitbrain", splitbrain.__all__))
    for path in (*PACKAGES, *DOCUMENTED):
        module = importlib.import_module(f"splitbrain.{path}")
        names = DOCUMENTED[path].split() if path in DOCUMENTED else getattr(module, "__all__", ())
        api.update(_module(f"splitbrain.{path}", names))
    api.update(_command("$ splitbrain", cli))
    return api


def parse(text):
    lines = (line.partition(" |") for line in text.splitlines())
    return {name: set(features.split()) for name, _, features in lines}


def _module(path, names):
    module = importlib.import_module(path)
    present = {name for name in names if hasattr(module, name)}
    yield path, present
    for name in present:
        value = getattr(module, name)
        yield from _signature(f"{path}.{name}", value)
        if inspect.isclass(value):
            yield from _class(f"{path}.{name}", value)


def _class(path, cls):
    members = set()
    for base in cls.__mro__:
        if base.__module__.startswith("splitbrain"):
            members.update(vars(base), inspect.get_annotations(base))
            with suppress(OSError, TypeError):  # A generated constructor has no source.
                members.update(re.findall(r"self\.(\w+)", inspect.getsource(base.__init__)))
    public = {name for name in members if not name.startswith("_")}
    yield path, public
    for name in public:
        yield from _signature(f"{path}.{name}", getattr(cls, name, None))


def _signature(path, value):
    try:
        parameters = _parameters(value)
    except TypeError, ValueError:
        return
    features = set()
    for index, parameter in enumerate(parameters):
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            features.add("*" if parameter.kind is parameter.VAR_POSITIONAL else "**")
        elif parameter.kind is not parameter.POSITIONAL_ONLY and not re.fullmatch(r"self|_.*", parameter.name):
            features.add(parameter.name)
            if parameter.kind is parameter.POSITIONAL_OR_KEYWORD:
                features.add(f"{index}:{parameter.name}")
            if parameter.default is not parameter.empty:
                features.add(f"{parameter.name}=")
    yield f"{path}()", features


def _parameters(value):
    if isinstance(value, EnumType):  # Its signature is abbreviated to `*values`.
        value = type(value).__call__.__get__(value)
    return inspect.signature(value).parameters.values()


def _command(path, command):
    options = [each for each in command.params if isinstance(each, click.Option)]
    yield path, {flag for option in options for flag in (*option.opts, *option.secondary_opts)}
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from _command(f"{path} {name}", command.get_command(context, name))


if __name__ == "__main__":
    for name, features in sorted(listing().items()):
        sys.stdout.write(" ".join([name, "|", *sorted(features)]) + "\n")
