"""Histories as data frames."""

import subprocess
import sys

import pandas as pd
import pytest

import splitbrain
from splitbrain.errors import HistoryError
from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.history import History


def test_one_row_per_operation_and_nothing_lost() -> None:
    late = 2**62 + 1  # more than a float can tell apart
    table = History.from_events(
        [
            Invocation(operation=0, process=0, f="cas", key="x", input=(1, 2), time=0, node="c0"),
            Invocation(operation=1, process=1, f="write", key="x", input=2**80, time=1),
            Completion(operation=0, process=0, outcome="ok", output=False, time=late),
        ]
    ).to_pandas()
    assert table["input"].tolist() == [(1, 2), 2**80]
    assert table["output"].tolist() == [False, None]
    assert table["return"].tolist() == [2, pd.NA]
    assert table["completed"].tolist() == [late, pd.NA]
    assert table["outcome"].tolist() == ["ok", "info"]
    assert table["node"].tolist() == ["c0", pd.NA]


def test_an_empty_history_has_the_same_columns_and_types() -> None:
    full = History.from_events([Invocation(operation=0, process=0, f="read", time=0)]).to_pandas()
    empty = History().to_pandas()
    assert len(empty) == 0
    assert list(empty.columns) == list(full.columns)
    assert [empty[name].dtype.name for name in empty] == [full[name].dtype.name for name in full]


@pytest.mark.slow
def test_pandas_is_imported_only_for_tables() -> None:
    code = "import sys, splitbrain.histories.store, splitbrain.histories.journal; sys.exit('pandas' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


def test_a_filter_that_leaves_no_row_leaves_no_operation() -> None:
    frame = pd.DataFrame({"client": [0], "op": ["write"], "value": [1], "start": [0], "end": [10]})
    assert len(History.from_pandas(frame)) == 1
    assert len(History.from_pandas(frame[frame["client"] == 9])) == 0


def test_duplicate_column_names_are_reported() -> None:
    frame = pd.DataFrame({"client": [0], "op": ["write"], "value": [1], "start": [0], "end": [10]})
    with pytest.raises(HistoryError, match="several columns called value: rename or drop all but one"):
        History.from_pandas(pd.concat([frame, frame[["value"]]], axis=1))


@pytest.mark.parametrize("is_arrow", [False, True])
@pytest.mark.parametrize(("read", "grade"), [(b"\xff2", "valid"), (b"\xff1", "invalid")])
def test_bytes_and_timestamps_get_the_verdict_of_dictionaries(read, grade, is_arrow):
    records = [
        {"client": 0, "op": op, "key": b"k", "value": value}
        | {name: pd.Timestamp("2026-01-01") + pd.Timedelta(2 * n + late) for late, name in enumerate(("start", "end"))}
        for n, (op, value) in enumerate([("write", b"\xff1"), ("write", b"\xff2"), ("read", read)])
    ]
    frame = pd.DataFrame(records)
    if is_arrow:
        pytest.importorskip("pyarrow")
        frame = frame.astype({"value": "binary[pyarrow]"} | dict.fromkeys(("start", "end"), "timestamp[ns][pyarrow]"))
    assert splitbrain.check(frame).grade == splitbrain.check(records).grade == grade
