"""A whole run on a cluster that needs no server, so that the default tests cover this mode."""

from pathlib import Path

import pytest

from splitbrain import Test, run
from splitbrain.systems.running.own_client import OwnClient

pytestmark = pytest.mark.real_time

CLIENT = """
from splitbrain.systems.database import Refused


class Store:
    def connect(self, site):
        return Refusing(site.settings["password"])

    def remove(self, site):
        (site.directory / "removed").write_text(" ".join(site.keys))


class Refusing:
    def __init__(self, password):
        self.password = password

    def invoke(self, op):
        if op.f != "read":
            raise Refused(f"{self.password} may only read")

    def close(self):
        pass
"""
MEMORY = """
from small_services import apply


class Store:
    shares_memory = True

    def connect(self, site):
        return self

    def invoke(self, op):
        return apply(op.f, op.key, op.input)

    def close(self):
        pass
"""


@pytest.mark.slow
def test_errors_have_no_password_and_the_keys_are_removed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "refusing_store.py").write_text(CLIENT)
    file = tmp_path / "cluster.toml"
    file.write_text(
        'client = "refusing_store:Store"\npassword = "xyzzy"\nrecovery_time = 1\n[nodes]\na = "127.0.0.1:1"'
    )
    result = run(Test(system=str(file), seed=1, faults="none", operations=20, clients=1, rate=1000))
    assert {each.error for each in result.history.operations} == {None, "{password} may only read"}
    assert (tmp_path / "removed").read_text().startswith("splitbrain_")


@pytest.mark.slow
def test_a_comparison_of_the_servers_that_did_not_finish_does_not_pass(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def unreachable(*_: object) -> str:
        raise ConnectionError("a is gone")

    monkeypatch.setattr(OwnClient, "differences", unreachable)
    (tmp_path / "memory_store.py").write_text(MEMORY)
    file = tmp_path / "cluster.toml"
    file.write_text('client = "memory_store:Store"\nrecovery_time = 1\n[nodes]\na = "127.0.0.1:1"')
    result = run(Test(system=str(file), seed=1, faults="none", operations=20, clients=1, rate=1000))
    assert result.record.grade == "unknown"
    assert result.record.sentence == "the servers' data could not be compared: a is gone"
