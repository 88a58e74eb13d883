"""Refuses a name in a system's declaration that matches nothing, because a test would silently leave out its subject.

For example, if the fault model allows kills in the group `servers` and the deployment has `server`, nothing is killed.
"""

import linecache
import re
import sys
from collections.abc import Collection, Iterable
from typing import Final
lazy from difflib import get_close_matches

from splitbrain.errors import UsageError
from splitbrain.nemesis.family import FAMILIES, OPERATIONS
from splitbrain.nemesis.fault import ANY_CLASS, Trigger
from splitbrain.nemesis.partitions import SHAPES
from splitbrain.nemesis.selection import PATTERNS
from splitbrain.systems.database import Adapter
from splitbrain.systems.groups import adapters_in
from splitbrain.systems.knobs import Knob
from splitbrain.systems.system import Deployment, System, deployment_of

from ..definition.test import Test
from ..runtimes.nodes.host import messages_of

OPTIONAL_TESTS: Final = ("checks", "differences", "admin", "fail_on_log")
"""The members of an adapter without which a run tests less, and does not fail."""
MIN_SIMILARITY: Final = 0.88
"""It allows for one missing or extra letter."""


def require_known_names(system: System, test: Test, deployment: Deployment) -> None:
    """Raise UsageError for the first name that matches nothing."""
    model = system.fault_model
    groups = {*deployment.groups.values()}
    if not groups.issuperset(model.groups):  # A group may be empty in a small cluster, or with a low knob.
        high_knobs = {name: str(knob.high) for name, knob in system.knobs.items() if isinstance(knob, Knob)}
        groups.update(deployment_of(system, system.servers, test.bug, high_knobs.items()).groups.values())
    _require(f"{system.name}: FaultModel.groups", "group", model.groups, sorted(groups))
    _require(f"{system.name}: FaultModel.swarm", "fault type or pattern", model.swarm, (*FAMILIES, *PATTERNS))
    _require(f"{system.name}: FaultModel.shapes", "partition shape", model.shapes, SHAPES)
    _require(f"{system.name}: Deployment.groups", "server", deployment.groups, deployment.servers)
    _require(f"{system.name}: Deployment.client_options", "option", deployment.client_options, system.options)
    _require(f"{system.name}: defaults", "setting", system.defaults, Test.__struct_fields__)
    if model.admin and not model.foreign and deployment.admin is None:
        raise UsageError(f"{system.name}: no node performs FaultModel.admin: pass its constructor as Deployment.admin")
    if system.database:
        for adapter in adapters_in(system.database):
            _require_spelling(adapter)


def require_known_messages(test: Test, system: System, deployment: Deployment) -> None:
    """Raise UsageError if a schedule for Python nodes names a message class that none of them handles.

    A shrunk test is exempt, because a fix may have removed the class.
    """
    if test.requests or system.database or system.program or deployment.platform or not test.schedule:
        return
    admin = {"the admin node": deployment.admin} if deployment.admin else {}
    known = messages_of({**deployment.servers, "a client": deployment.client, **admin})
    for fault in test.schedule:
        triggers = [each for each in (fault.at, fault.until) if isinstance(each, Trigger)]
        names = [trigger.type for trigger in triggers if trigger.moment in ("before_send", "after_send", "deliver")]
        if fault.family not in OPERATIONS:
            names.append(fault.type)
        _require(f"fault {fault.unit}", "message class", (name for name in names if name not in ("", ANY_CLASS)), known)


def _require(where: str, noun: str, names: Iterable[str], known: Collection[str]) -> None:
    for name in names:
        if name not in known:
            close = get_close_matches(str(name), known, 1)
            choices = f"choose from {', '.join(known)}" if known else "remove it"
            advice = f"did you mean {close[0]}?" if close else choices
            raise UsageError(f"{where}: there is no {noun} {name!r}: {advice}")


def _require_spelling(adapter: Adapter) -> None:
    """An adapter that defines `diferences`, and not `differences`, would never compare its replicas."""
    classes = [base for base in type(adapter).__mro__ if base not in Adapter.__mro__]
    members = {name for base in classes for name in vars(base)}
    own_names = [name for name in sorted(members) if not name.startswith("_")]
    undefined_hooks = [hook for hook in OPTIONAL_TESTS if hook not in members]
    for hook in undefined_hooks:
        for name in get_close_matches(hook, own_names, cutoff=MIN_SIMILARITY):
            if not any(_is_used_in(base.__module__, name) for base in classes):
                raise UsageError(
                    f"{type(adapter).__name__}.{name} is never used by Splitbrain: did you mean {hook}? "
                    "Otherwise start its name with an underscore"
                )


def _is_used_in(module: str, attribute: str) -> bool:
    """Whether the module's source refers to the attribute. After `self.check(site)`, `check` is a helper."""
    lines = linecache.getlines(getattr(sys.modules.get(module), "__file__", None) or "")
    return any(re.search(rf"(?<!splitbrain)\.{re.escape(attribute)}\b", line) for line in lines)
