"""Times and durations of whole operations, whatever clock and unit they have."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from splitbrain.bench.cli.main import run

DAY = 1_714_564_800
"""A time of our days, in seconds."""


def exit_codes_of(folder: Path, record: Mapping[str, Any], *options: str) -> list[int]:
    """Exit codes for a history that is right, and one with a stale read; `record` is made of milliseconds."""
    codes = []
    for last in (2, 1):
        rows = [(0, "write", 1), (0, "write", 2), (1, "read", last)]
        lines = [
            {"client": who, "op": f, "value": value} | {name: made(20 * at) for name, made in record.items()}
            for at, (who, f, value) in enumerate(rows)
        ]
        file = folder / "history.jsonl"
        file.write_text("\n".join(map(json.dumps, lines)))
        codes.append(run(["check", str(file), *options]))
    return codes


SECONDS = {"ts": lambda at: DAY + at / 1000, "latency": lambda _: 9.5}
MILLISECONDS = {"ts": lambda at: DAY * 1000 + at, "elapsed": lambda _: 0.0095}
DATES = {"ts": lambda at: f"2024-05-01T12:00:00.{at:03}Z", "took": lambda _: 9}


@pytest.mark.parametrize(("record", "unit"), [(SECONDS, "latency_ms"), (MILLISECONDS, "elapsed_s"), (DATES, "took_ms")])
def test_a_timestamp_may_be_the_start_or_the_end(
    record: Mapping[str, Any], unit: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert exit_codes_of(tmp_path, record) == [0, 1]
    said = capsys.readouterr().out
    assert "the file does not specify which fields hold the times" in said
    assert f"duration={unit.replace('_', ':')}" in said
    for time in ("call", "return"):
        assert exit_codes_of(tmp_path, record, "--fields", f"{time}=ts,duration={unit}") == [0, 1]


def test_the_monotonic_clock_is_preferred_to_a_coarse_wall_clock(tmp_path: Path) -> None:
    wall = dict.fromkeys(("start_time", "end_time"), lambda _: DAY)
    steady = {"start_mono_ns": lambda at: at, "end_mono_ns": lambda at: at + 5}
    assert exit_codes_of(tmp_path, wall | steady) == [0, 1]
