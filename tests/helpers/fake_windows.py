"""Runs commands as on a system that is not Linux: with only the modules and attributes that Windows has.

    python tests/helpers/fake_windows.py 'list systems' 'demo'

Prints the exit code of each after what it printed. The standard library itself keeps what it needs here.
"""

import asyncio  # noqa: F401 (what is imported before the attributes go keeps what it took of them)
import ctypes  # noqa: F401
import json
import os
import shutil  # noqa: F401
import subprocess  # noqa: F401
import sys
import sysconfig
import types
from importlib import import_module
from pathlib import Path

ALLOWLIST = Path(__file__).with_name("windows_names.json")
"""The standard library of CPython 3.12 on Windows: its public modules, and the attributes of the platform modules."""
NEWER_MODULES = ("annotationlib", "compression")


def refuse_link(*arguments: object, **options: object) -> None:
    raise OSError("a required privilege is not held by the client")


def hide_modules(allowed: list[str]) -> None:
    """`posix` stays, because the import system needs it."""
    public = {name for name in sys.stdlib_module_names if not name.startswith("_")}
    sys.modules.update(dict.fromkeys(public - {*allowed, *NEWER_MODULES, "posix"}))  # type: ignore[arg-type]


def hide_attributes(module: types.ModuleType, allowed: list[str]) -> None:
    """The modules of the standard library that are loaded get a complete copy, because they still run on Linux."""
    complete = types.ModuleType(module.__name__)
    vars(complete).update(vars(module))
    for name, user in list(sys.modules.items()):
        if name.partition(".")[0] in sys.stdlib_module_names and getattr(user, module.__name__, None) is module:
            setattr(user, module.__name__, complete)
    for name in vars(complete).keys() - allowed:
        if not name.startswith("_"):
            delattr(module, name)


def main(commands: list[str]) -> None:
    """Take them away, then run each command."""
    sysconfig.get_config_vars()  # kept from now on: it asks for files that only the real platform has
    os.symlink = refuse_link
    allowed = json.loads(ALLOWLIST.read_text())
    hide_modules(allowed["modules"].split())
    for name, attributes in allowed["attributes"].items():
        hide_attributes(import_module(name), attributes.split())
    sys.platform = "darwin"
    run = import_module("splitbrain.bench.cli.main").run
    for command in commands:
        print(f"exit {run(command.split())}")  # noqa: T201


if __name__ == "__main__":
    main(sys.argv[1:])
