"""Formats the `Tolerance` that a user should declare.

It is always complete, because a `Tolerance` with only one field would replace the default, and so turn off all kills.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, replace
from typing import Final

from splitbrain.nemesis.family import FILE_ERRORS, type_of
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.systems.system import FaultModel, System, Tolerance
from splitbrain.systems.traits import has_verified_declaration

from ...definition import catalogue
from ...definition.test import Test
from ...setup.setup import Setup
from .run_metrics import RunMetrics

EXCLUSIONS: Final[Sequence[tuple[Sequence[str], str, Mapping[str, object]]]] = (
    (FILE_ERRORS, "disk errors", {"disk_errors": False}),
    (["clock.jump"], "clock jumps", {"jump": 0, "clock_jumps": False}),
    (["power"], "power failures", {"power": 0}),
    (["kill"], "kills", {"kill": 0, "power": 0, "disk_errors": False}),
)
"""The fault types that systems often do not promise to survive, the most demanding first, and the excluding fields."""


def declaration_with(setup: Setup, only: Collection[str] = (), /, **changes: object) -> str:
    """Return the system's declaration with changed fields, as in `tolerance=Tolerance(kill=1, disk_errors=True)`.

    Of several groups, it lists `only` these, or those that leave such a field undeclared, or those that would change.
    """
    fields = {group: asdict(each) for group, each in _declared_tolerances(setup).items()}
    if len(fields) == 1 and setup.declared.database is not None:  # `store()` and `external()` have this keyword.
        return f"tolerance={_call(next(iter(fields.values())), changes)}"
    undeclared = [group for group, each in fields.items() if any(each[name] is None for name in changes)]
    changed = [group for group, each in fields.items() if each | changes != each]
    return ", ".join(f'"{group}": {_call(fields[group], changes)}' for group in only or undeclared or changed or fields)


def enabling_advice(run: RunMetrics, fault: Fault) -> str:
    """Name the declaration that allows a refused fault. Return "" if it is allowed, or the user has none to edit."""
    setup, groups, fault_type = run.setup, run.groups, type_of(fault.family)
    if not _is_editable(setup.test, setup.system):
        return ""
    model = replace(setup.fault_model, groups=_declared_tolerances(setup))
    named = [name for name in map(str.strip, fault.on.split(",")) if name in groups]
    tolerances = [model.tolerance(groups[name]) for name in named or groups]
    if any(fault_type.is_tolerated(tolerance, model) for tolerance in tolerances):
        return ""
    missing = {field: least for field, least in fault_type.enabled_by if not getattr(tolerances[0], field)}
    return f"to allow {fault.family}, declare `{declaration_with(setup, **missing)}`" if missing else ""


def excluding_advice(setup: Setup, required: Iterable[Effect]) -> str:
    """Name the declaration that excludes one of a failure's required faults, unless the user has asked for them."""
    system, group_of = setup.system, setup.groups
    if system.database is None or not _is_editable(setup.test, system):
        return ""
    model, faults = system.fault_model, [effect for effect in required if effect.count]
    for excluded, label, changes in EXCLUSIONS:
        targets = (target for effect in faults if effect.family in excluded for target in effect.targets)
        groups = sorted({group_of[target] for target in targets if target in group_of})
        if groups := [group for group in groups if _is_undeclared(model, group, changes)]:
            declaration = declaration_with(setup, groups, **changes)
            return f"If the system does not promise to survive {label}, declare `{declaration}`"
    return ""


def _declared_tolerances(setup: Setup) -> Mapping[str, Tolerance]:
    """A mode may have narrowed the tolerances of the run."""
    return setup.declared.fault_model.among(setup.groups).groups


def _is_undeclared(model: FaultModel, group: str, fields: Iterable[str]) -> bool:
    return group in model.default_groups or any(getattr(model.tolerance(group), field) is None for field in fields)


def _is_editable(test: Test, system: System) -> bool:
    """Whether the user has a `Tolerance` to edit, and the test obeys it."""
    if catalogue.bundled(test.system) or test.beyond_tolerance or has_verified_declaration(system) or system.cluster:
        return False
    return not catalogue.is_simulated_compose_file(test.system, test.mode)


def _call(fields: Mapping[str, object], changes: Mapping[str, object]) -> str:
    defaults = asdict(Tolerance())
    kept = {name: value for name, value in fields.items() if value != defaults[name] and name not in changes}
    return f"Tolerance({', '.join(f'{name}={value}' for name, value in {**kept, **changes}.items())})"
