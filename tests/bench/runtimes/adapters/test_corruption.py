"""The damage that the fault `corruption` does to stored files."""

import os
from pathlib import Path
from random import Random

from splitbrain.bench.runtimes.adapters.corruption import corrupt, stored_files

LOG = b"record" * 100 + bytes(50_000)


def test_corruption_hits_only_data_that_the_server_wrote(tmp_path: Path) -> None:
    (tmp_path / "settings").write_text("port = 1")
    prepared, kinds = stored_files(tmp_path), set()
    (tmp_path / "empty").write_bytes(bytes(100))
    os.symlink("settings", tmp_path / "link")
    assert corrupt(tmp_path, prepared, Random(0)) == ""
    for seed in range(30):
        (tmp_path / "log").write_bytes(LOG)
        words = corrupt(tmp_path, prepared, Random(seed))
        found = (tmp_path / "log").read_bytes()
        kinds.add(is_cut := len(found) < len(LOG))
        if is_cut:
            assert found == LOG[: min(599, len(found))]
            assert words == f"log: cut from 50,600 to {len(found)} bytes"
        else:
            flipped = {place: old ^ new for place, (old, new) in enumerate(zip(LOG, found, strict=True)) if old != new}
            assert max(flipped) < 600
            assert {bits.bit_count() for bits in flipped.values()} == {1}
            assert words.endswith(" ".join(map(str, flipped)))
    assert kinds == {True, False}
    assert (tmp_path / "settings").read_text() == "port = 1"
