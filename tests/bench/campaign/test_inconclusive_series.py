"""A series does not pass with an inconclusive run, and points to `campaign` if that command would."""

import pytest
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.cli.series import Series


@pytest.mark.parametrize(
    ("others", "exit_code", "has_hint"),
    [([], 0, False), (["vacuous"], 2, True), (["vacuous"] * 5, 2, False), (["vacuous", "invalid"], 1, False)],
)
def test_the_hint_appears_only_if_a_campaign_would_pass(others, exit_code, has_hint, tmp_path, capsys):
    grades = ["valid"] * 9 + others
    series = Series("paxos", tmp_path, len(grades), until_failure=False)
    for number, grade in enumerate(grades):
        row = row_without_result(Job(number=number, test=Test("paxos", seed=number)), grade, "a reason")
        series.on_result(replace(row, reason_code="few-successes" if grade in ("vacuous", "inert") else ""))
    series.close()
    assert series.exit_code == exit_code
    assert ("`splitbrain campaign` allows up to 20%" in capsys.readouterr().out) == has_hint


def test_a_listed_run_is_not_counted_as_omitted(tmp_path, capsys):
    series = Series("paxos", tmp_path, 5, until_failure=False)
    for number in range(5):
        row = row_without_result(Job(number=number, test=Test("paxos", seed=number)), "unknown", "a reason")
        series.on_result(replace(row, doubts=("unclear-response",)))
    series.close()
    output = capsys.readouterr().out
    assert output.count("INCONCLUSIVE") == 5
    assert "more: see" not in output
