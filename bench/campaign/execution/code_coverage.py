"""Records with coverage.py which lines and branches of a system's own code a simulated run reaches."""

import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache, partial
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from coverage import Coverage
from coverage.exceptions import CoverageWarning
from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.systems import system as contract

from ...definition import catalogue
from ...definition.test import Test
from ...runtimes.registry import runtime_kind_for
from ...runtimes.services.machine.modules import SPLITBRAIN_PACKAGE, registered_services
from ...setup.setup import setup_of
from .row import Arcs

BUNDLED_SYSTEMS_DIR: Final = Path(contract.__file__).resolve().parent
ALGORITHMS: Final = ("*/*", "key_value.py", "replicated.py")
SCAFFOLDING: Final = ("*/bugs.py", "*/invariants.py", "*/system.py", "external/*", "running/*", "services/*")
"""Glob patterns in BUNDLED_SYSTEMS_DIR: the systems' own code, and the test scaffolding to omit from it."""
INSTALLED_DIRS: Final = ("site-packages", "dist-packages")


def require_traceable(test: Test) -> None:
    """Raises UsageError unless the servers of the test are Python code that runs in this process."""
    if runtime_kind_for(test).inspect is None or catalogue.is_solution(test.system):
        raise UsageError(
            f"--coverage needs a Python system in simulated mode, but the servers of {test.system} run in other "
            "processes: remove the option"
        )


@contextmanager
def traced(test: Test, arcs: Arcs) -> Iterator[None]:
    """Record in `arcs` the line transitions that the system's own code executes inside this block."""
    include, omit = _patterns(replace(test, seed=0))  # All seeds share one cache entry.
    coverage = Coverage(
        data_file=None, config_file=False, branch=True, concurrency=["greenlet", "thread"], include=include, omit=omit
    )
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", CoverageWarning)  # The report says so if nothing was measured.
        with coverage.collect():
            yield
        data = coverage.get_data()
    arcs.update({file: sorted(taken) for file in sorted(data.measured_files()) if (taken := data.arcs(file))})


@cache
def _patterns(test: Test) -> tuple[list[str], list[str]]:
    """Return the include and omit patterns. A user's system spans the packages of its declaration and its servers."""
    declared = test.system if ":" in test.system else catalogue.system_names()[test.system]  # "module:attribute"
    if declared.startswith(f"{SPLITBRAIN_PACKAGE}."):
        return [f"{BUNDLED_SYSTEMS_DIR}/{pattern}" for pattern in ALGORITHMS], [
            f"{BUNDLED_SYSTEMS_DIR}/{pattern}" for pattern in SCAFFOLDING
        ]
    servers = setup_of(test).deployment.servers
    factories = (factory.func if isinstance(factory, partial) else factory for factory in servers.values())
    modules = {
        declared.partition(":")[0],
        *(getattr(factory, "__module__", SPLITBRAIN_PACKAGE) for factory in factories),
        *registered_services(),
    }
    roots = sorted({root for module in modules for root in _source_roots(module.partition(".")[0])})
    include = [f"{root}/*" if root.is_dir() else str(root) for root in roots]
    return include, [f"{root}/**/{folder}/*" for root in roots for folder in INSTALLED_DIRS]


def _source_roots(package: str) -> tuple[Path, ...]:
    """Return a package's folders. For a single module, return its folder, or only its file if it is installed."""
    spec = None if package in (SPLITBRAIN_PACKAGE, "__main__") else find_spec(package)
    if spec is not None and spec.submodule_search_locations:
        return tuple(Path(folder).resolve() for folder in spec.submodule_search_locations)
    if spec is None or not spec.has_location or spec.origin is None:
        return ()
    file = Path(spec.origin).resolve()
    return (file if file.parent.name in INSTALLED_DIRS else file.parent,)
