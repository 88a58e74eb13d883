"""Gives a bundled store several of its planted bugs at once, for failure_groups.py."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import asdict, is_dataclass, replace
from functools import partial
from importlib import import_module

from splitbrain import System


def with_bugs(store: str, bugs: Sequence[str]) -> System:
    """Return the store with a class that inherits from the classes of all these bugs."""
    module = import_module(f"splitbrain.systems.{store}.system")
    name = "+".join(bugs) or None
    if bugs:
        module.PLANTED[name] = _combined([module.PLANTED[bug][0] for bug in bugs]), None

    def deploy(servers, _bug, **knobs):
        return module.deploy(servers, name, **knobs)

    return replace(module.system, name="store", bugs={}, deploy=deploy)


def _combined(factories):
    """A factory is a class, a `partial` of one with classes as keywords, or a dataclass with a class per role."""
    classes = defaultdict(list)
    for factory in factories:
        if is_dataclass(factory) and not isinstance(factory, type):
            parts = asdict(factory)
        else:
            parts = {"": getattr(factory, "func", factory), **getattr(factory, "keywords", {})}
        for role, part in parts.items():
            classes[role].append(part)
    merged = {role: _subclass(parts) for role, parts in classes.items()}
    return partial(merged.pop(""), **merged) if "" in merged else replace(factories[0], **merged)


def _subclass(classes):
    distinct = dict.fromkeys(classes)
    bases = [each for each in distinct if not any(other is not each and issubclass(other, each) for other in distinct)]
    return bases[0] if len(bases) == 1 else type("Combined", tuple(bases), {})
