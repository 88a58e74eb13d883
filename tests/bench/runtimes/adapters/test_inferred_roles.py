"""A rejection is seen only when its operation ends, so it must not override what has been observed since."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from splitbrain.bench.runtimes.adapters.inferred_roles import InferredRoles


@pytest.mark.parametrize("source", ["role_inferred_at", "role_polled_at"])
@pytest.mark.parametrize(("invoked", "role"), [(40, "leader"), (60, "follower")])
def test_only_a_later_rejection_demotes_a_leader(source, invoked, role):
    server = SimpleNamespace(role="leader", role_inferred_at=None, role_polled_at=0, up=True, blocked=False)
    setattr(server, source, 50)
    inference = SimpleNamespace(has_several_writers=False, roles_after=lambda _write: {"n1": "follower"})
    rejection = SimpleNamespace(kind="write", server="n1", meaning="not_leader")
    roles = InferredRoles(inference, {"n1": server}, Mock())

    roles.update(SimpleNamespace(key="x", time=invoked), [rejection], now=100)

    assert server.role == role
