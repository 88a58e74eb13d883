"""A kill may lose the data that has not left the machine, datagrams may come again, and clients may be patient."""

import pytest

from splitbrain import SECOND, Fault, Test, run
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of

CUT = Fault(family="partition", at="500ms", lasts="1s", on="s1", shape="isolate")
KILL = Fault(family="kill", at="1s", lasts="5s", on="s1")


def run_service(faults, seed=1, system="system", **options):
    options = {"clients": 2, "operations": 2, "timeout": "2s", **options}
    return run(Test(f"counting_service:{system}", seed=seed, faults=faults, **options))


def printed(tmp_path, server, faults, seed=1, **options):
    """The words and numbers that the server has printed before the heal."""
    test = Test("counting_service:system", seed=seed, faults=faults, clients=1, operations=1, timeout="2s", **options)
    directory = run(test, tmp_path / str(seed), trials=False).directory
    return (directory / "nodes" / f"{server}.log").read_text()


def first_connection(log):
    """The number of lines that came over the first connection, and how it ended."""
    end = min((word for word in ("reset", "end of file") if word in log), key=log.index)
    return log[: log.index(end)].count("line "), end


@pytest.mark.slow
@pytest.mark.long
def test_data_in_a_partition_is_lost_with_a_reset_or_arrives_whole(tmp_path):
    outcomes = {first_connection(printed(tmp_path, "s2", [CUT, KILL], seed)) for seed in range(8)}
    assert outcomes == {(5, "reset"), (10, "end of file")}


def test_a_kill_without_a_partition_loses_no_data(tmp_path):
    assert first_connection(printed(tmp_path, "s2", [KILL])) == (10, "end of file")


@pytest.mark.slow
@pytest.mark.long
def test_old_messages_repeat_datagrams_and_never_the_data_of_a_connection(tmp_path):
    old = [Fault(family="old-messages", at=0, lasts="9s", rate=1)]
    echoes = [line.split()[-1] for line in printed(tmp_path / "a", "s1", old).splitlines() if "echo" in line]
    lines = [line.split()[-1] for line in printed(tmp_path / "b", "s2", old).splitlines() if "line" in line]
    assert len({*echoes}) < len(echoes)
    assert lines == [str(number) for number in range(len(lines))] != []


def test_without_retries_every_second_client_waits_longer_and_then_gives_up():
    result = run_service([Fault(family="patient-clients", at=0, lasts="9s", timeout="5s")])
    waits = {each.node: each.completed - each.invoked for each in result.history.operations[:2]}
    assert waits == {"c0": 5 * SECOND, "c1": 2 * SECOND}
    assert not result.record.liveness.reason.startswith("pending")


def test_a_service_that_promises_retries_must_respond_to_patient_clients():
    record = run_service([Fault(family="patient-clients", at=0, lasts="9s")], system="promising", time="3s").record
    assert [
        each.timeout for each in plan_of(setup_of(Test("counting_service:promising", faults="patient-clients"))).faults
    ] == [0]
    assert not record.liveness.met
    assert record.liveness.reason.startswith("pending ")
