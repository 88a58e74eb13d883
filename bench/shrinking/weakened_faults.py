"""Replaces a fault that the fault model weakened with the fault that ran, so that a test agrees with its report.

For example, a `disk.loss` only kills its server if the system tolerates no further lost disk.
"""

from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.family import Family, type_of
from splitbrain.nemesis.fault import Fault

from .failure_hints import FailureHints
from .passes import Candidates

UNSET_OPTIONS: Final = {"shape": "", "rate": 0.0, "delay": 0, "type": ""}


def faults_as_injected(hints: FailureHints) -> Candidates:
    """Change the types. If a selector such as `one` then chooses other servers, also name the recorded ones."""
    test = hints.run.test
    effects = {effect.unit: effect for effect in hints.run.record.effects}

    def injected(fault: Fault, names_servers: bool) -> Fault:
        effect = effects.get(fault.unit)
        if effect is None or effect.family == fault.family:
            return fault
        return replace(with_family(fault, effect.family), on=",".join(effect.targets) if names_servers else fault.on)

    for names_servers in (False, True):
        schedule = tuple(injected(fault, names_servers) for fault in test.schedule)
        if schedule == test.schedule or (yield replace(test, schedule=schedule)):
            return


def with_family(fault: Fault, family: Family) -> Fault:
    """Change the fault's type, and clear the options that the new type lacks."""
    cleared = {name: unset for name, unset in UNSET_OPTIONS.items() if not type_of(family).accepts(name)}
    return replace(fault, family=family, **cleared)
