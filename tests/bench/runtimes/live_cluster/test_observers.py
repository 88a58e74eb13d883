"""Which answers of a running cluster count as symptoms of a fault."""

import pytest

from splitbrain import Invocation
from splitbrain.bench.runtimes.live_cluster.host_load import LoadMonitor, has_symptom_beyond_load
from splitbrain.bench.runtimes.live_cluster.injector import no_effect_reason
from splitbrain.bench.runtimes.live_cluster.observers import SILENT, SLOW, WINDOW_OPERATIONS, Observers, Symptom
from splitbrain.histories.operation import Outcome
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.external.cluster_client import Status


class Watched:
    """A primary `a` and a replica `b`, on a clock that moves with the operations."""

    def __init__(self) -> None:
        self.now = SECOND
        statuses = {"a": Status("leader"), "b": Status("replica", 0)}
        self.observers = Observers(statuses, lambda: self.now, lambda server, role: None)

    def symptoms(self, f: str, replica: Status | None, outcome: Outcome = "ok", milliseconds: int = 100) -> set[str]:
        """The new symptoms during a window of such operations."""
        self.now = since = self.now + 1
        for _ in range(WINDOW_OPERATIONS):
            op = Invocation(operation=0, process=0, f=f, time=self.now)
            self.now += milliseconds * MILLISECOND
            self.observers.record_completion("a", op, outcome)
            self.observers.record_poll("b", replica, self.now)
        return set(map(str, self.observers.symptoms(since)))


def test_a_replica_falls_behind_only_if_there_are_writes() -> None:
    watched = Watched()
    assert watched.symptoms("read", Status("replica", 0)) == set()
    assert watched.symptoms("write", Status("replica", 0)) == {"b fell behind"}


def test_a_symptom_from_before_the_command_does_not_count() -> None:
    watched = Watched()
    assert watched.symptoms("read", None) == {"b did not respond"}
    assert watched.symptoms("read", None) == set()


def test_latency_and_refusals_are_symptoms() -> None:
    watched = Watched()
    assert watched.symptoms("read", Status("replica"), milliseconds=2) == set()
    assert watched.symptoms("read", Status("replica"), milliseconds=50) == set()
    assert watched.symptoms("read", Status("replica"), milliseconds=200) == {"a responded slowly"}
    assert watched.symptoms("read", Status("replica"), "fail") == {"a refused operations"}


@pytest.mark.parametrize(
    ("outcome", "symptoms"), [("fail", set()), ("info", {"left operations with an unknown outcome"})]
)
def test_errors_are_reported_even_if_they_confirm_no_fault(outcome: Outcome, symptoms: set[str]) -> None:
    watched = Watched()
    observers = watched.observers
    write = Invocation(operation=0, process=0, f="write", time=0)
    observers.record_completion("a", write, "fail", "conflict")
    since = watched.now = 5 * SECOND
    assert no_effect_reason(observers.error_summary(since)) == "had no effect: no server or client showed a change"

    for error in ("conflict", "upstream lost", "upstream lost"):
        observers.record_completion("a", write, outcome, error)
    assert {symptom.text for symptom in observers.symptoms(since)} == symptoms
    assert no_effect_reason(observers.error_summary(since)) == (
        'had no confirmed effect: 3 operations ended with an error (2 × "upstream lost"), against 1 before'
    )


def test_brief_slowness_is_not_a_symptom() -> None:
    watched = Watched()
    for milliseconds in (1, 110, 1, 110, 1):
        assert watched.symptoms("read", Status("replica"), milliseconds=milliseconds) == set()


def test_a_cluster_with_two_primaries_has_not_recovered() -> None:
    watched = Watched()
    assert watched.symptoms("read", Status("leader")) == {"b became leader"}
    assert watched.observers.ongoing_problems(0) == ["a and b were leaders at the same time"]


def timeouts(text: str, *ends: float) -> list[Symptom]:
    """Symptoms of questions that ended at these seconds, each after a second and a half."""
    return [Symptom("a", text, int((end - 1.5) * SECOND), int(end * SECOND)) for end in ends]


@pytest.mark.parametrize(
    ("symptoms", "busy", "stalled", "counts"),
    [
        (timeouts(SILENT, 12), [], [], True),
        (timeouts(SILENT, 12), [2], [], True),
        (timeouts(SILENT, 12), [11], [], False),
        (timeouts("became leader", 12), [], [9], False),
        ([Symptom("a", SILENT, 12 * SECOND, 12 * SECOND + MILLISECOND)], [12], [12], True),
        (timeouts(SILENT, 12, 13.7, 15.4), [15], [], True),
        (timeouts(SILENT, 12, 13.7, 15.4), [15], [13], False),
        (timeouts(SILENT, 12, 17, 22), [22], [], False),
        (timeouts(SLOW, 12, 13, 14, 15, 16), [16], [], False),
    ],
)
def test_a_busy_machine_explains_brief_symptoms(
    symptoms: list[Symptom], busy: list[int], stalled: list[int], counts: bool
) -> None:
    strain = LoadMonitor(lambda: 0)
    strain.busy, strain.stalled = [time * SECOND for time in busy], [time * SECOND for time in stalled]
    assert has_symptom_beyond_load(symptoms, strain) == counts
