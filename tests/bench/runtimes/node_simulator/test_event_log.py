"""The events of a long run are compressed while they happen, and are the same events."""

import gzip
from pathlib import Path

import pytest
import seeded

from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import run
from splitbrain.bench.runtimes.node_simulator import log

MAX_UNCOMPRESSED_EVENTS = "splitbrain.bench.runtimes.node_simulator.runtime.MAX_UNCOMPRESSED_EVENTS"
RAFT = Test(system="raft", seed=3, operations=200)


@pytest.mark.slow
def test_a_long_run_keeps_the_same_events_compressed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    plain = run(RAFT, tmp_path / "plain")
    monkeypatch.setattr(MAX_UNCOMPRESSED_EVENTS, 2_000)
    compressed = run(RAFT, tmp_path / "compressed")
    assert plain.events == compressed.events > 4_000
    assert plain.record == compressed.record
    text = (tmp_path / "plain" / "messages.jsonl").read_bytes()
    assert gzip.decompress((tmp_path / "compressed" / "messages.jsonl.gz").read_bytes()) == text
    assert not (tmp_path / "compressed" / "messages.jsonl").exists()


def test_a_long_simulation_logs_all_its_events(monkeypatch: pytest.MonkeyPatch) -> None:
    whole = seeded.simulate("primary_backup", 1)
    monkeypatch.setattr(MAX_UNCOMPRESSED_EVENTS, 1_000)
    compressed = seeded.simulate("primary_backup", 1)
    assert compressed.record().trace.compressed
    assert not whole.record().trace.compressed
    assert list(compressed.trace) == list(whole.trace)
    assert compressed.event_log_hash() == whole.event_log_hash()


def test_an_interrupted_compression_leaves_every_event_once(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(rows: object) -> bytes:
        raise KeyboardInterrupt

    events = log.EventLog(retain=True, max_objects=10)
    events.pending += [(time, "timer", "s1", None, "tick", time) for time in range(20)]
    monkeypatch.setattr(log, "compressed", interrupted)
    with pytest.raises(KeyboardInterrupt):
        events.flush()
    assert [record["time"] for record in events.records()] == list(range(20))
