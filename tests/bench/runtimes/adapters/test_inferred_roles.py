"""The roles that a declared store's responses show."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from splitbrain.bench.runtimes.adapters.inferred_roles import InferredRoles


@pytest.mark.parametrize("source", ["role_inferred_at", "role_polled_at"])
@pytest.mark.parametrize(("invoked", "role"), [(40, "leader"), (60, "follower")])
def test_only_a_later_rejection_demotes_a_leader(source, invoked, role):
    """A rejection is seen only when its operation ends, so it must not override what has been observed since."""
    server = SimpleNamespace(role="leader", role_inferred_at=None, role_polled_at=0, up=True, blocked=False)
    setattr(server, source, 50)
    inference = SimpleNamespace(has_several_writers=False, roles_after=lambda _write: {"n1": "follower"})
    rejection = SimpleNamespace(kind="write", server="n1", meaning="not_leader")
    roles = InferredRoles(inference, {"n1": server}, Mock())

    roles.update(SimpleNamespace(key="x", time=invoked), [rejection], now=100)

    assert server.role == role


@pytest.mark.parametrize(
    ("operations", "state", "leaders"),
    [
        (["read n1 n2 n3"], {}, ["n3"]),
        (["read n1 n3", "read n2 n3"], {}, ["n3"]),
        (["read n2 n3"], {"up": False}, ["n3"]),
        (["read n2 n3"], {}, []),  # n1 may lead, and n3 may be a follower that serves reads.
        (["write n1 n3", "write n2 n3", "read n3"], {}, []),
        (["read n1 n3", "write n1", "read n2 n3"], {}, []),  # n1 has been elected, and n3 is a deposed leader.
        (["read n1 n2 n3"], {"role_polled_at": 1}, []),
    ],
)
def test_a_read_shows_the_leader_only_if_all_other_servers_reject_reads(operations, state, leaders):
    """Each operation is rejected by all but its last server. `state` applies to n1."""
    defaults = {"role": "", "role_inferred_at": None, "role_polled_at": 0, "up": True, "blocked": False}
    servers = {name: SimpleNamespace(**defaults | (state if name == "n1" else {})) for name in ("n1", "n2", "n3")}
    recorder = Mock()
    roles = InferredRoles(SimpleNamespace(has_several_writers=False, roles_after=lambda _write: {}), servers, recorder)

    for kind, *rejecting, last in map(str.split, operations):
        exchanges = [SimpleNamespace(kind=kind, server=name, meaning="not_leader") for name in rejecting]
        exchanges.append(SimpleNamespace(kind=kind, server=last, meaning="value" if kind == "read" else "ok"))
        assert roles.update(SimpleNamespace(key="x", time=100), exchanges, now=100) == []

    assert [call.args[0] for call in recorder.role.call_args_list if call.args[1] == "leader"] == leaders
    assert not any(server.role for server in servers.values())  # Faults do not use these roles.


@pytest.mark.parametrize(("invoked", "leaders"), [(40, ["n1"]), (60, ["n2"])])
def test_only_a_read_that_began_after_the_last_write_changes_the_leader(invoked, leaders):
    defaults = {"role": "", "role_inferred_at": None, "role_polled_at": 0, "up": True, "blocked": False}
    servers = {name: SimpleNamespace(**defaults) for name in ("n1", "n2")}
    recorder = Mock()
    inference = SimpleNamespace(has_several_writers=False, roles_after=lambda _write: {"n1": "leader"})
    roles = InferredRoles(inference, servers, recorder)
    roles.update(SimpleNamespace(key="x", time=30), [SimpleNamespace(kind="write", server="n1", meaning="ok")], now=50)

    responses = {"n1": "not_leader", "n2": "value"}
    exchanges = [SimpleNamespace(kind="read", server=name, meaning=meaning) for name, meaning in responses.items()]
    roles.update(SimpleNamespace(time=invoked), exchanges, now=100)

    latest = dict(call.args for call in recorder.role.call_args_list)
    assert [name for name, role in latest.items() if role == "leader"] == leaders
