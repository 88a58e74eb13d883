"""What `splitbrain replay` says of a run that was not the same."""

import gzip
from pathlib import Path

from splitbrain.bench.cli.replay import first_difference


def test_the_first_event_that_differs_is_named(tmp_path: Path) -> None:
    recorded, replayed = tmp_path / "recorded", tmp_path / "replayed"
    recorded.write_text("one\ntwo\nthree\n")
    replayed.write_text("one\n2\n3\n")
    assert first_difference(recorded, replayed) == " First difference, at event 2:\n  recorded  two\n  replayed  2"
    replayed.write_text("one\ntwo\n")
    assert (
        first_difference(recorded, replayed) == " First difference, at event 3:\n  recorded  three\n  replayed  nothing"
    )
    assert first_difference(recorded, recorded) == first_difference(recorded, tmp_path / "missing") == ""


def test_a_compressed_log_is_compared_like_another(tmp_path: Path) -> None:
    plain, compressed = tmp_path / "plain", tmp_path / "compressed"
    plain.write_text("one\ntwo\nthree\n")
    beside = tmp_path / "compressed.gz"
    beside.write_bytes(gzip.compress(b"one\n") + gzip.compress(b"two\n3\n"))
    assert first_difference(plain, compressed) == " First difference, at event 3:\n  recorded  three\n  replayed  3"
    beside.write_bytes(gzip.compress(b"one\ntwo\nthree\n")[:-10])
    assert first_difference(plain, compressed) == ""
