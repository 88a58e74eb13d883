"""The collector of garbage is on again after whatever turned it off, in whatever order."""

import gc
import itertools
from contextlib import ExitStack

import pytest

from splitbrain.support.garbage_collection import loading_modules, rare_collections, without_collector


@pytest.mark.parametrize("order", list(itertools.permutations(range(3))))
def test_it_is_on_again_however_users_overlap(order: tuple[int, ...]) -> None:
    users = [ExitStack() for _ in order]
    for user in users:
        user.enter_context(without_collector())
        assert not gc.isenabled()
    for number in order:
        users[number].close()
    assert gc.isenabled()


def test_it_stays_off_where_its_user_turned_it_off() -> None:
    gc.disable()
    try:
        with without_collector():
            pass
        assert not gc.isenabled()
    finally:
        gc.enable()


def test_what_modules_hold_is_never_looked_at_again() -> None:
    before = gc.get_freeze_count()
    try:
        with loading_modules():
            module = [[] for _ in range(1000)]  # type: ignore[var-annotated]
        assert gc.get_freeze_count() >= before + len(module)
        assert gc.isenabled()
    finally:
        gc.unfreeze()


def test_collections_are_rare_within_a_simulation_only() -> None:
    before = gc.get_threshold()
    first, second = rare_collections(), rare_collections()
    with first:
        assert gc.get_threshold()[0] > before[0]
        second.__enter__()
    assert gc.get_threshold() == before
    second.__exit__(None, None, None)
    assert gc.get_threshold() == before


def test_a_simulation_leaves_a_collector_off_that_a_threshold_of_zero_turned_off() -> None:
    before = gc.get_threshold()
    gc.set_threshold(0)
    try:
        with rare_collections():
            assert gc.get_threshold()[0] == 0
    finally:
        gc.set_threshold(*before)
