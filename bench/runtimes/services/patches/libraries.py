"""Makes a simulated node's imports deterministic, and patches libraries whose native code would use the real network.

If three servers run `import store, aiohttp`, each gets its own copy of `store`, the user's module, as separate
processes would. All share the library `aiohttp`. The Antithesis SDK is an exception: it keeps per-process state, so
each node has a copy.

After an import, `number_objects` and `number_library` give the module's objects sequential hashes instead of
address-based ones, so that the order of sets is deterministic (machine/hashes.py).
"""

import asyncio
import builtins
from importlib import import_module
from importlib.machinery import SourceFileLoader
from random import Random
from types import ModuleType
from typing import Any, Final

from ..machine.hashes import PROGRAM_MARKER, number_library, number_objects
from ..machine.interpreter import bench_interpreter
from ..machine.machine import Machine, outside
from ..machine.modules import SDK_PACKAGE, code_of, is_shared
from ..machine.unsupported import rejecting
from .sqlite import SQLITE

REAL_IMPORT: Final = builtins.__import__
REAL_GET_CODE: Final = SourceFileLoader.get_code
REAL_EXEC_MODULE: Final = SourceFileLoader.exec_module
REJECT_GRPC: Final = rejecting("grpcio with its native sockets", "use grpclib, or --mode real")

LIBRARIES: Final[dict[str, dict[str, Any]]] = {
    "uvloop": {
        "run": lambda machine, main, **options: asyncio.run(main, debug=options.get("debug")),
        "new_event_loop": lambda machine: asyncio.SelectorEventLoop(),
        "Loop.__init__": rejecting("uvloop.Loop", "call `uvloop.new_event_loop`, which returns asyncio's loop here"),
    },
    "grpc": dict.fromkeys(("server", "insecure_channel", "secure_channel"), REJECT_GRPC),
    "grpc.aio": dict.fromkeys(("server", "insecure_channel", "secure_channel"), REJECT_GRPC),
    "zmq": {"Socket.__init__": rejecting("ZeroMQ with its native sockets", "use --mode real")},
}
"""Replacements for functions and methods by module. They are installed once the module is loaded."""


def _import(
    machine: Machine, name: str, globals: Any = None, locals: Any = None, fromlist: Any = (), level: int = 0
) -> Any:
    if not level:  # an absolute import
        machine.imports.add(name)
    # A shared library imports the SDK. It must not get this node's copy.
    if (
        machine.is_importing_library
        and _is_sdk_module(name)
        and not _is_sdk_module((globals or {}).get("__name__", ""))
    ):
        return _import_as_bench(machine, name, fromlist)
    module = REAL_IMPORT(name, globals, locals, fromlist, level)
    if not level and not machine.is_importing_library:
        number_library(name)
    return module


def _is_sdk_module(module: str) -> bool:
    return module.partition(".")[0] == SDK_PACKAGE


def _import_as_bench(machine: Machine, name: str, fromlist: Any) -> Any:
    """Import outside the node. A library outlives the node that loads it, so must not keep that node's modules."""
    with outside():
        bench_interpreter.activate()
        try:
            return REAL_IMPORT(name, fromlist=fromlist)
        finally:
            machine.interpreter.activate()


def execute(machine: Machine, loader: Any, module: ModuleType) -> None:
    """Run the code of a module that a node imports."""
    is_sdk = _is_sdk_module(module.__name__)
    if not is_shared(module) and not is_sdk:  # one of the program's own modules
        vars(module)[PROGRAM_MARKER] = True
        REAL_EXEC_MODULE(loader, module)
        number_objects(module)
        return
    if module.__name__ == "sqlite3.dbapi2":  # SQLite was not loaded when the run began, so it is still unpatched.
        import_module("_sqlite3")
        SQLITE.install()

    # Only the first run of a process imports a library, and that run must not differ from later ones. So the import
    # gets temporary random generators, hash counters and import records, and leaves the node's untouched.
    saved = machine.random, machine.generator, machine.hash_counts, machine.imports, machine.is_importing_library
    machine.random = machine.generator = Random(module.__name__)
    machine.hash_counts = {}
    machine.imports = set()
    machine.is_importing_library = True
    try:
        REAL_EXEC_MODULE(loader, module)
    finally:
        machine.random, machine.generator, machine.hash_counts, machine.imports, machine.is_importing_library = saved
    if not machine.is_importing_library and not is_sdk:  # The outermost library import has finished.
        number_library(module.__name__, grown=True)


FUNCTIONS: Final[dict[ModuleType, dict[str, Any]]] = {builtins: {"__import__": _import}}

METHODS: Final[dict[tuple[Any, str], Any]] = {
    (SourceFileLoader, "get_code"): lambda machine, loader, name: code_of(REAL_GET_CODE, loader, name),
}
