"""A service that serves its clients never fails for liveness, and one that does not serve them never passes."""

import false_alarms
import pytest

from splitbrain import Fault, Trigger, run
from splitbrain.support.units import SECOND


def pause_schedule(server: str) -> list[Fault]:
    served = Trigger(moment="served")
    return [Fault(unit=0, family="pause", on=server, at=served, until=served, lasts=60 * SECOND)]


@pytest.mark.parametrize("name", ["bound", "roaming", "stubborn"])
@pytest.mark.parametrize("server", ["s1", "s2", "s3"])
def test_one_client_of_a_remaining_server_is_enough(name: str, server: str) -> None:
    record = run(f"echo_services:{name}", seed=1, schedule=pause_schedule(server), operations=10).record
    assert record.grade == "valid", record.sentence
    assert record.liveness.sentence.endswith(f"also stayed available without {server}")


@pytest.mark.slow
def test_a_service_that_needs_the_server_that_is_away_fails() -> None:
    result = run("echo_services:needs_first", seed=1, schedule=pause_schedule("s1"), operations=10)
    assert result.found_by == ("liveness",)
    assert result.record.liveness.sentence.endswith("with s1 paused; the limit is 30.00 s, which is `liveness`")


def test_an_absence_is_not_checked_if_it_leaves_no_client_a_server() -> None:
    liveness = run(
        "echo_services:bound", seed=1, schedule=pause_schedule("s1"), operations=10, clients=1
    ).record.liveness
    assert not liveness.promised
    assert liveness.sentence.endswith("use more --clients")


@pytest.mark.slow
def test_the_clients_of_a_crashed_server_need_not_be_served() -> None:
    crash = Fault(unit=0, family="crash", on="s2", at=SECOND // 10, lasts=SECOND)
    record = run("echo_services:may_crash", seed=1, schedule=[crash]).record
    assert record.grade == "valid", record.sentence
    assert record.liveness.sentence.startswith("every client of a remaining server was served")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "reason"),
    [("stops_early", "few-successes"), ("stops_late", "stopped-serving"), ("seldom", "few-successes")],
)
def test_a_service_that_stops_answering_does_not_pass_without_faults(name: str, reason: str) -> None:
    options = {"seed": 2, "faults": "none", "operations": 100, "time": "60s"}
    assert run(f"echo_services:{name}", **options).found_by == ("liveness",)
    record = run(f"echo_services:{name}", **options, beyond_tolerance=True).record  # without the default bound
    assert record.grade == "vacuous"
    assert record.reason_code == reason
    assert name != "stops_early" or record.tested.succeeded == 4
    assert record.sentence.endswith(' × "no response within 1 s"')


@pytest.mark.slow
@pytest.mark.parametrize("service", false_alarms.SERVICES)
def test_correct_services_get_no_false_alarm(service: str, share: float) -> None:
    for seed in range(2, 2 + max(1, round(4 * share))):
        record = run(false_alarms.default_test(service, seed)).record
        assert record.grade in ("valid", *false_alarms.INCONCLUSIVE), f"seed {seed}: {record.sentence}"
