"""In every format, a valid history with one damaged response is not valid, unless a reference allows that response."""

from random import Random

import pytest
from damaged_histories import FORMATS, OBJECTS, damaged, is_allowed, operations, valid_calls

import splitbrain
from splitbrain.histories import general_reader

SAMPLED = ("JSON Lines", "CSV", "TSV", "padded CSV", "CSV events", "EDN")
"""The formats that have a faster reader for large files."""


@pytest.fixture
def grade(tmp_path):
    def grade(text: str) -> str:
        (tmp_path / "history").write_text(text)
        return splitbrain.check(tmp_path / "history").grade

    return grade


def assert_damage_is_noticed(write, grade, name: str, seed: str, count: int) -> None:
    random = Random(seed)
    calls = valid_calls(name, random)
    original = write(calls)
    assert grade(original) == "valid"
    # A table writes 5 and "5" alike.
    wrong = [(what, each) for what, each in damaged(calls) if not is_allowed(name, each) and write(each) != original]
    assert wrong
    for what, each in random.sample(wrong, min(count, len(wrong))):
        assert grade(write(each)) != "valid", what


@pytest.mark.parametrize("name", OBJECTS)
def test_records(name):
    assert_damage_is_noticed(operations, lambda records: splitbrain.check(records).grade, name, name, 12)


@pytest.mark.slow
@pytest.mark.parametrize("format", FORMATS)
def test_files(grade, format, share):
    for name in OBJECTS:
        assert_damage_is_noticed(FORMATS[format], grade, name, f"{name} {format}", round(300 * share**2))


@pytest.mark.slow
@pytest.mark.parametrize("format", SAMPLED)
def test_large_files(grade, format, share, monkeypatch):
    monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", 0)
    for name in OBJECTS:
        assert_damage_is_noticed(FORMATS[format], grade, name, f"large {name} {format}", round(300 * share**2))
