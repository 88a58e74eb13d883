"""One name for each client."""

from splitbrain.histories.operation import Operation
from splitbrain.reports.formatting.clients import client_names, with_client_names


def names(*pairs: tuple[int, str]) -> list[str]:
    found = client_names([Operation(process=process, node=node, f="read", call=0) for process, node in pairs])
    return [found[process] for process, _ in pairs]


def test_the_processes_of_one_client_have_its_name() -> None:
    assert names((0, "c0"), (4, "c4"), (14, "c4")) == ["c0", "c4", "c4"]


def test_servers_with_similar_names_are_not_mistaken_for_clients() -> None:
    assert names((0, "c1"), (1, "c2")) == ["process 0", "process 1"]
    assert names((3, "c1"), (3, "c2")) == ["process 3", "process 3"]


def test_values_stay_as_they_are() -> None:
    assert with_client_names('process 14 read "process 14"', {14: "c4"}) == 'c4 read "process 14"'
