"""The bundled databases that need another signal or more time than the default."""

import pytest

from splitbrain import Fault, Trigger, run

pytestmark = [pytest.mark.servers, pytest.mark.slow, pytest.mark.long]


def deploy(system, server):
    fault = Fault(family="deploy", on=server, at=Trigger(moment="complete", n=10), lasts="1ms")
    record = run(system, mode="real", seed=1, schedule=[fault], time="120s", operations=40, rate=10, clients=2).record
    assert record.tested.episodes == {"deploy": 1}
    assert not [warning for warning in record.warnings if warning.startswith("deploy")]
    assert not record.crashes


@pytest.mark.parametrize(("system", "server"), [("mongodb", "leader"), ("s3", "volume1")])
def test_a_slow_shutdown_is_not_cut_short(installed, system, server):
    installed(system)
    deploy(system, server)


def test_a_group_gets_the_signal_of_its_database(installed):
    installed("postgres")
    deploy("grouped_postgres:system", "db1")
