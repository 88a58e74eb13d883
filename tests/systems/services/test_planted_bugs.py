"""A replicated store that knows nothing of Splitbrain: three variants are found, the right one passes."""

from pathlib import Path

import pytest
import tested_services

from splitbrain import Test, run

FOUND = {"reads_locally": 1, "writes_again": 12, "answers_early": 10}
"""Seeds that find the variants. The stories are those of the second planner's runs."""


@pytest.mark.slow
@pytest.mark.parametrize("variant", FOUND)
def test_a_wrong_variant_is_found_and_the_right_one_passes(variant: str) -> None:
    grades = {
        name: run(Test(system=f"{tested_services.__name__}:{name}", seed=FOUND[variant])).record.grade
        for name in (variant, "correct")
    }
    assert grades == {variant: "invalid", "correct": "valid"}


@pytest.mark.parametrize(
    ("variant", "said"),
    [
        ("reads_locally", "sends it to s2 and acknowledges it after it has reached s2"),
        pytest.param("answers_early", "s2 had written k15 = 49 to `log` (register_service.py:", marks=pytest.mark.slow),
        pytest.param("writes_again", "once more: c4 has sent it again", marks=pytest.mark.slow),
    ],
)
def test_the_report_says_what_the_service_has_done(variant: str, said: str, tmp_path: Path) -> None:
    story = run(
        Test(system=f"{tested_services.__name__}:{variant}", seed=FOUND[variant], planner=2), tmp_path / "run"
    ).record.story
    assert story is not None
    assert any(said in sentence.text for sentence in story.sentences)
