"""Every level of isolation against the oracle that tries all orders (tests/helpers/oracles/every_order.py)."""

import pytest
from compare_levels import KINDS, compare

from splitbrain.checkers.transactions.levels import EVERY, weaker
from splitbrain.checkers.verdict import Validity


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_levels_agree_with_brute_force(kind: str) -> None:
    found = compare(0, 150, kind)
    assert min(found[Validity.VALID], found[Validity.INVALID]) > 100


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("kind", KINDS)
def test_levels_agree_with_brute_force_on_many_histories(kind: str) -> None:
    found = compare(1, 20_000 if kind in ("lists", "registers") else 1_000, kind)
    assert min(found[Validity.VALID], found[Validity.INVALID]) > 1_000


def test_levels_come_from_the_weakest_to_the_strongest() -> None:
    for place, level in enumerate(EVERY):
        assert weaker(level) <= set(EVERY[:place])
