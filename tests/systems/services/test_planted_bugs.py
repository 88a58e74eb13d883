"""A replicated store that knows nothing of Splitbrain: three variants are found, the right one passes."""

from pathlib import Path

import pytest
from stored_plans import stored

from splitbrain import run

VARIANTS = ("reads_locally", "writes_again", "answers_early")


@pytest.mark.slow
@pytest.mark.parametrize("variant", VARIANTS)
def test_a_wrong_variant_is_found_and_the_right_one_passes(variant: str) -> None:
    assert run(stored(f"service {variant}")).grade == "invalid"
    assert not run(stored(f"service {variant}", system="tested_services:correct")).found_by


@pytest.mark.parametrize(
    ("variant", "said"),
    [
        ("reads_locally", "has sent it to s2 and acknowledges it after it has reached s2"),
        pytest.param("answers_early", "s2 had written k15 = 49 to `log` (register_service.py:", marks=pytest.mark.slow),
        pytest.param("writes_again", "once more: c4 has sent it again", marks=pytest.mark.slow),
    ],
)
def test_the_report_says_what_the_service_has_done(variant: str, said: str, tmp_path: Path) -> None:
    story = run(stored(f"service {variant}"), tmp_path / "run").record.story
    assert story is not None
    assert any(said in sentence.text for sentence in story.sentences)
