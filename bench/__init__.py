"""Runs tests: deploys a system, drives clients and faults, checks the history and writes the report."""

from splitbrain.compat.module_aliases import alias_modules

_MOVED = {
    "worlds": "runtimes",
    "worlds.shims": "runtimes.shims",
    # Editable installations keep the entry point of the pytest plugin until they are reinstalled.
    "suites": "testing",
    "suites.pytest_plugin": "testing.pytest_plugin",
}
alias_modules({f"{__name__}.{old}": f"{__name__}.{new}" for old, new in _MOVED.items()})
