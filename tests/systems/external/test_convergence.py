"""Replicas have as long to become equal as the system has to recover."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from splitbrain import Site
from splitbrain.systems.database import dial
from splitbrain.systems.external import declare


@pytest.mark.parametrize(
    ("lag", "sentence"), [(27, ""), (31, "after 30 s without operations servers still hold different data: n1 | n2")]
)
def test_a_replica_may_lag_for_the_whole_timeout(monkeypatch, lag, sentence):
    waits = []
    monkeypatch.setattr(declare, "time", SimpleNamespace(monotonic=lambda: sum(waits), sleep=waits.append))
    sites = Site("n1", {"n1": "", "n2": ""}, Path(), {}, {}, dial, 30.0).servers()
    assert declare.unequal(sites, lambda site: site.first or sum(waits) > lag) == sentence
