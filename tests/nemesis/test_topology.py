import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain.nemesis.topology import directed_cut, sides, split

NAMES = st.lists(st.sampled_from([f"s{i}" for i in range(8)]), unique=True, min_size=2)


def test_a_link_leads_from_the_sender_to_the_node_that_drops() -> None:
    assert directed_cut(deaf=["a"], senders=["b"]) == (("b", "a"),)


def test_a_split_cuts_every_pair_of_sides_both_ways_and_nothing_inside_a_side() -> None:
    assert split(["a", "b"], ["c"]) == (("a", "c"), ("b", "c"), ("c", "a"), ("c", "b"))
    assert len(split(["a"], ["b"], ["c"])) == 6


def test_a_side_without_nodes_cuts_nothing() -> None:
    assert split(["a", "b"], []) == ()


def test_no_node_drops_its_own_messages() -> None:
    assert directed_cut(["a", "b"], ["a", "b"]) == (("a", "b"), ("b", "a"))


@pytest.mark.slow
@given(NAMES, st.data())
def test_sides_finds_the_sides_of_a_split(names: list[str], data: st.DataObject) -> None:
    middle = data.draw(st.integers(1, len(names) - 1))
    expected = sorted([tuple(sorted(names[:middle])), tuple(sorted(names[middle:]))])
    assert sides(split(names[:middle], names[middle:])) == tuple(expected)


def test_a_partition_that_is_not_a_split_has_no_sides() -> None:
    assert sides(directed_cut(["a"], ["b"])) == ()
    assert sides((("a", "b"), ("b", "a"), ("c", "d"), ("d", "c"))) == ()
