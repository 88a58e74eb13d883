"""Durations and rounded times: the sampled reader against the general reader."""

from collections.abc import Mapping
from random import Random

import pytest
from checker_suite import notations
from checker_suite.clients import Load, records
from late_mutations import mutate_late_record, use_small_samples
from sampled_reading import is_read_alike

from splitbrain.histories.field_mapping import NO_OPTIONS, parse
from splitbrain.histories.formats.sampled import reader

EPOCH_NS = 1_767_225_600 * 10**9
UNITS = {"ns": 1, "us": 10**3, "ms": 10**6, "s": 10**9}


@pytest.fixture(autouse=True)
def small_samples(monkeypatch: pytest.MonkeyPatch) -> None:
    use_small_samples(monkeypatch)


def sampled_fields(data: bytes) -> Mapping[str, tuple[str, ...]]:
    return reader.read("file", data, "records", NO_OPTIONS).reading.fields


def written(time_ns: int, unit: str, resolution_ns: int) -> float:
    """Truncate the time, and write it in this unit."""
    time_ns -= time_ns % resolution_ns
    return time_ns // UNITS[unit] if resolution_ns >= UNITS[unit] else time_ns / UNITS[unit]


def generated(random: Random) -> list[dict]:
    """Two of the start, the end and the duration, each with a random unit and resolution."""
    fields = random.choice((("start", "duration"), ("start", "latency"), ("end", "took"), ("start", "end")))
    units = [random.choice([*UNITS]) for _ in fields]
    names = [f"{field}_{unit}" if random.random() < 0.8 else field for field, unit in zip(fields, units, strict=True)]
    resolutions = [10 ** random.choice((0, 3, 3, 5, 6, 7)) for _ in fields]
    origin = random.choice((EPOCH_NS, EPOCH_NS, 10**7, -(10**7)))
    stretch, client_count = random.choice((1, 1, 100)), random.choice((1, 4, 4, 20))
    has_timeouts = fields[0] == "start" and random.random() < 0.5
    rows = []
    for op in records(Load("unique", random.choice((40, 120)), keys=3, clients=client_count), random):
        start, end = origin + op["call"] * stretch, origin + op["return"] * stretch
        times = [{"start": start, "end": end}.get(field, end - start) for field in fields]
        row = {name: op[name] for name in ("client", "op", "key", "in", "out")}
        row |= dict(zip(names, map(written, times, units, resolutions, strict=False), strict=True))
        if has_timeouts and random.random() < 0.05:
            row[names[1]] = random.choice((None, -1))
        rows.append(row)
    if random.random() < 0.3:  # Some lines are out of order.
        rows[30:] = random.sample(rows[30:], len(rows) - 30)
    if random.random() < 0.3:  # One client has overlapping operations.
        rows[-1]["client"] = rows[-2]["client"]
    return rows


@pytest.mark.parametrize("syntax", [notations.json_lines, notations.table])
@pytest.mark.parametrize(("anchor", "unit"), [("start", "us"), ("start", "ms"), ("end", "s")])
def test_ordinary_durations_are_read_natively(anchor: str, unit: str, syntax) -> None:
    rows = [
        {name: op[name] for name in ("client", "op", "key", "in", "out")}
        | {anchor: written(EPOCH_NS + op["call" if anchor == "start" else "return"], "s", 10**4)}
        | {f"duration_{unit}": written(op["return"] - op["call"], unit, 10**3)}
        for op in records(Load("unique", 150, keys=3, clients=4), Random(1))
    ]
    assert is_read_alike(syntax(rows))
    assert sampled_fields(syntax(rows))["rounded"] == (anchor, f"duration_{unit}")


@pytest.mark.slow
@pytest.mark.parametrize("part", range(3))
def test_random_units_resolutions_and_odd_records(part: int, share: float) -> None:
    count, taken, rounded = round(500 * share), 0, 0
    for seed in range(count):
        random = Random(f"{part} {seed}")
        rows = generated(random)
        names = [*rows[0]][-2:]
        options = parse(f"rounded={'+'.join(random.sample(names, random.randrange(3)))}", "")
        if seed % 4 == 0:
            mutate_late_record(random, rows)
        elif seed % 4 == 1:
            rows[-3][random.choice(names)] = random.choice((0, 0, -1, -5, None, 1.5, 2**62, 2**63 - 1, "5ms", "7"))
        data = random.choice((notations.json_lines, notations.table))(rows)
        if is_read_alike(data, options if seed % 5 == 0 else NO_OPTIONS):
            taken += 1
            rounded += seed % 5 > 0 and "rounded" in sampled_fields(data)
    assert taken > count / 3
    assert count / 10 < rounded < taken
