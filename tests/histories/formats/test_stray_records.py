"""Records that complete no operation, and values that are too long to be words."""

from pathlib import Path

import pytest

from splitbrain import History, HistoryError, check, load

WRITE = "{:type :invoke, :f :write, :value 7, :process 2}\n%s\n{:type :ok, :f :write, :value 7, :process 2}\n"


@pytest.mark.parametrize("stray", [":f :start-capture, :process 1", ":f :log, :process 2", ":f :read, :process 1"])
def test_an_info_without_an_invocation_is_skipped_with_a_note(stray: str, tmp_path: Path) -> None:
    (path := tmp_path / "h.edn").write_text(WRITE % f"{{:type :info, {stray}}}")
    history = load(path)
    assert [each.outcome for each in history] == ["ok"]
    assert len(history.warnings) == 1


def test_a_write_without_an_invocation_is_not_skipped(tmp_path: Path) -> None:
    (path := tmp_path / "h.edn").write_text(WRITE % "{:type :info, :f :write, :value 8, :process 1}")
    with pytest.raises(HistoryError):
        load(path)


def test_long_values_are_compared_whole_but_not_searched_for_words() -> None:
    values = {"write": "a " * 5000, "read": "a " * 2500 + "timeout " + "a " * 2496}
    records = [
        {"client": 0, "op": f, "value": values[f], "start": 2 * at, "end": 2 * at + 1} for at, f in enumerate(values)
    ]
    assert check(History.from_records(records)).validity == "invalid"
