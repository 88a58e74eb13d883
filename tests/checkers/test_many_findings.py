"""What verdicts say of many findings."""

from splitbrain.checkers.findings import ValueAnomaly, verdict


def test_a_reason_names_a_few_findings_and_the_details_all() -> None:
    wrong = [ValueAnomaly(f"missing at n{node}", value) for node in range(5) for value in range(7)]
    found = verdict("set", wrong, "fine")
    assert found.reason == (
        "missing at n0: 0, 1, 2, 3, 4 and 2 more; missing at n1: 0, 1, 2, 3, 4 and 2 more; "
        "missing at n2: 0, 1, 2, 3, 4 and 2 more; and 2 more like these"
    )
    assert len(found.details["findings"]) == 35  # type: ignore[arg-type]  # a list
