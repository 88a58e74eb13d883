"""A replicated store that knows nothing of Splitbrain: three variants are found, the right one passes."""

from pathlib import Path

import pytest
from stored_plans import stored
from traces import selected, trace_of, traced_run

from splitbrain import run
from splitbrain.reports.events.schema import RELEVANT

pytestmark = pytest.mark.slow

VARIANTS = ("reads_locally", "writes_again", "answers_early")


@pytest.mark.parametrize("variant", VARIANTS)
def test_a_wrong_variant_is_found_and_the_right_one_passes(variant: str) -> None:
    assert run(stored(f"service {variant}")).grade == "invalid"
    assert not run(stored(f"service {variant}", system="tested_services:correct")).found_by


@pytest.mark.sample
@pytest.mark.parametrize(
    ("variant", "wanted"),
    [
        ("reads_locally", {"node": "s2", "type": "Data", "changed": "disk.log"}),
        pytest.param("answers_early", {"node": "s2", "kind": "kill", "changed": "disk.log"}, marks=pytest.mark.slow),
        pytest.param("writes_again", {"sender": "c4", "type": "Data"}, marks=pytest.mark.slow),
    ],
)
def test_the_key_events_show_what_the_service_has_done(variant: str, wanted: dict[str, str], tmp_path: Path) -> None:
    assert selected(trace_of(traced_run(stored(f"service {variant}"), tmp_path)), RELEVANT, **wanted)
