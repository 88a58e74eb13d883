"""A server that has not opened its port for clients is given up early only if it is idle."""

import os
from types import SimpleNamespace

import pytest

from splitbrain import Adapter
from splitbrain.bench.runtimes.adapters import client_port
from splitbrain.support.units import SECOND


@pytest.mark.parametrize(("load", "given_up"), [(0.0, 10), (0.1, None)])
def test_a_silent_server_that_computes_is_still_starting(load, given_up, tmp_path, monkeypatch):
    server = SimpleNamespace(
        database=Adapter(),
        adapter=Adapter(),
        log=tmp_path / "log",
        commands=[["server"]],
        client_port=8001,
        listens_at=lambda: ["0.0.0.0:9001"],
        listens_elsewhere=lambda: "9001, not at 8001",
        processes=lambda: [SimpleNamespace(pid=os.getpid())],
    )
    wrong = client_port.WrongPortDetector(server)

    def is_given_up(second):
        monkeypatch.setattr(client_port, "_cpu_seconds", lambda pid: load * second)
        return wrong.is_certain(second * SECOND)

    assert next(filter(is_given_up, range(100)), None) == given_up
