"""The default options and the limits that are shown with every database run."""

from splitbrain.systems.system import System

from ...definition.test import Test


def settings_and_limits(system: System, test: Test) -> tuple[tuple[str, str], ...]:
    """The options that the test leaves at their defaults, and the limits of the database's promises."""
    # The first value of each option is its default. The result consists of (label, text) rows.
    settings = [f"{name}={values[0]}" for name, values in system.options.items() if name not in dict(test.options)]
    rows = [("by default", ", ".join(settings))] if settings else []

    limits = filter(None, system.fault_model.note.split("; "))
    for index, limit in enumerate(limits):
        label = "limits" if index == 0 else ""
        rows.append((label, limit))
    return tuple(rows)
