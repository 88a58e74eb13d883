"""The stop signal and grace period of a server."""

from pathlib import Path
from signal import SIGINT, SIGQUIT, SIGTERM

import pytest

from splitbrain import SECOND, Adapter, Group, Site, UsageError, external
from splitbrain.systems.database import dial
from splitbrain.systems.groups import shutdown_of


class Slow(Adapter):
    stop_signal = SIGINT
    grace = "40s"


class Grouped(Adapter):
    grace = "20s"

    def __init__(self, group: Group) -> None:
        self.groups = {"db": group}


SITE = Site("db1", {"db1": "10.0.0.1"}, Path("db1"), {}, {}, dial, 1, groups={"db1": "db"})


@pytest.mark.parametrize(
    ("adapter", "signal", "seconds"),
    [
        (Slow(), SIGINT, 40),
        (Grouped(Group()), SIGTERM, 20),
        (Grouped(Group(database=Slow())), SIGINT, 40),
        (Grouped(Group(database=Slow(), stop_signal=SIGQUIT, grace=0)), SIGQUIT, 0),
    ],
)
def test_a_group_inherits_from_the_adapter_that_starts_it(adapter, signal, seconds):
    assert shutdown_of(adapter, SITE) == (signal, seconds * SECOND)


@pytest.mark.parametrize(("name", "value"), [("stop_signal", "INT"), ("stop_signal", 0), ("grace", 30)])
def test_a_malformed_setting_is_a_usage_error(name, value):
    with pytest.raises(UsageError, match=f"^Mine.{name} is"):
        external("mine", "", type("Mine", (Adapter,), {name: value})(), workloads=["register"])
