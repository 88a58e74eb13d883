"""Native code and its twin in Python find the same in the same transactions."""

from collections.abc import Callable
from random import Random

import pytest
from oracles.every_order import history_of, tiny

from splitbrain.checkers.transactions import judge, kernel, transactions_of
from splitbrain.checkers.transactions.analysis import IsolationAnalysis
from splitbrain.checkers.transactions.levels import EVERY

pytestmark = pytest.mark.skipif(not kernel.NATIVE, reason="there is no native code here")


def native_and_python_result(ask: Callable[[], object]) -> object:
    """What native code answers, which is also what Python does."""
    found = ask()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(kernel, "NATIVE", False)
        assert ask() == found
    return found


@pytest.mark.parametrize("seed", range(6))
def test_dependencies_verdicts_and_anomalies_are_the_same(seed: int) -> None:
    random = Random(seed)
    for _ in range(25):
        given = transactions_of(history_of(tiny(random, lists=random.random() < 0.8, most=random.choice((5, 12, 60)))))
        native_and_python_result(lambda given=given: kernel.dependencies(given))  # type: ignore[misc]
        native_and_python_result(lambda given=given: judge(given, EVERY).levels)  # type: ignore[misc]


def test_orders_near_real_time_are_the_same() -> None:
    random = Random(1)
    for _ in range(40):
        given = transactions_of(history_of(tiny(random, most=30)))
        judged = IsolationAnalysis(given)
        judged.check(["read-committed"])
        if judged.holds["read-committed"]:
            graph = judged.graph("read-committed")
            native_and_python_result(lambda graph=graph, given=given: kernel.chronological(graph, given.return_))  # type: ignore[misc]
