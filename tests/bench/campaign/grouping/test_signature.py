"""Runs that fail for the same reason have the same cause, others have not."""

import pytest
from seed_search import failing, first, seeds
from stored_plans import stored

from splitbrain.bench.pipeline.run import run
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.model.causes import inconclusive_name
from splitbrain.reports.model.failure import cause
from splitbrain.reports.model.migration import failure_name


def failure_signatures(system: str, bug: str, **options: object) -> list[str]:
    """The causes of the first two runs that fail."""
    tests = seeds(system, bug=bug, **options)
    return [cause(first(tests, lambda result: result.found_by)) for _ in range(2)]


def test_a_valid_run_has_no_signature() -> None:
    assert cause(run("ping_pong", faults="none")) == ""


def test_anomaly_signature_names_the_observing_operation() -> None:
    assert cause(run(stored("stale backup"))) == "linearizable: stale read or lost write, of get"


def test_an_invariant_takes_precedence_over_its_consequences() -> None:
    result = run(stored("sequential"))
    assert "linearizable" in result.found_by
    assert cause(result).startswith("accepted-first: the primary … responded before")


def test_signature_is_stable_across_seeds_and_shrinking() -> None:
    whole, smaller = (
        failure_signatures("primary_backup", "no-backup-ack", operations=size, faults="none") for size in (100, 60)
    )
    assert len({*whole, *smaller}) == 1


@pytest.mark.slow
def test_signature_ignores_the_number_of_findings() -> None:
    assert failure_signatures("broadcast", "no-resend") == ["converged-set: missing at …"] * 2
    assert cause(failing("snapshot", bug="one-marker")) == "liveness: client … no snapshot succeeded within … s"


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("s3 has voted for s4 in term 1, but goes by None", "s10 has voted for s1 in term 12, but goes by s2"),
        ('x is "a b" (at s1 (twice))', "x is 'c'"),
        ("KeyError: 'a' (store.py:4)", "KeyError: 17"),
    ],
)
def test_message_normalization_removes_run_specific_details(one: str, other: str) -> None:
    assert normalize_message(one) == normalize_message(other)


def test_a_crash_is_named_by_its_location() -> None:
    assert (
        normalize_message("s1: Server.on_Ask at 0.328 s: KeyError: 1 (nodes.py:34)") == "… Server.on_Ask: KeyError: …"
    )
    assert (
        normalize_message("s1: Server.on_Ask at 328 ns: KeyError: 'z' (nodes.py:34)") == "… Server.on_Ask: KeyError: …"
    )


def test_message_normalization_removes_given_node_names() -> None:
    assert normalize_message("left leads, leftover does not", ("left",)) == "… leads, leftover does not"
    assert normalize_message("x" * 10_000, ("",)) == "x" * 160


def test_the_name_of_an_untested_run_has_no_gap_where_its_faults_stood() -> None:
    assert (
        inconclusive_name("vacuous: no fault was tested : no operation") == "vacuous: no fault was tested: no operation"
    )


@pytest.mark.parametrize(
    ("stored", "found_by", "name"),
    [
        ("replicated: … lost an entry that it acknowledged in term …", ["linearizable", "replicated"], "replicated"),
        ("accepted-first: the primary answered too early for its backup", ["accepted-first"], "accepted-first"),
        ("linearizable: refused, yet visible, of read", ["linearizable"], "refused, yet visible"),
        ("strict-serializable: G2-item (write skew), of txn", ["strict-serializable"], "G2-item (write skew)"),
        ("set: lost", ["set"], "set: lost"),
        ("log: never shrinks", ["log", "log: never shrinks"], "log: never shrinks"),
        ("crash: … Server.on_Ask: KeyError: …", ["crash"], "crash: Server.on_Ask: KeyError"),
        ("liveness: client … no snapshot was ok within … s", ["liveness"], "liveness"),
        ("unknown: an assertion was missed, because … wrote { :{ : :false}}", [], "unknown: an assertion was missed"),
        (
            "vacuous: only … of … operations succeeded before the final requests: try fewer --faults",
            [],
            "vacuous: too few operations succeeded before the final requests",
        ),
        ("inert: … faults were planned, and not one had an effect", [], "no fault had an effect"),
    ],
)
def test_a_failure_group_is_named_by_its_invariant_or_anomaly(stored: str, found_by: list[str], name: str) -> None:
    assert (failure_name(stored, found_by) if found_by else inconclusive_name(stored)) == name


@pytest.mark.parametrize(
    ("sentence", "name"),
    [
        ("n2 ended by itself at 28.666 s, with code 1: panic: bad log", "crash: ended by itself: panic: bad log"),
        ("n2 ended by itself, with code 1: panic: bad log", "crash: ended by itself: panic: bad log"),
        ("n2 ended by itself at 2.000 s, with code -6 (Aborted): no entry", "crash: ended by itself: no entry"),
        ("n2 ended by itself at 2.000 s, with code -9 (Killed): ", "crash: ended by itself"),
    ],
)
def test_the_name_of_a_servers_crash_has_its_error_but_no_time_or_code(sentence, name):
    assert failure_name(f"crash: {normalize_message(sentence, ['n2'])}", ["crash"]) == name
