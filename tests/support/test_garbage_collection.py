"""Garbage collector settings are restored, in whatever order the contexts that changed them exit."""

import gc
import itertools
from contextlib import ExitStack

import pytest

from splitbrain.support.garbage_collection import loading_modules, rare_collections, without_collector


@pytest.mark.parametrize("order", list(itertools.permutations(range(3))))
def test_gc_is_enabled_again_after_overlapping_contexts(order: tuple[int, ...]) -> None:
    users = [ExitStack() for _ in order]
    for user in users:
        user.enter_context(without_collector())
        assert not gc.isenabled()
    for number in order:
        users[number].close()
    assert gc.isenabled()


def test_gc_stays_disabled_if_the_caller_disabled_it() -> None:
    gc.disable()
    try:
        with without_collector():
            pass
        assert not gc.isenabled()
    finally:
        gc.enable()


@pytest.mark.slow
def test_loading_modules_freezes_their_objects() -> None:
    before = gc.get_freeze_count()
    try:
        with loading_modules():
            module = [[] for _ in range(1000)]  # type: ignore[var-annotated]
        assert gc.get_freeze_count() >= before + len(module)
        assert gc.isenabled()
    finally:
        gc.unfreeze()


def test_gc_threshold_is_raised_only_during_a_simulation() -> None:
    before = gc.get_threshold()
    first, second = rare_collections(), rare_collections()
    with first:
        assert gc.get_threshold()[0] > before[0]
        second.__enter__()
    assert gc.get_threshold() == before
    second.__exit__(None, None, None)
    assert gc.get_threshold() == before


def test_a_zero_gc_threshold_is_preserved() -> None:
    before = gc.get_threshold()
    gc.set_threshold(0)
    try:
        with rare_collections():
            assert gc.get_threshold()[0] == 0
    finally:
        gc.set_threshold(*before)
