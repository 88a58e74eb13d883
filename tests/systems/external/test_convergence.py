"""Replicas have as long to become equal as the system has to recover."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from splitbrain import Site
from splitbrain.systems.database import dial
from splitbrain.systems.external import declare
from splitbrain.systems.external.nats import server as nats
from splitbrain.systems.external.pysyncobj import server as pysyncobj


@pytest.mark.parametrize(
    ("lag", "sentence"), [(27, ""), (31, "after 30 s without operations servers still hold different data: n1 | n2")]
)
def test_a_replica_may_lag_for_the_whole_timeout(monkeypatch, lag, sentence):
    waits = []
    monkeypatch.setattr(declare, "time", SimpleNamespace(monotonic=lambda: sum(waits), sleep=waits.append))
    sites = Site("n1", {"n1": "", "n2": ""}, Path(), {}, {}, dial, 30.0).servers()
    assert declare.describe_divergence(sites, lambda site: site.first or sum(waits) > lag) == sentence


@pytest.mark.parametrize(("messages", "differ"), [(9, False), (8, True)])
def test_a_replica_of_nats_with_a_gap_differs(monkeypatch, messages, differ):
    def monitor(site):
        state = {"last_seq": 9, "messages": 9 if site.first else messages}
        return {"account_details": [{"stream_detail": [{"name": nats.STREAM, "state": state}]}]}

    monkeypatch.setattr(nats, "_monitor", monitor)
    sites = Site("n1", {"n1": "", "n2": ""}, Path(), {}, {}, dial, 0.0).servers()
    assert bool(nats.Nats().differences(sites)) == differ


@pytest.mark.parametrize(("replicas", "is_ready"), [({"replicas": [{"name": "n2"}]}, True), ({}, False)])
def test_a_server_of_nats_that_has_refused_its_snapshot_is_not_ready(monkeypatch, replicas, is_ready):
    """So it is not compared. With a damaged Raft snapshot, NATS 2.15.1 lists itself as the leader, without replicas."""
    stream = {"name": nats.STREAM, "cluster": {"leader": "n1", **replicas}}
    seen = {"meta_cluster": {"leader": "n2", "cluster_size": 2}, "account_details": [{"stream_detail": [stream]}]}
    monkeypatch.setattr(nats, "_monitor", lambda _: seen)
    assert nats.Nats().ready(Site("n1", {"n1": "", "n2": ""}, Path(), {}, {}, dial, 0.0)) == is_ready


@pytest.mark.parametrize(("data", "differ"), [({}, False), ({"x": 2}, True), ({None: ()}, True)])
def test_pysyncobj_compares_its_registers_and_its_set(monkeypatch, data, differ):
    first = {"x": 1, None: (7,)}
    replicas = {"n1": first, "n2": first | data}
    monkeypatch.setattr(pysyncobj, "query_local_state", lambda site, f, key=None: replicas[site.name][key])
    sites = Site("n1", {"n1": "", "n2": ""}, Path(), {}, {}, dial, 0.0, keys=["x"]).servers()
    assert bool(pysyncobj.PySyncObj().differences(sites)) == differ
