"""Rounded times never make a correct store invalid, and hide no violation that is longer than the rounding."""

from pathlib import Path
from random import Random
from typing import Any

import pytest
from recorders.real_clients import NAMES, TIMES, Done, as_lines, records

import splitbrain
from splitbrain.histories.formats.parsers.times import resolution

EPOCH, MS = 1_767_607_200 * 10**9, 10**6


def correct_run(random: Random, longest: int) -> list[Done]:
    """Three clients on two keys. Each operation takes effect at some moment between its true start and end."""
    timed = []
    for client in range(3):
        end = EPOCH
        for _ in range(20):
            start = end + random.randrange(1000, 50_000)
            end = start + random.randrange(2000, longest)
            timed.append((random.randrange(start + 1, end), client, start, end))
    held: dict[str, str] = {}
    done = []
    for number, (_, client, start, end) in enumerate(sorted(timed)):
        f, key = random.choice(("get", "put")), random.choice("ab")
        held |= {key: f"v{number}"} if f == "put" else {}
        done.append(Done(client, f, key, held.get(key), None, start, end))
    return sorted(done, key=lambda each: each.end)


def verdict_of(written: list[dict[str, Any]], folder: Path, **options: str) -> Any:
    (path := folder / "history.jsonl").write_text(as_lines(written))
    return splitbrain.check(splitbrain.load(path, **options))


@pytest.mark.parametrize("times", TIMES)
def test_rounded_times_give_the_verdict_of_the_exact_times(times: str, tmp_path: Path, share: float) -> None:
    for seed in range(round(10 * share)):
        random = Random(f"{times}.{seed}")
        done = correct_run(random, random.choice((MS // 2, 3 * MS)))
        assert verdict_of(records(done, "text", times, NAMES[0]), tmp_path).grade in ("valid", "unknown"), seed
        late = done[-1].end + 10 * MS
        stale = Done(0, "get", "a", None, None, late, late + MS // 3)
        assert verdict_of(records([*done, stale], "text", times, NAMES[0]), tmp_path).grade == "invalid", seed


def operation(client: int, f: str, value: str, start: float, duration: float) -> dict[str, Any]:
    return {"client": client, "op": f, "value": value, "start_ms": start, "duration_ms": duration}


@pytest.mark.parametrize(("reader", "start", "grade"), [(1, 21, "valid"), (1, 22, "invalid"), (0, 20, "invalid")])
def test_a_duration_of_zero(reader: int, start: int, grade: str, tmp_path: Path) -> None:
    """The second put ended before 22. Its own client cannot have read before that end."""
    puts = [operation(0, "put", "a", 10, 0), operation(0, "put", "b", 20, 0)]
    assert verdict_of([*puts, operation(reader, "get", "a", start, 0)], tmp_path).grade == grade


def test_truncated_end_times_with_exact_starts_are_ambiguous(tmp_path: Path) -> None:
    times = [("put", "a", "009100", "010"), ("put", "b", "019100", "020"), ("get", "a", "020300", "022")]
    written = [
        {"client": n, "op": f, "value": value, "start": f"10:00:00.{start}", "end": f"10:00:00.{end}"}
        for n, (f, value, start, end) in enumerate(times)
    ]
    assert verdict_of(written, tmp_path).grade == "unknown"
    assert verdict_of(written, tmp_path, fields="rounded=end").grade == "valid"


def test_few_times_may_be_exact(tmp_path: Path) -> None:
    written = [operation(0, "put", "a", 10, 2), operation(0, "put", "b", 20, 2), operation(1, "get", "a", 23, 2)]
    assert "whether the times are rounded" in verdict_of(written, tmp_path).reason
    assert verdict_of(written, tmp_path, fields="rounded=").grade == "invalid"
    assert verdict_of(written, tmp_path, fields="rounded=start_ms+duration_ms").grade == "valid"


@pytest.mark.parametrize(
    ("times", "unit", "zeros", "expected"),
    [
        ([0, 3], MS, 1, MS),
        ([0.25, 0.1 + 0.2], 10**9, 1, 10 * MS),
        ([0.0, 2.0], MS, 10**9, MS),
        ([0.0, 0.0], MS, 10**9, MS),
        ([EPOCH + MS, EPOCH + 7 * MS], 1, MS, MS),
        ([1000, 2000], 1, 1, 1),
        (["2026-01-05T10:00:00.010", "2026-01-05T10:00:01"], 1, 1, MS),
        (["2026-01-05T10:00:00.011000"], 1, MS, MS),
        (["1.5 ms", "2s"], 1, 1, MS // 10),
        (["0:00:01.25"], 1, 1, 10 * MS),
    ],
)
def test_clock_resolution_is_inferred(times: list[Any], unit: int, zeros: int, expected: int) -> None:
    assert resolution(times, unit, zeros) == expected
