"""The work of a check grows linearly. Work is counted in Python calls, and in the elements that steps are given."""

import cProfile
import pstats
from collections.abc import Sized

import pytest
from growing_histories.recording import write_history
from growth import CASES, MAX_RATIO

from splitbrain.bench.checking.files.check_history import CheckOptions, check_history
from splitbrain.bench.checking.files.checker_choice import model_named
from splitbrain.bench.cli.check_output import details, report_page
from splitbrain.checkers import transactions
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.consistency import levels
from splitbrain.checkers.linearizability.partial_linearization import find
from splitbrain.checkers.models import NAMES, Model

BY_NAME = {case.name: case for case in CASES}
COLLECTIONS = ["set", "set, remove", "queue", "queue, drain", "unordered-queue", "stack", "priority-queue"]


@pytest.fixture
def work_of(tmp_path, monkeypatch):
    """Return a function that checks a case, and returns its number of calls and of elements given to steps."""
    elements = [0]
    after = Model.after

    def counting(model, state, operation):
        elements[0] += len(state) if isinstance(state, Sized) else 1
        return after(model, state, operation)

    def work(case, count, *, is_invalid=False, has_page=False):
        path = tmp_path / "history.jsonl"
        write_history(path, case.execution(count, is_invalid))
        options = CheckOptions(model_named(case.value)) if case.option == "model" else CheckOptions(level=case.value)
        elements[0] = 0
        with cProfile.Profile() as profile:
            *_, checked = check_history(str(path), options, Budget(seconds=None))
            details(checked, checked)
            if has_page:
                report_page(checked)
        assert checked.grade == ("invalid" if is_invalid else "valid")
        return pstats.Stats(profile).total_calls, elements[0]

    monkeypatch.setattr(Model, "after", counting)
    return work


def assert_linear(work_of, case, small, large, **options):
    work_of(case, 100, **options)  # Imports would count as work of the small check.
    allowed = MAX_RATIO / 10 * large / small
    for before, after in zip(work_of(case, small, **options), work_of(case, large, **options), strict=True):
        assert after <= allowed * max(before, small)


def test_the_benchmark_has_every_model_and_level():
    assert {case.value.partition(":")[0] for case in CASES} == {*NAMES, *transactions.EVERY, *levels.MEANINGS}


@pytest.mark.slow_except("set", "queue", "unordered-queue")
@pytest.mark.parametrize("name", BY_NAME)
def test_a_valid_check_is_linear(name, work_of):
    assert_linear(work_of, BY_NAME[name], 500, 2000)


@pytest.mark.slow
@pytest.mark.long_except("set")
@pytest.mark.parametrize("name", COLLECTIONS)
def test_the_page_of_an_invalid_collection_is_linear(name, work_of, monkeypatch):
    monkeypatch.setattr(find, "MAX_SEARCH_COST", find.MAX_SEARCH_COST // 10)  # The limit is meant for larger states.
    assert_linear(work_of, BY_NAME[name], 2100, 6300, is_invalid=True, has_page=True)
