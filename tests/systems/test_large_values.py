"""Large values stand for the numbers of a history, and a damaged one stands for none."""

import pytest

from splitbrain import Invocation, Test, UsageError
from splitbrain.bench.setup.setup import setup_of
from splitbrain.systems.large_values import small_value, with_large_values


def enlarged_input(given):
    return with_large_values(Invocation(operation=0, process=0, time=0, f="cas", key="x", input=given)).input


def test_a_value_comes_back_as_its_number():
    nothing, seven = enlarged_input((None, 7))
    assert (nothing, len(seven)) == (None, 100_002)
    assert [small_value(each) for each in (seven, None, True)] == [7, None, True]


def test_a_torn_or_mixed_value_is_not_a_number():
    seven, eight = enlarged_input((7, 8))
    for damaged in (seven[:-1], seven[:512] + eight[512:], "7", ""):
        assert "damaged" in small_value(damaged)


@pytest.mark.parametrize(
    ("system", "workload", "error"), [("etcd", "set", "needs the workload register"), ("raft", "register", "no option")]
)
def test_the_option_is_refused_where_it_would_do_nothing(system, workload, error):
    with pytest.raises(UsageError, match=error):
        setup_of(Test(system, workload=workload, options={"values": "large"}))
