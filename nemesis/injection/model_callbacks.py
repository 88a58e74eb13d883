"""Binds the fault model's callbacks to the state of the live servers, for use in a `ClusterState`.

`spare` and `spare_disk` say whether the system survives losing one server's memory or disk right now. `admin` generates
the inputs of administrative operations, such as which shard to move.
"""

from collections.abc import Callable, Mapping
from random import Random
from typing import Any

from splitbrain.histories.operation import Value
from splitbrain.systems.system import FaultModel

from ..cluster.primitives import Admin, ServerState


def bind_spare_check(
    model: FaultModel, is_spare: Callable[[Mapping[str, Any], str], bool] | None, live: Mapping[str, ServerState]
) -> Callable[[frozenset[str], str], bool] | None:
    """Adapt the model's `spare` or `spare_disk` callback to take server names instead of server states."""
    if is_spare is None:
        return None
    states = _visible_states(model, live)
    return lambda names, target: is_spare({name: states[name] for name in states if name in names}, target)


def bind_admin_inputs(
    model: FaultModel, admin: Admin | None, live: Mapping[str, ServerState]
) -> Callable[[str, Random], Value] | None:
    """Return a function that generates an administrative operation's input, or None if no admin node is free."""
    if admin is None or admin.open is not None:  # `open` is its operation in progress.
        return None
    states = _visible_states(model, live)
    return lambda operation, random: model.admin[operation](states, random)


def _visible_states(model: FaultModel, live: Mapping[str, ServerState]) -> Mapping[str, Any]:
    """Return the callbacks' view of each server: its node, or the plain data that `model.excerpt` extracts."""
    excerpt = model.excerpt
    return {name: server.node if excerpt is None else excerpt(server.node) for name, server in live.items()}
