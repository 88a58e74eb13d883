"""Parsing of staged goals."""

import pytest

from splitbrain.bench.model_checking.milestones import milestone
from splitbrain.errors import UsageError


@pytest.mark.parametrize("text", ["answered=x", "answered=", "answered=-1"])
def test_a_malformed_count_is_not_a_role(text: str) -> None:
    with pytest.raises(UsageError, match="expected a number of operations"):
        milestone(text)
