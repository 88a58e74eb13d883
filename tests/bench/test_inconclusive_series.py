"""A series does not pass with an inconclusive run, and points to `campaign` if that command would."""

import pytest

from splitbrain import Test
from splitbrain.bench.campaign.running.job import Job, without_result
from splitbrain.bench.cli.series import Series


@pytest.mark.parametrize(
    ("others", "exit_code", "has_hint"),
    [([], 0, False), (["vacuous"], 2, True), (["vacuous"] * 5, 2, False), (["vacuous", "invalid"], 1, False)],
)
def test_the_hint_appears_only_if_a_campaign_would_pass(others, exit_code, has_hint, tmp_path, capsys):
    grades = ["valid"] * 9 + others
    series = Series("paxos", tmp_path, len(grades), until_failure=False)
    for number, grade in enumerate(grades):
        series.tell(without_result(Job(number=number, test=Test("paxos", seed=number)), grade, "a reason"))
    series.close()
    assert series.exit_code == exit_code
    assert ("`splitbrain campaign` allows up to 20%" in capsys.readouterr().out) == has_hint
