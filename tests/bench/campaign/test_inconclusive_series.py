"""The output of a series that has inconclusive runs."""

import pytest
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.output.terminal import last_line
from splitbrain.bench.cli.series import Series


@pytest.mark.parametrize(
    ("others", "exit_code"), [([], 0), (["vacuous"], 0), (["vacuous"] * 5, 2), (["vacuous", "invalid"], 1)]
)
def test_the_last_line_says_why_a_series_is_inconclusive(others, exit_code, tmp_path):
    grades = ["valid"] * 9 + others
    series = Series("paxos", tmp_path, len(grades), until_failure=False)
    for number, grade in enumerate(grades):
        row = row_without_result(Job(number=number, test=Test("paxos", seed=number)), grade, "a reason")
        series.on_result(replace(row, reason_code="few-successes" if grade in ("vacuous", "inert") else ""))
    series.close()
    assert series.exit_code == exit_code
    assert ("too many runs" in last_line(series.tally, 1, interrupted=False).text) == (exit_code == 2)


def test_a_listed_run_is_not_counted_as_omitted(tmp_path, capsys):
    series = Series("paxos", tmp_path, 5, until_failure=False)
    for number in range(5):
        row = row_without_result(Job(number=number, test=Test("paxos", seed=number)), "unknown", "a reason")
        series.on_result(replace(row, doubts=("unclear-response",)))
    series.close()
    output = capsys.readouterr().out
    assert output.count("INCONCLUSIVE") == 5
    assert "more: see" not in output
