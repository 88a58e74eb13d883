"""Native code converts numeric timestamps as Python does. Exact fractions and the general reader are the oracles."""

import json
from collections.abc import Callable, Iterable
from decimal import Decimal
from fractions import Fraction
from itertools import pairwise
from math import floor, nextafter
from pathlib import Path
from random import Random

import pytest
from checker_suite.clients import Load, records
from general_reading import general_reader_only
from late_mutations import use_small_samples

from splitbrain.histories import general_reader
from splitbrain.histories.columns import NO_TIME
from splitbrain.histories.field_mapping import NO_OPTIONS
from splitbrain.histories.formats.detect import detect
from splitbrain.histories.formats.sampled import reader
from splitbrain.histories.formats.sampled.scan import NeedsGeneralReaderError, Scan

EPOCH = 1_767_225_600
SECOND = 10**9


def nearest_double(number: Fraction) -> Fraction:
    """Round to 53 bits, with ties to even, using only integers."""
    if not number:
        return number
    exponent = number.numerator.bit_length() - number.denominator.bit_length()
    exponent -= abs(number) < Fraction(2) ** exponent
    step = Fraction(2) ** (exponent - 52)
    return round(number / step) * step


def expected_nanoseconds(text: str, unit: int) -> int:
    """An integer is exact. Any other number is a double, and so is each step of its conversion."""
    if text.lstrip("-").isdecimal():
        return NO_TIME if text == "-1" else int(text) * unit
    time = nearest_double(Fraction(text))
    return NO_TIME if time == -1 else floor(time) * unit + round(nearest_double(nearest_double(time % 1) * unit))


def awkward_numbers(random: Random, limit: int) -> Iterable[str]:
    """Yield numbers below the limit, most of them next to the point where rounding changes its direction."""
    double = random.choice((EPOCH + random.random(), random.random() * limit / 10 ** random.randrange(25)))
    tie = (Fraction(double) + Fraction(nextafter(double, 2 * double))) / 2
    yield from (repr(double), f"{double:.9f}", f"{double:.30f}", f"{double:.18e}", str(int(double) + 1))
    yield f"{double:.15E}".replace("E+0", "E").replace("E+", "E")  # Java's notation
    for decimals in (random.randrange(1, 30), max(19 - len(str(floor(tie))), 1), 150):
        for rounding in (0, 1):
            whole, fraction = divmod(floor(tie * 10**decimals) + rounding, 10**decimals)
            yield f"{whole}.{fraction:0{decimals}}"


@pytest.mark.parametrize("unit", [1, 10**3, 10**6, SECOND], ids=["ns", "us", "ms", "s"])
def test_numbers_are_rounded_correctly(unit: int, share: float) -> None:
    random = Random(unit)
    texts = ["0", "0.0", "-0.0", "0e-5", "-1", "-1.0", "-10e-1", "1e-30", "-1e-30", "5e+2", "0.5", "2.5", "-2.5"]
    for _ in range(round(1_000 * share)):
        texts += [random.choice(("", "", "-")) + text for text in awkward_numbers(random, 8 * 10**18 // unit)]
    expected = [expected_nanoseconds(text, unit) for text in texts]
    lines = "".join(f'{{"t": {text}}}\n' for text in texts)
    assert [*Scan(lines.encode(), "", {"t": unit}).times["t"]] == expected
    assert [*Scan("\n".join(["t", *texts]).encode(), ",", {"t": unit}).times["t"]] == expected
    by_value = sorted((Fraction(text), time) for text, time in zip(texts, expected, strict=True) if "." in text)
    assert all(one <= following for one, following in pairwise(time for _, time in by_value if time != NO_TIME))


@pytest.mark.parametrize(
    "time", ["-", "--1.5", "+1.5", ".5", "-01.5", "1.e5", "1e", "1e+-5", "1.5.5", "1e400", "-9.1e18"]
)
def test_malformed_and_huge_numbers_are_left_to_the_general_reader(time: str) -> None:
    for data, delimiter in ((f'{{"t": {time}}}', ""), (f"t\n{time}", ",")):
        with pytest.raises(NeedsGeneralReaderError):
            Scan(data.encode(), delimiter, {"t": 1})


@pytest.mark.parametrize(
    ("data", "delimiter"),
    [("t\n17e8", ","), ("t\n1.76723E+09", ","), ('{"t": "1.5e3"}', ""), ('{"t": "-1"}', ""), ('{"t": "0.0"}', "")],
)
def test_strings_that_resemble_numbers_are_left_to_the_general_reader(data: str, delimiter: str) -> None:
    with pytest.raises(NeedsGeneralReaderError):
        Scan(data.encode(), delimiter, {"t": 1})


CLOCKS: dict[str, Callable[[int], str]] = {
    "monotonic": lambda ns: repr(ns / SECOND),
    "epoch": lambda ns: repr(EPOCH + ns / SECOND),
    "epoch with nanoseconds": lambda ns: f"{EPOCH + Decimal(ns) / SECOND:f}",
    "epoch in milliseconds": lambda ns: repr(1000 * EPOCH + ns / 10**6),
    "quoted": lambda ns: f'"{EPOCH + ns / SECOND:.6f}"',
    "many digits": lambda ns: f"{ns / SECOND:.45f}",
    "exponents": lambda ns: f"{ns / SECOND:.12e}",
    "Java": lambda ns: f"{EPOCH + ns / SECOND:.15E}".replace("E+0", "E"),
    "negative": lambda ns: repr(ns / SECOND - 0.02),
    "negative epoch": lambda ns: repr(ns / SECOND - EPOCH),
    "negative integers": lambda ns: str(ns - 20_000_000),
    "ties": lambda ns: f"{ns / SECOND:.3f}",
    "ties of doubles": lambda ns: f"{EPOCH + Decimal(ns) / 10**12:f}",
    "integers and decimals": lambda ns: f"{round(ns / 10**6, 1):g}",
}
"""Functions from nanoseconds to the text of a timestamp."""


def history_text(clock: Callable[[int], str], syntax: str, seed: int) -> str:
    """An invalid history with one timeout."""
    rows = []
    for number, each in enumerate(records(Load("unique", 200, keys=3, clients=4, wrong=True), Random(seed))):
        row = {name: json.dumps(value) for name, value in each.items()}
        rows.append(row | {"call": clock(each["call"]), "return": "null" if number == 150 else clock(each["return"])})
    if syntax == "csv":
        return "".join(f"{','.join(cells)}\n" for cells in (rows[0], *(row.values() for row in rows)))
    if syntax == "edn":
        lines = (" ".join(f":{name} {text.replace('null', 'nil')}" for name, text in row.items()) for row in rows)
    else:
        lines = (", ".join(f'"{name}": {text}' for name, text in row.items()) for row in rows)
    return "".join(f"{{{line}}}\n" for line in lines)


@pytest.mark.slow_except("epoch-jsonl", "negative-csv")
@pytest.mark.parametrize("syntax", ["jsonl", "csv", "edn"])
@pytest.mark.parametrize("clock", CLOCKS)
def test_both_readers_give_the_same_order_and_report(
    clock: str, syntax: str, cli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    use_small_samples(monkeypatch)
    data = history_text(CLOCKS[clock], syntax, seed=len(clock)).encode()
    (path := tmp_path / f"history.{syntax}").write_bytes(data)
    format = detect(path.name, data)
    report = cli("check", path).stdout  # The file is too small to be sampled.
    assert report.startswith("INVALID")
    monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", 0)
    assert cli("check", path).stdout == report

    sampled = reader.read(path.name, data, format, NO_OPTIONS)
    with general_reader_only():
        general = general_reader.read(path.name, data, format, NO_OPTIONS)
    assert (sampled.operations, sampled.labels, sampled.coarse) == (general.operations, general.labels, general.coarse)
